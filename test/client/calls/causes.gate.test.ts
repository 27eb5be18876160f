import { beforeEach, describe, expect, expectTypeOf, onTestFinished, test, vi } from 'vitest';
import type { Explanation } from '../../../src/shared/model/causes/explanation.ts';
import type { AnyWatchEvent, WatchEvent } from '../../../src/shared/model/results.ts';
import type { ClusterEvent } from '../../../src/shared/replicated/causes/cluster-events.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { FakeRegistry } from '../../server/api/fake-registry.ts';
import { errorOf, send } from '../../server/api/http.ts';
import { startInFront, startInside } from '../../server/api/servers.ts';
import { clientOf, member, speak } from '../members.ts';
import { ScriptedWatch } from '../scripted-watch.ts';

const target = { name: 'billing', id: 'one' };
const body = { ...target, version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };
const at = '2026-01-01T12:00:00.000Z';
const noLeader: ClusterEvent = { number: 4, type: 'no_leader', at, since: at, revision: 7, text: 'No leader.' };
const elected: ClusterEvent = { number: 5, type: 'leader_changed', at, revision: 7, member: 'n1', text: 'n1 leads.' };
const inWatch = (event: ClusterEvent): AnyWatchEvent => ({ type: 'cluster', revision: event.revision, event });

describe.each(['REST', 'gRPC', 'a gateway'] as const)('through %s', (way) => {
  beforeEach(() => speak(way === 'gRPC' ? 'gRPC' : 'REST'));

  async function connect(fake: FakeRegistry) {
    if (way !== 'a gateway') return clientOf([await member(fake)]);
    const gateway = await startInFront({}, fake);
    onTestFinished(() => gateway.close());
    return clientOf([{ address: gateway.url }]);
  }

  test.each(['exit code 1', 'a+b&c=100% "größer"\n', '🔥'.repeat(200)])(
    'a reason arrives unchanged',
    async (reason) => {
      const fake = new FakeRegistry();
      const [deregister, drain] = [vi.spyOn(fake, 'deregister'), vi.spyOn(fake, 'setMaintenance')];
      const client = await connect(fake);
      await client.register(body);
      await client.setMaintenance({ ...target, draining: true, reason });
      await client.deregister({ ...target, reason });
      await client.keepRegistered(body);
      await client.deregister({ ...target, reason });
      await (await client.keepRegistered(body)).stop({ reason });
      const sent = [...drain.mock.calls, ...deregister.mock.calls].map(([input]) => input);
      expect(sent).toMatchObject(Array(4).fill({ ...target, reason }));
    },
  );

  test.each(['x'.repeat(201), 7, null, '\ud83d'])('an invalid reason is rejected, but not by stop', async (given) => {
    const client = await connect(new FakeRegistry());
    const kept = await client.keepRegistered(body);
    const [reason, error] = [given as string, { code: 'validation_error', field: 'reason' }];
    await expect(client.setMaintenance({ ...target, draining: true, reason })).rejects.toMatchObject(error);
    await expect(client.deregister({ ...target, reason })).rejects.toMatchObject(error);
    expect(await kept.stop({ reason })).toEqual({ outcome: 'deregistered', error: null });
  });

  test.each<Explanation>([
    { service: 'billing', summary: 'billing is up.', facts: [], affected: [] },
    {
      service: 'billing',
      summary: 'billing crashed.',
      began_at: at,
      ended_at: at,
      cause: 'crash',
      facts: [
        { kind: 'change', at, text: 'n1 leads.' },
        { kind: 'evidence', at, service: 'billing', actor: 'ci (10.0.0.1)', text: 'exit code 1.' },
      ],
      affected: ['shop'],
    },
  ])('why returns the explanation unchanged: $summary', async (value) => {
    const fake = new FakeRegistry();
    const why = vi.spyOn(fake, 'why').mockResolvedValue({ value, revision: 7, leader: 'n1', staleness_ms: null });
    const client = await connect(fake);
    expect(await client.why('billing', { at, environment: 'staging' }, { consistency: 'stale' })).toEqual(value);
    expect(why.mock.lastCall).toMatchObject([
      { service: 'billing', at, environment: 'staging' },
      { consistency: 'stale' },
    ]);
  });

  test.each([
    ['Billing', {}, /name/],
    ['..', {}, /name/],
    ['billing', { at: 'yesterday' }, /^at$/],
    ['billing', { at: '2026-02-30T12:00:00Z' }, /^at$/],
    ['billing', { environment: 'qa' }, /environment$/],
    ['billing', { since: at }, /since/],
  ])('why names the mistake in %s %j', async (name, query, field) => {
    const client = await connect(new FakeRegistry());
    await expect(client.why(name, query as object)).rejects.toMatchObject({ field: expect.stringMatching(field) });
  });

  test('why asks for an upgrade if the member does not know the call', async () => {
    const fake = new FakeRegistry();
    vi.spyOn(fake, 'why').mockRejectedValue(new RegistryError('not_found', 'No such route.'));
    await expect((await connect(fake)).why('billing')).rejects.toThrow(/older release.* Upgrade/);
  });

  test('the history has reasons, and cluster events only on request', async () => {
    const fake = new FakeRegistry();
    const client = await connect(fake);
    await client.register(body);
    const page = await fake.history({});
    const [record] = await client.list();
    const counts = { count: 1, instances: 1, service_instances: 0, revision: 7, first_revision: 7, first_at: at };
    const change = { type: 'registered', at, actor: null, before: null, reason: 'why not', record, ...counts };
    vi.spyOn(fake, 'history').mockImplementation(async ({ cluster_events }) => {
      const value = {
        ...page.value,
        changes: [change],
        ...(cluster_events && { cluster_events: [elected, noLeader] }),
      };
      return { ...page, value } as typeof page;
    });
    const plain = await client.history();
    expect(plain.changes).toEqual([change]);
    expect(plain).not.toHaveProperty('cluster_events');
    expect((await client.history({ cluster_events: true })).cluster_events).toEqual([elected, noLeader]);
  });

  test('a watch yields each cluster event once, although a resumed stream repeats it', async () => {
    const fake = new ScriptedWatch();
    fake.greeting = ({ from }) => (from === undefined ? [noLeader] : [noLeader, elected]).map(inWatch) as WatchEvent[];
    const events = (await connect(fake)).watch({ cluster_events: true });
    expect((await events.next()).value).toEqual(inWatch(noLeader));
    fake.breakWith(new RegistryError('service_unavailable', 'This member is stopping.'));
    expect((await events.next()).value).toEqual(inWatch(elected));
    expect(fake.watches).toMatchObject([{ cluster_events: true }, { cluster_events: true, from: 7 }]);
    await events.return();
  });
});

