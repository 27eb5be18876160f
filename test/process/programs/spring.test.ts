import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectDirectory } from '../python.ts';
import { call } from '../rest.ts';
import { toolPath } from '../tools.ts';
import { expectToFollowBilling, Greeter, prefixesIn, Registry, run, until } from './greeter.ts';
import { haproxy, startLocalProxy } from './local-proxy.ts';
import { isMissing, timeoutMs } from './program.ts';

const [java, maven] = [toolPath('java'), toolPath('mvn')];
const isSkipped = isMissing([java, maven, haproxy], 'On Debian: apt-get install default-jdk-headless maven haproxy');

const example = join(projectDirectory, 'examples/spring');

/** These options save most of the CPU time that a JVM needs to start. */
const jvmOptions = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx256m'];

test.skipIf(isSkipped)(
  'Spring Cloud Consul registers, balances its calls, and follows its configuration in keys',
  { timeout: 900_000 },
  async () => {
    await run(maven, ['--batch-mode', '--quiet', 'package'], {
      cwd: example,
      env: { ...process.env, MAVEN_OPTS: jvmOptions.join(' ') },
    });
    const registry = await Registry.start();
    const setKey = (key: string, value: string) =>
      registry.send('PUT', '/v1/txn', [{ KV: { Verb: 'set', Key: key, Value: btoa(value) } }]);
    await setKey('config/application/greeting', 'Welcome');
    const token = await registry.tokenOfGreeter({ read_keys: prefixesIn('Java with Spring', '--read-keys') });
    const start = (registryUrl: string) =>
      Greeter.start(registry, java, [...jvmOptions, '-jar', join(example, 'target/greeter.jar')], {
        SPRING_CLOUD_CONSUL_PORT: new URL(registryUrl).port,
        CONSUL_HTTP_TOKEN: token,
        SERVER_ADDRESS: '127.0.0.1',
        SPRING_CLOUD_CONSUL_DISCOVERY_IPADDRESS: '127.0.0.1',
      });
    const greeter = await start((await startLocalProxy(registry.cluster.urls)).url);
    const withoutProxy = await start(registry.cluster.url(0));
    for (const each of [greeter, withoutProxy]) {
      await each.becomes('up');
      expect(await each.get('/greet/Ada')).toBe('Welcome Ada\n');
      expect((await call(each.url, 'GET', '/actuator/health', undefined, { timeoutMs })).status).toBe(200);
    }
    withoutProxy.child.kill('SIGKILL');

    await expectToFollowBilling(registry, greeter);

    await withoutProxy.becomes('unhealthy');

    await setKey('config/greeter,default/greeting', 'Good morning');
    await until('the new greeting', async () => (await greeter.get('/greet/Ada')) === 'Good morning Ada\n');
    await greeter.becomes('up');
    await greeter.stop();
  },
);
