/** Safe restarts of services that declare no minimum. */

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { InstanceTarget } from '../../../src/cli/drain/instance-target.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { ManualTime } from '../../agent/services/manual-time.ts';
import { ScriptedRegistry } from './scripted-registry.ts';

const tooFew = { code: 'too_few_instances' };

describe('against a real registry', () => {
  const name = 'shop';
  let registry: TestRegistry;
  let client: ManifestClient;

  beforeEach(async () => {
    registry = await startTestRegistry();
    client = new ManifestClient(registry.url);
  });
  afterEach(async () => {
    client.close();
    await registry.close();
  });

  const start = (id: string, host: number, metadata = {}, more = {}) =>
    client.register({ name, id, version: '1.0.0', interfaces: { REST: `http://192.0.2.${host}` }, metadata, ...more });

  function takeTurn(id: string, { refusing = [] as string[], through = client, request = {} } = {}) {
    const refuses = async ({ host }: { host: string }) => refusing.includes(host);
    const ports = { refuses, answers: async (endpoint: { host: string }) => !(await refuses(endpoint)) };
    const context = { client: through, facilities: new ManualTime(), request, stayUpMs: 0, wallMs: Date.now };
    return new InstanceTarget({ name, id }, { ...context, ...ports, undoLine: () => '', report() {} }).drain();
  }

  async function countTurns(ids: readonly string[], options = {}): Promise<number> {
    const results = await Promise.allSettled(ids.map((id) => takeTurn(id, options)));
    for (const result of results) if (result.status === 'rejected') expect(result.reason).toMatchObject(tooFew);
    return results.filter(({ status }) => status === 'fulfilled').length;
  }

  it.each<[string, () => Promise<unknown>]>([
    ['it is the only instance', async () => {}],
    ['it is the only instance, and is drained', () => client.setMaintenance({ name, id: 'a', draining: true })],
    ['another instance is up', () => start('b', 2)],
    ['the other instance has left for good', () => start('b', 2).then(() => client.deregister({ name, id: 'b' }))],
    [
      'the other instance was drained, and has then left for good',
      async () => {
        await start('b', 2);
        await client.setMaintenance({ name, id: 'b', draining: true });
        await client.deregister({ name, id: 'b' });
      },
    ],
    [
      'the other instance restarts in another environment',
      () => start('b', 2, { environment: 'staging' }).then(() => takeTurn('b')),
    ],
    [
      'the other instance is a worker of its server',
      () => Promise.all(['a', 'b'].map((id) => start(id, 1, { manifest_server: 'one' }))),
    ],
  ])('an instance gets its turn if %s', async (_title, prepare) => {
    await start('a', 1);
    await prepare();
    expect(await takeTurn('a')).toBe('draining');
  });

  it.each([
    ['declare the minimum 0', { min_up: 0 }, {}],
    ['belong to a preview', { environment: 'pr-1-on-staging' }, {}],
    ['are forced', {}, { force: true }],
  ])('all instances get their turns if they %s', async (_title, metadata, request) => {
    await Promise.all([start('a', 1, metadata), start('b', 2, metadata)]);
    expect(await countTurns(['a', 'b'], { request })).toBe(2);
  });

  it('a plain drain gets the last instance during the restart of the other one', async () => {
    await Promise.all([start('a', 1), start('b', 2)]);
    await takeTurn('a');
    expect(await client.setMaintenance({ name, id: 'b', draining: true })).toMatchObject({ draining: true });
  });

  it('a restart raises no alarm, even if the other instance then leaves', async () => {
    await Promise.all([start('a', 1), start('b', 2)]);
    await takeTurn('a');
    await client.deregister({ name, id: 'b' });
    expect((await client.catalog())[0]?.verdict).not.toHaveProperty('min_up');
  });

  it('an unchecked service gets its turn if all its ports refuse, as with UDP', async () => {
    await Promise.all([start('a', 1, {}, { permanent: true }), start('b', 2, {}, { permanent: true })]);
    expect(await takeTurn('a', { refusing: ['192.0.2.1', '192.0.2.2'] })).toBe('draining');
  });

  it.each([
    [2, 1],
    [3, 2],
  ])('of %i simultaneous restarts, %i get their turns', async (count, turns) => {
    const ids = ['a', 'b', 'c'].slice(0, count);
    await Promise.all(ids.map((id, at) => start(id, at + 1)));
    expect(await countTurns(ids)).toBe(turns);
  });

  it('two servers with workers take turns', async () => {
    for (const id of ['a1', 'a2']) await start(id, 1, { manifest_server: 'a' });
    for (const id of ['b1', 'b2']) await start(id, 2, { manifest_server: 'b' });
    expect(await countTurns(['a1', 'b2'])).toBe(1);
  });

  it('an instance that has deregistered in its restart holds back the other one', async () => {
    await Promise.all([start('a', 1), start('b', 2)]);
    await takeTurn('a');
    await client.deregister({ name, id: 'a' });
    await expect(takeTurn('b')).rejects.toThrow(/none would remain.* a has left.*min_up: 0/);
  });

  it('a run that may not read the reports also waits for such an instance', async () => {
    await Promise.all([start('a', 1), start('b', 2)]);
    await takeTurn('a');
    await client.deregister({ name, id: 'a' });
    using through = new ManifestClient(registry.url);
    through.catalog = () => Promise.reject(new RegistryError('forbidden', 'Not allowed.'));
    await expect(takeTurn('b', { through })).rejects.toMatchObject(tooFew);
  });

  it('a crashed instance holds back the other one until the usual number is lowered', async () => {
    await Promise.all([start('a', 1), start('b', 2)]);
    await client.deregister({ name, id: 'a', reason: 'exit code 1' });
    await expect(takeTurn('b')).rejects.toMatchObject(tooFew);
    await client.expect({ name, count: 1 });
    expect(await takeTurn('b')).toBe('draining');
  });

  it.each([{}, { min_up: 1 }])('an unchecked instance does not count if its port refuses (%o)', async (metadata) => {
    await Promise.all(['a', 'b', 'c'].map((id, at) => start(id, at + 1, metadata, { permanent: true })));
    const refusing = ['192.0.2.3'];
    expect(await countTurns(['a', 'b'], { refusing })).toBe(1);
    expect(await takeTurn('c', { refusing })).toBe('draining');
  });
});

