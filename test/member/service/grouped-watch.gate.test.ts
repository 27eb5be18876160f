import { expect, onTestFinished, test } from 'vitest';
import { ReportedRecords } from '../../../src/client/discovery/reported-records.ts';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { WatchHub } from '../../../src/member/service/watch-hub.ts';
import { Watching } from '../../../src/member/service/watching.ts';
import { History } from '../../../src/projections/history/history.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import type { GroupedWatchQuery, StreamedEvent } from '../../../src/shared/model/queries/grouped-watch.ts';
import type { WatchOptions } from '../../../src/shared/model/service.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import { encodeCommand } from '../../../src/state/registry/commands.ts';
import { expectWithin } from '../../harness/wait-for.ts';
import { FakeRegistry } from '../../server/api/fake-registry.ts';
import { startGrpc, startInFront, startInside } from '../../server/api/servers.ts';
import { testContext } from '../test-context.ts';

/** Two services with four instances each, and the watches of their member. */
function fleet() {
  const state = emptyState();
  const context = testContext({ state });
  const hub = new WatchHub(new History(state.position, context.scheduler), context.scheduler);
  const watching = new Watching(context, { ready: async () => {} }, hub);
  function apply(command: Command) {
    const index = state.appliedIndex + 1;
    const { events } = state.apply(index, encodeCommand('', command, { wallMs: 1.8e12 + index, leaseMs: index }));
    if (events.length === 0) hub.history.reset(state.position);
    for (const event of events) hub.history.append(event);
    for (const event of events) hub.applied(event);
    return events;
  }
  apply({ type: 'open-term', term: 1, coldStart: true, featureLevel: 11 });
  const leaseIds = [0, 1, 2, 3, 4, 5, 6, 7].flatMap((i) => {
    const metadata = { environment: i % 2 ? 'staging' : 'production', rack: i % 2, tags: [`t${i % 2}`] };
    const body = { name: i < 4 ? 'api' : 'web', id: `i${i}`, version: '1.0.0', interfaces: { CLI: `x${i}` }, metadata };
    const registration = parseRegistration(body, defaultTtlPolicy, (each) => each);
    return apply({ type: 'register', registration, validateDependencies: false }).map(
      ({ instance }) => instance.leaseId,
    );
  });
  /** The last instance stays `unknown`, and the heartbeats of one service interrupt those of the other. */
  function restart(): void {
    apply({ type: 'open-term', term: 2, coldStart: true });
    for (const i of [0, 4, 5, 1, 2, 3, 6]) apply({ type: 'heartbeats', leaseIds: leaseIds.slice(i, i + 1) });
  }
  async function read(query: GroupedWatchQuery): Promise<StreamedEvent[]> {
    const events: StreamedEvent[] = [];
    const end = new AbortController();
    const stream = watching.watch(query, { signal: end.signal });
    // The watch subscribes when it has found its last events, and delivers them before it looks at the signal.
    const setWaiting = WatchHub.prototype.setWaiting.bind(hub);
    hub.setWaiting = (watch, isWaiting) => {
      setWaiting(watch, isWaiting);
      if (isWaiting) end.abort();
    };
    for await (const event of stream) if (event.type !== 'progress') events.push(event);
    return events;
  }
  return { state, watching, restart, read };
}

test.each<[InstanceFilter, boolean]>([
  [{}, true],
  [{ services: ['web'] }, true],
  [{ environment: 'staging' }, true],
  [{ tags: ['t0'] }, true],
  [{ metadata: { rack: '1' } }, true],
  [{ status: 'serving' }, true],
  [{ status: 'up' }, false],
  [{ status: 'unknown' }, false],
  [{ instance_id: 'i1' }, false],
])(
  'groups for %j carry the same changes as an ordinary watch, wherever the watch resumes',
  async (filter, hasGroups) => {
    const { restart, read } = fleet();
    restart();
    const ordinary = await read({ ...filter, from: 0, grouped: false });
    const grouped = await read({ ...filter, from: 0, grouped: true });
    expect(ordinary.map(({ type }) => type)).toContain('status');
    expect(grouped.length < ordinary.length).toBe(hasGroups);
    for (const events of [ordinary, grouped]) {
      for (const [at, last] of events.entries()) {
        const rest = await read({ ...filter, from: 'revision' in last ? last.revision : 0, grouped: true });
        const reported = new ReportedRecords();
        expect([...events.slice(0, at + 1), ...rest].flatMap((event) => reported.take(event))).toEqual(ordinary);
      }
    }
  },
);

test.each([
  ['gRPC', startGrpc],
  ['REST', startInside],
  ['a gateway', startInFront],
])('a view over %s has the records of an ordinary watch', async (_, start) => {
  const { state, watching, restart, read } = fleet();
  const sent: string[] = [];
  async function* watch(query: GroupedWatchQuery, options: WatchOptions): AsyncGenerator<StreamedEvent> {
    for await (const event of watching.watch(query, options)) {
      sent.push(event.type);
      yield event;
    }
  }
  const server = await start({}, Object.assign(new FakeRegistry(), { watch }));
  const options = { discover: false, environment: '' } as const;
  const client =
    'url' in server ? new ManifestClient([server.url], options) : new GrpcClient([server.address], options);
  onTestFinished(async () => {
    await client.close();
    await server.close();
  });
  const view = await client.follow({}).ready();
  restart();
  await expectWithin(4_000, () => expect(view.lastError ?? view.revision).toBe(state.position.revision));
  const expected = await read({ initial: true, grouped: false });
  expect(view.all()).toEqual(expected.flatMap((event) => ('record' in event ? event.record : [])));
  expect(sent).toContain('statuses');
  expect(sent.filter((type) => type === 'status').length).toBeLessThan(8);
});
