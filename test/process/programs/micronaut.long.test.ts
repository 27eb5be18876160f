import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { toolPath } from '../../harness/tools.ts';
import { Greeter, Registry, run } from './greeter.ts';
import { startLocalAgent } from './local-agent.ts';
import { isMissing, jvmOptions, temporaryDirectory } from './program.ts';

const [java, maven] = [toolPath('java'), toolPath('mvn')];
const skip = isMissing([java, maven], 'Put Java 25 and Maven 3.10 on the PATH.');

/** Builds the service in the folder `micronaut`, and returns its class path. */
async function build(): Promise<string> {
  const cwd = temporaryDirectory();
  cpSync(join(import.meta.dirname, 'micronaut'), cwd, { recursive: true });
  const env = { ...process.env, MAVEN_OPTS: jvmOptions.join(' ') };
  await run(maven, ['--batch-mode', '--quiet', 'compile', 'dependency:copy-dependencies'], { cwd, env });
  return `${cwd}/target/classes:${cwd}/target/dependency/*`;
}

test('Micronaut starts with its configuration from keys through a host agent', { skip, timeout: 900_000 }, async () => {
  const classPath = await build();
  const registry = await Registry.start();
  const KV = { Verb: 'set', Key: 'config/greeter/greeting', Value: btoa('Welcome') };
  await registry.send('PUT', '/v1/txn', [{ KV }]);
  const agent = await startLocalAgent(registry, { write: ['greeter'], read_keys: ['config/'] });
  const env = { CONSUL_CLIENT_PORT: new URL(agent.url).port };
  const greeter = await Greeter.start(registry, java, [...jvmOptions, '-cp', classPath, 'greeter.Greeter'], env);
  await greeter.becomes('up');
  expect(await greeter.get('/greet/Ada')).toBe('Welcome Ada\n');
  await greeter.stop();
});