describe('in virtual time', () => {
  let registry: ScriptedRegistry;
  const pass = (durationMs: number) => registry.time.pass(durationMs);
  const at = (host: string, fields: Partial<InstanceRecord> = {}) => ({
    interfaces: { REST: `http://${host}` },
    metadata: {},
    ...fields,
  });
  const onNode = (node: string, name: string, fields: Partial<InstanceRecord> = {}) =>
    at(node, {
      name,
      metadata: { manifest_node: node },
      checks: [{ id: 'serfHealth', type: 'ttl', status: 'passing' }] as unknown as InstanceRecord['checks'],
      ...fields,
    });

  beforeEach(() => {
    registry = new ScriptedRegistry();
  });

  it.each<[string, Partial<InstanceRecord>, Partial<InstanceRecord>]>([
    ['a broken instance beside a working one', { status: 'unhealthy' }, {}],
    ['a broken instance beside another broken one', { status: 'unhealthy' }, { status: 'unhealthy' }],
    ['an instance beside a standby with a warning', {}, { warning: true }],
    ['an instance while all have a warning', { warning: true }, { warning: true }],
    ['an only instance beside the dead id of its predecessor', {}, at('h1', { status: 'unhealthy', permanent: false })],
  ])('the restart of %s needs no --wait', async (_title, own, other) => {
    registry.register('b-2', at('h2', { registered_at: '1', ...other }));
    registry.register('b-1', at('h1', { registered_at: '9', ...own }));
    registry.refusingHosts = own.status === 'unhealthy' ? ['h1'] : [];
    const run = registry.start();
    await pass(5_000);
    expect(run.commands).toBe(1);
  });

  it('the restart of a node takes along an only instance, and a service that runs nowhere else', async () => {
    registry.register('solo', onNode('h1', 'db'));
    for (const id of ['job-1', 'job-2']) registry.register(id, onNode('h1', 'job'));
    for (const node of ['h1', 'h2']) registry.register(`web-${node}`, onNode(node, 'web'));
    const run = registry.start({ node: 'h1' });
    await pass(5_000);
    expect(run.commands).toBe(1);
  });

  it('the restart of a node waits for the only other instance of one of its services', async () => {
    registry.register('solo', onNode('h1', 'db'));
    registry.register('web-1', onNode('h1', 'web'));
    registry.register('web-2', onNode('h2', 'web', { draining: true }));
    const run = registry.start({ node: 'h1', waitMs: 600_000 });
    await pass(60_000);
    expect([run.commands, registry.draining]).toEqual([0, ['web-2']]);
    registry.change('web-2', { draining: undefined });
    await pass(6_000);
    expect(run.commands).toBe(1);
  });

  it('instances with warnings take turns', async () => {
    for (const id of ['b-1', 'b-2']) registry.register(id, at(id, { warning: true }));
    const runs = ['b-1', 'b-2'].map((id) => registry.start({ id, waitMs: 600_000 }));
    await pass(120_000);
    expect(runs.map(({ commands }) => commands).sort()).toEqual([0, 1]);
  });

  it('a restart gives its turn back if an unchecked instance ends while clients notice the drain', async () => {
    for (const id of ['b-1', 'b-2']) registry.register(id, at(id, { permanent: true }));
    const run = registry.start({ waitMs: 600_000 });
    await pass(1_000);
    registry.refusingHosts = ['b-2'];
    await pass(20_000);
    expect([run.commands, registry.draining]).toEqual([0, []]);
    expect(run.lines.at(-1)).toContain('Nothing checks b-2');
    registry.refusingHosts = [];
    await pass(11_000);
    expect(run.commands).toBe(1);
  });

  it('an unchecked instance does not count if its machine is silent', async () => {
    for (const id of ['b-1', 'b-2']) registry.register(id, at(id, { permanent: true }));
    registry.answeringHosts = ['b-1'];
    const run = registry.start();
    await pass(5_000);
    expect(run).toMatchObject({ commands: 0, end: tooFew });
  });

  it('an unchecked instance behind a firewall counts if its host agent reports', async () => {
    for (const node of ['h1', 'h2']) registry.register(node, onNode(node, 'billing', { permanent: true }));
    registry.answeringHosts = ['h1'];
    const run = registry.start({ id: 'h1' });
    await pass(5_000);
    expect(run.commands).toBe(1);
  });
});