test.each(['REST', 'gRPC'] as const)('the test registry records reasons and explains over %s', async (protocol) => {
  speak(protocol);
  await using registry = await startTestRegistry();
  const client = clientOf([{ address: protocol === 'REST' ? registry.url : registry.grpcAddress }]);
  await client.register(body);
  await client.setMaintenance({ ...target, weight: 5, reason: 'canary' });
  await client.deregister({ ...target, reason: 'exit code 1' });
  const { changes } = await client.history({ services: ['billing'] });
  expect(changes.map(({ reason }) => reason)).toEqual(['exit code 1', 'canary', undefined]);
  expect(await client.why('billing')).toMatchObject({ service: 'billing', summary: expect.stringContaining('down') });
});

test('only a watch that asks for cluster events has the wider type', () => {
  speak('REST');
  const client = clientOf([{ address: 'http://127.0.0.1:1' }]);
  expectTypeOf(client.watch({ initial: true })).toEqualTypeOf<AsyncGenerator<WatchEvent, void>>();
  expectTypeOf(client.watch({ cluster_events: true })).toEqualTypeOf<AsyncGenerator<AnyWatchEvent, void>>();
});

test('a reason among the options is rejected, because it would be lost', async () => {
  speak('REST');
  const deregistering = clientOf([await member()]).deregister(target, { reason: 'done' } as object);
  await expect(deregistering).rejects.toMatchObject({ code: 'invalid_parameter', field: 'reason' });
});

test.each([true, false])('a member validates the reason in the URL (fast path: %s)', async (hasFastPath) => {
  const server = await startInside({ hasFastPath });
  onTestFinished(() => server.close());
  const deregister = vi.spyOn(server.fake, 'deregister');
  await server.fake.register(body);
  const remove = (query: string) => send(server.url, { method: 'DELETE', path: `/v1/services/billing/one?${query}` });
  for (const query of [`reason=${'x'.repeat(201)}`, 'reason=a&reason=b']) {
    expect(errorOf(await remove(query))).toEqual({ error: 'validation_error', field: 'reason' });
  }
  expect((await remove('reason=exit%20code%201')).status).toBe(204);
  expect(deregister.mock.lastCall?.[0]).toEqual({ ...target, reason: 'exit code 1' });
});
