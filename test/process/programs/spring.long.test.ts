import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { expectToFollowBilling, Greeter, prefixesIn, Registry, run, startBilling, until } from './greeter.ts';
import { startLocalAgent } from './local-agent.ts';
import { haproxy, startLocalProxy } from './local-proxy.ts';
import { isMissing, jvmOptions, timeoutMs } from './program.ts';

const [java, maven] = [toolPath('java'), toolPath('mvn')];
const isSkipped = isMissing([java, maven, haproxy], 'Put Java 25, Maven 3.10 and haproxy on the PATH.');

const example = join(projectDirectory, 'examples/spring');

const options = { skip: isSkipped, timeout: 900_000 };

beforeAll(async () => {
  if (isSkipped) return;
  await run(maven, ['--batch-mode', '--quiet', 'package'], {
    cwd: example,
    env: { ...process.env, MAVEN_OPTS: jvmOptions.join(' ') },
  });
}, options.timeout);

const setKey = (registry: Registry, key: string, value: string) =>
  registry.send('PUT', '/v1/txn', [{ KV: { Verb: 'set', Key: key, Value: btoa(value) } }]);

const keysToRead = () => ({ read_keys: prefixesIn('Java with Spring', '--read-keys') });

function startGreeter(registry: Registry, consulUrl: string, env: NodeJS.ProcessEnv, args: readonly string[] = []) {
  return Greeter.start(registry, java, [...jvmOptions, '-jar', join(example, 'target/greeter.jar'), ...args], {
    SPRING_CLOUD_CONSUL_PORT: new URL(consulUrl).port,
    SERVER_ADDRESS: '127.0.0.1',
    SPRING_CLOUD_CONSUL_DISCOVERY_IPADDRESS: '127.0.0.1',
    ...env,
  });
}

async function expectToWork(greeter: Greeter): Promise<void> {
  await greeter.becomes('up');
  expect(await greeter.get('/greet/Ada')).toBe('Welcome Ada\n');
  expect((await call(greeter.url, 'GET', '/actuator/health', undefined, { timeoutMs })).status).toBe(200);
}

/**
 * Spring shows a new value before it has finished its refresh. During the refresh, it resets its own settings, including
 * its token. If it stopped then, it would deregister without the token, and ignore the refusal.
 */
async function expectToRefresh(registry: Registry, greeter: Greeter, key: string): Promise<void> {
  let output = '';
  greeter.child.stdout?.on('data', (text) => {
    output += text;
  });
  await setKey(registry, key, 'Good morning');
  await until('the end of the refresh', () => /Refresh keys changed: .*greeting/.test(output));
  expect(await greeter.get('/greet/Ada')).toBe('Good morning Ada\n');
}

test.for(['HAProxy', 'a host agent'])(
  'Spring Cloud Consul registers, balances its calls, and follows its configuration in keys through %s',
  options,
  async (front) => {
    const registry = await Registry.start();
    await setKey(registry, 'config/application/greeting', 'Welcome');
    const env = { CONSUL_HTTP_TOKEN: await registry.tokenOfGreeter(keysToRead()) };
    const { url } = await (front === 'HAProxy' ? startLocalProxy(registry.cluster.urls) : startLocalAgent(registry));
    const greeter = await startGreeter(registry, url, env);
    const crashing = await startGreeter(registry, front === 'HAProxy' ? registry.cluster.url(0) : url, env);
    for (const each of [greeter, crashing]) await expectToWork(each);
    crashing.child.kill('SIGKILL');

    await expectToFollowBilling(registry, greeter);

    await crashing.becomes('unhealthy');

    await expectToRefresh(registry, greeter, 'config/greeter,default/greeting');
    await greeter.becomes('up');
    await greeter.stop();
  },
);

test(
  'Spring Cloud Consul works through a host agent with its default settings, and with its TTL check',
  options,
  async () => {
    const registry = await Registry.start();
    await setKey(registry, 'config/application/greeting', 'Welcome');
    const agent = await startLocalAgent(registry, { write: ['greeter'], ...keysToRead() });
    // These arguments replace the example's application.yml. The host name keeps the checks on loopback.
    const defaults = [
      '--spring.config.name=none',
      '--spring.application.name=greeter',
      '--spring.config.import=consul:',
      '--spring.cloud.consul.discovery.hostname=127.0.0.1',
      // biome-ignore lint/suspicious/noTemplateCurlyInString: Spring replaces this placeholder
      '--server.port=${PORT}',
    ];
    await startBilling(registry, 'a');
    const withHttp = await startGreeter(registry, agent.url, {}, defaults);
    const withTtl = await startGreeter(registry, agent.url, {}, [
      ...defaults,
      '--spring.cloud.consul.discovery.heartbeat.enabled=true',
    ]);
    for (const each of [withHttp, withTtl]) await expectToWork(each);
    const checks = Object.values<{ Type: string }>((await call(agent.url, 'GET', '/v1/agent/checks')).body);
    expect(checks.map(({ Type }) => Type).sort()).toEqual(['http', 'ttl']);

    await registry.killLeader();
    await expectToRefresh(registry, withHttp, 'config/greeter/greeting');
    for (const each of [withHttp, withTtl]) await each.reaches('a');

    withTtl.child.kill('SIGKILL');
    await withTtl.becomes('unhealthy');
    await withHttp.stop();
  },
);
