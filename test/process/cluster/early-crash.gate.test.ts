/** Runs `register --keep-alive` against a real registry, with a service that crashes before it is registered. */

import { afterAll, beforeAll, expect, it } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { run } from '../../cli/command-line.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';

let cluster: Cluster;
let client: ManifestClient;
let address: string;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1 });
  client = new ManifestClient(cluster.url(0));
  address = `127.0.0.1:${(await freePorts(1))[0]}`;
  // The first check starts the member's probe process, which can take longer than the wrapper waits.
  const checks = [{ type: 'tcp', target: address } as const];
  await client.register({ name: 'first', version: '1.0.0', interfaces: { CLI: 'first' }, checks });
});
afterAll(async () => {
  client?.close();
  await cluster?.stop();
});

async function crash(name: string, flags: readonly string[], script = 'exit 7') {
  const record = [name, '--version', '1.0.0', '--interface', `REST=http://${address}`];
  const wrapper = ['--url', cluster.url(0), '--ready-at', address, '--keep-alive'];
  const outcome = await run(['register', ...record, ...wrapper, ...flags, '--', 'sh', '-c', script]);
  expect(outcome.err).not.toContain('could not');
  return outcome.code;
}

const changesOf = async (name: string) => (await client.history({ services: [name] })).changes;
const register = (name: string, id: string) =>
  client.register({ name, id, version: '1.0.0', interfaces: { REST: `http://${address}` } });

it.each([
  ['fixed', ['--id', 'fixed-1']],
  ['random', []],
  ['checked', ['--id', 'checked-1', '--check', 'http=/health', '--permanent']],
  ['candidate', ['--id', 'candidate-1', '--candidate']],
])('three crashes before readiness make the service %s flap, and no crashed instance serves', async (name, flags) => {
  await client.register({ name, id: 'peer', version: '1.0.0', interfaces: { CLI: 'peer' } });
  for (let round = 0; round < 3; round++) expect(await crash(name, flags)).toBe(7);
  expect((await client.why(name)).verdict).toMatchObject({ state: 'flapping', serving: 1 });
  const changes = (await changesOf(name)).filter(({ record }) => record.id !== 'peer');
  expect(changes[0]?.reason).toBe('exit code 7');
  expect(changes.filter(({ record }) => record.status === 'up' || record.leader)).toEqual([]);
});

it.each(['production', 'pr-1-on-staging'] as const)(
  'names a crash in %s as the cause, and not the closed port of a service that is listed while it starts',
  async (environment) => {
    const line = [
      'register',
      'slow',
      '--version',
      '1.0.0',
      '--interface',
      `REST=http://${address}`,
      '--url',
      cluster.url(0),
    ];
    const failed = `${cluster.url(0)}/v1/services?service=slow&environment=${environment}&status=unhealthy`;
    const script = `setInterval(async () => (await (await fetch('${failed}')).json()).length > 0 && process.exit(7), 50)`;
    expect(
      (await run([...line, '--environment', environment, '--keep-alive', '--', process.execPath, '-e', script])).code,
    ).toBe(7);
    expect(await client.why('slow', { environment })).toMatchObject({
      cause: 'crash',
      summary: expect.stringContaining('exit code 7'),
    });
  },
);

it('reports the signal that has killed the service', async () => {
  await crash('killed', [], 'kill -KILL $$');
  expect((await changesOf('killed'))[0]?.reason).toContain('SIGKILL');
});

it('leaves a running instance with the same id registered', async () => {
  const { lease_id } = await register('taken', 'taken-1');
  await crash('taken', ['--id', 'taken-1']);
  expect(await client.getInstances('taken')).toMatchObject([{ lease_id, status: 'up' }]);
});

it.each([
  ['same', ['--id', 'same-1']],
  ['new', []],
])('keeps the drain of a restart if the service returns with the %s id', async (name, flags) => {
  const id = `${name}-1`;
  await register(name, id);
  await client.setMaintenance({ name, id, draining: true, restart: true, run: { id: 'run' } });
  await client.deregister({ name, id });
  await crash(name, flags);
  expect((await changesOf(name))[0]).toMatchObject({ reason: 'exit code 7', record: { draining: true } });
  await register(name, flags[1] ?? 'next');
  expect(await client.getInstances(name)).toMatchObject([{ draining: true }]);
});
