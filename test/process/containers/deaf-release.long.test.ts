import { expect, test } from 'vitest';
import { toolPath } from '../../harness/tools.ts';
import { canRun, EngineHost } from './engine-host.ts';
import { inDns, manifest, soon, startAgent, startMember, untilAnswering } from './registry.ts';
import { serverOf } from './steps.ts';

const neverListens = { command: ['sh', '-c', 'trap "exit 143" TERM; sleep 600 & wait'] };
const closedPort = 'The container accepts no connections on port 8080';
const withDocker = test.skipIf(!canRun('docker'));

/** Returns the output of a command of Manifest, followed by its exit code. */
const outcomeOf = (engine: EngineHost, ...args: readonly string[]): Promise<string> =>
  engine.run('sh', '-c', '"$@" 2>&1; printf "exit $?"', 'sh', ...manifest(...args));

withDocker('a release that never listens stops at the first of two replicas', { timeout: 300_000 }, async () => {
  const engine = await EngineHost.open('docker');
  const release = (version: string, change: object = {}) => {
    const server = { ...serverOf('web', { 'manifest.min_up': '1', 'manifest.version': version }), ...change };
    engine.host.write('compose.yaml', { name: 'shop', services: { a: server, b: server } });
  };
  const restart = (service: string) => {
    const command = [toolPath('docker-compose'), 'up', '-d', service];
    return outcomeOf(engine, 'drain', 'web', `shop-${service}-1`, '--wait', '30s', '--', ...command);
  };
  release('1.0.0');
  await engine.compose('up', '-d');
  await startMember(engine);
  startAgent(engine);
  const before = await untilAnswering(engine, ['web', 'web']);
  await expect.poll(() => inDns(engine, ['web']), soon).toEqual(before);

  release('2.0.0', neverListens);
  const first = await restart('a');
  expect(first).toContain(closedPort);
  expect(first).not.toMatch(/exit 0$/);
  expect(await restart('b')).not.toMatch(/exit 0$/);
  const left = await untilAnswering(engine, ['web']);
  expect(before).toContain(left[0]);
  expect(await inDns(engine, ['web'])).toEqual(left);
  expect(await outcomeOf(engine, 'why', 'web')).toContain(closedPort);

  release('2.0.1');
  expect(await restart('a')).toMatch(/exit 0$/);
  await expect.poll(() => inDns(engine, ['web']), soon).toEqual(await untilAnswering(engine, ['web', 'web']));
});

withDocker("a container behind Docker's proxy gets traffic only while it listens", { timeout: 300_000 }, async () => {
  const engine = await EngineHost.open('docker');
  // Without this chain, the host's own connections go through the proxy, as those from a container do.
  await engine.host.run('iptables', '-t', 'nat', '-F', 'OUTPUT');
  engine.host.write('compose.yaml', { name: 'shop', services: { web: { ...serverOf('web'), ...neverListens } } });
  await startMember(engine);
  startAgent(engine);
  await engine.compose('up', '-d');
  const patiently = { timeout: 30_000, interval: 1_000 };
  await expect.poll(() => outcomeOf(engine, 'why', 'web'), patiently).toContain(closedPort);
  expect(await inDns(engine, ['web'])).toEqual([]);

  const server = 'echo web > /tmp/index.html; echo $$ > /tmp/pid; exec httpd -f -p 8080 -h /tmp';
  await engine.docker('exec', '--detach', 'shop-web-1', 'sh', '-c', server);
  await expect.poll(() => inDns(engine, ['web']), soon).toEqual(await untilAnswering(engine, ['web']));
  await engine.docker('exec', 'shop-web-1', 'sh', '-c', 'kill $(cat /tmp/pid)');
  await expect.poll(() => inDns(engine, ['web']), patiently).toEqual([]);
});
