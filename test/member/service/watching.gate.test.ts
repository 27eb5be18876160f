import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { WatchHub } from '../../../src/member/service/watch-hub.ts';
import { Watching } from '../../../src/member/service/watching.ts';
import { EventArchive } from '../../../src/projections/history/archive/event-archive.ts';
import { decodeEvents, encodePage } from '../../../src/projections/history/event-page.ts';
import { History, type HistoryLimits } from '../../../src/projections/history/history.ts';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import type { Scheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import type { WatchEvent } from '../../../src/shared/model/results.ts';
import type { ServedOptions, WatchQuery } from '../../../src/shared/model/service.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import { encodeCommand } from '../../../src/state/registry/commands.ts';
import { isKept } from '../../garbage.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { instancesOf } from '../../state/registry/instances.ts';
import { HandClock } from '../hand-clock.ts';
import { testContext } from '../test-context.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));
const turns = async (count = 5) => {
  for (let i = 0; i < count; i++) await turn();
};

let clock: HandClock;
let state: ProjectedState;
let scheduler: Scheduler;
let hub: WatchHub;
let watching: Watching;

function begin(limits: Partial<HistoryLimits> = {}, archive?: EventArchive): void {
  clock = new HandClock();
  state = emptyState();
  const context = testContext({ state, facilities: { clock, random: { integer: () => 0, hex: () => '' } } });
  scheduler = context.scheduler;
  hub = new WatchHub(new History(state.position, scheduler, limits, archive), scheduler);
  watching = new Watching(context, { ready: async () => {} }, hub);
}
beforeEach(() => begin());

/** An archive whose reads the test decides. */
const readingWith = (around: EventArchive['around']) =>
  ({ around, forWatch: around, add: () => {} }) as unknown as EventArchive;

function apply(command: Command, wallMs = 0): void {
  const bytes = encodeCommand('', command, { wallMs, leaseMs: 0 });
  for (const event of state.apply(state.appliedIndex + 1, bytes).events) {
    hub.history.append(event);
    hub.applied(event);
  }
}

function register(name: string, id = 'one'): void {
  const body = { name, id, version: '1.0.0', interfaces: { CLI: 'x' } };
  const registration = parseRegistration(body, defaultTtlPolicy, (each) => each);
  apply({ type: 'register', registration, validateDependencies: false });
}

/** Watches in the background. */
function watch(query: WatchQuery, options: ServedOptions = {}) {
  const events: string[] = [];
  const outcome: { error: unknown; done: boolean } = { error: null, done: false };
  const iterator = watching.watch(query, options);
  const run = (async () => {
    for await (const event of iterator) events.push(said(event));
  })();
  run.then(
    () => {
      outcome.done = true;
    },
    (error) => {
      outcome.error = error;
    },
  );
  return { events, outcome };
}

function said(event: WatchEvent): string {
  if (event.type === 'current') return `current ${event.record.id}`;
  return 'record' in event ? `${event.type} ${event.record.id} ${event.revision}` : `${event.type} ${event.revision}`;
}

test('a list of watchers is made only when there is memory for it', async () => {
  for (let i = 0; i < 100; i++) hub.add({}, 0);
  let reservedBytes = 0;
  const reserve = async (bytes: number) => {
    reservedBytes = bytes;
    throw new Error('no memory');
  };
  await expect(hub.watchersOf('web', { reserve })).rejects.toThrow('no memory');
  expect(reservedBytes).toBeGreaterThan(100 * 100);
});

describe('a watch', () => {
  test('does not wait for those of another client that read the history', async () => {
    for (let i = 0; i < 3_000; i++) register('web');
    const { foundingRevision: from } = state.position;
    for (let i = 0; i < 100; i++) watch({ from, services: ['other'] }, { client: 'greedy' });
    await turns();
    const { events } = watch({ from, services: ['web'] }, { client: 'modest' });
    await turns(10);
    expect(events.length).toBeGreaterThan(0);
  });

  test('counts the memory of its topics, and of the state until its client has read it', async () => {
    for (const id of ['1', '2', '3']) register('web', id);
    const kept = new Set<number>();
    const keep = (bytes: number) => {
      kept.add(bytes);
      return () => void kept.delete(bytes);
    };
    const events = watching.watch({ services: ['web', 'a', 'b'], initial: true }, { keep });
    await events.next();
    expect([...kept]).toEqual([2 * 400, 3 * 16]);
    while ((await events.next()).value?.type !== 'synced');
    expect([...kept]).toEqual([2 * 400]);
  });

  test('sends its current revision at once, and then the changes', async () => {
    register('web');
    const { events } = watch({ services: ['web'] });
    await turns();
    register('api');
    register('web', 'two');
    await turns();
    expect(events).toEqual(['progress 1', 'registered two 3']);
  });

  test('that resumes gets what it missed before anything else, and is greeted when there was nothing', async () => {
    register('web');
    register('web', 'two');
    const behind = watch({ from: 1 });
    const level = watch({ from: 2 });
    await turns();
    expect(behind.events).toEqual(['registered two 2']);
    expect(level.events).toEqual(['progress 2']);
  });

  test('of the present state misses nothing that happens while the state is delivered', async () => {
    for (let i = 0; i < 1_200; i++) register('web', `w-${i}`);
    const iterator = watching.watch({ initial: true }, {});
    const events: string[] = [];
    for await (const event of iterator) {
      events.push(said(event));
      // In the middle of the state, and again right before its end.
      if (events.length === 3 || events.length === 1_199) register('web', `late-${events.length}`);
      if (event.type === 'synced') void turn().then(() => register('web', 'last'));
      if (events.at(-1) === 'registered last 1203') break;
    }
    expect(events.slice(-4, -1)).toEqual(['synced 1200', 'registered late-3 1201', 'registered late-1199 1202']);
    expect(new Set(events).size).toBe(events.length);
  });

  test('that must start over gets one state, without the changes that this state contains', async () => {
    begin({ historyEvents: 2 });
    for (let i = 0; i < 5; i++) register('web', `w-${i}`);
    const events: string[] = [];
    for await (const event of watching.watch({ from: 1 }, {})) {
      events.push(said(event));
      // Changes between the word and the state belong to one of the two, never to both.
      if (event.type === 'compacted') register('web', 'between');
      if (events.at(-1) === 'registered between 6') break;
    }
    const state = ['w-0', 'w-1', 'w-2', 'w-3', 'w-4'].map((id) => `current ${id}`);
    expect(events).toEqual(['compacted 5', ...state, 'synced 5', 'registered between 6']);
  });

  test.each([
    ['with the revision of another cluster', 'gets the state of a new cluster', [1, 999, 1_004], true],
    ['with a forgotten revision of this cluster', 'gets the state of the same one', [0, 1_000, 1_001], undefined],
  ])('%s %s', async (_, __, revisions, new_cluster) => {
    begin({ historyEvents: 1 });
    apply({ type: 'open-term', term: 1, coldStart: false }, 10);
    hub.history.reset(state.position);
    hub.skipToLatest();
    for (const id of ['one', 'two', 'three']) register('web', id);
    for (const from of revisions) {
      const iterator = watching.watch({ from }, {});
      expect((await iterator.next()).value).toEqual({ type: 'compacted', revision: 1_003, new_cluster });
      await iterator.return();
    }
  });

  test.each<[string, WatchQuery]>([
    ['that is asked for', { initial: true }],
    ['that is sent where history ends', { from: 1 }],
  ])('of a present state %s and takes several turns misses nothing that happens meanwhile', async (_how, query) => {
    begin({ historyEvents: 1_000 });
    for (let i = 0; i < 6_000; i++) register('web', `w-${i}`);
    const known = new Set<string>();
    let syncedAt = -1;
    const ended = new AbortController();
    const watched = (async () => {
      for await (const event of watching.watch({ ...query, status: 'up', name: 'web' }, { signal: ended.signal })) {
        if (event.type === 'current' || event.type === 'registered') known.add(event.record.id);
        if (event.type === 'deregistered') known.delete(event.record.id);
        if (event.type === 'synced') syncedAt = event.revision;
        if ('revision' in event && event.revision === state.position.revision && syncedAt >= 0) ended.abort();
      }
    })();
    for (let i = 0; syncedAt < 0; i++) {
      if (i < 100) {
        register('web', `late-${i}`);
        apply({ type: 'deregister', name: 'web', id: `w-${i}`, leaseId: null });
      }
      await turn();
    }
    register('web', 'last');
    await watched;
    expect(known).toEqual(new Set(instancesOf(state.catalog, 'web').map(({ registration: { id } }) => id)));
    expect(syncedAt).toBeLessThan(state.position.revision - 2);
  });

  test('from a position that is no longer in memory continues with the archive, and then with new events', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-watching-'));
    const database = new Level<string, Buffer>(directory, { valueEncoding: 'buffer' });
    await database.open();
    const archive = new EventArchive(() => database, pino({ level: 'silent' }));
    await archive.open();
    try {
      begin({ historyEvents: 10 }, archive);
      for (let i = 1; i <= 350; i++) register(i % 2 === 0 ? 'web' : 'api', `i-${i}`);
      await archive.store();
      for (let i = 351; i <= 400; i++) register(i % 2 === 0 ? 'web' : 'api', `i-${i}`);
      const { events } = watch({ services: ['web'], from: 20 });
      await waitFor(() => events.length >= 190 || undefined, { timeoutMs: 5_000, what: 'the missed events' });
      register('web', 'i-402');
      await waitFor(() => events.length >= 191 || undefined, { timeoutMs: 5_000, what: 'the new event' });
      const missed = Array.from({ length: 190 }, (_, i) => `registered i-${2 * i + 22} ${2 * i + 22}`);
      expect(events).toEqual([...missed, 'registered i-402 401']);
    } finally {
      await archive.close();
      await database.close();
      rmSync(directory, { recursive: true });
    }
  });

  test('from an unknown position waits for its turn before it searches the state', async () => {
    register('web');
    let giveTurn = () => {};
    const ownTurn = scheduler.waitInLane.bind(scheduler);
    vi.spyOn(scheduler, 'waitInLane').mockImplementation((lane, client) =>
      lane === 'watch'
        ? new Promise((resolve) => {
            giveTurn = resolve;
          })
        : ownTurn(lane, client),
    );
    const { events } = watch({ from: 1_000 });
    await turns();
    expect(events).toEqual([]);
    giveTurn();
    await turns();
    expect(events).toEqual(['compacted 1', 'current one', 'synced 1']);
  });

  test.each([
    ['took', false],
    ['has not taken yet', true],
  ])('that is not read does not keep events in memory that it %s, and knows that it missed them', async (_, isLive) => {
    begin({ historyEvents: 5 });
    register('web', 'first');
    const unread = watching.watch({ from: 0 }, {});
    if (isLive) void unread.next().then(() => unread.next());
    await turns();
    if (isLive) register('web', 'second');
    await turns();
    register('web', 'missed');
    const missed = new WeakRef(hub.history.recent.at(state.position.revision));
    if (!isLive) await unread.next();
    await turns();
    // The event must also leave the caches of the latest 256 events.
    for (let i = 0; i < 256; i++) register('web', `later-${i}`);
    await waitFor(() => !isKept(missed) || undefined, { timeoutMs: 2_000, what: 'the event to be freed' });
    expect((await unread.next()).value).toMatchObject({ type: 'compacted' });
  });

  test('that is not read does not keep a page of the archive in memory, and reads it again', async () => {
    for (const id of ['1', '2', '3']) register('web', id);
    const stored = encodePage(hub.history.recent.after(0, 3));
    const lastEvents: WeakRef<object>[] = [];
    const around = async () => {
      const page = decodeEvents(stored);
      lastEvents.push(new WeakRef(page.at(-1) ?? {}));
      return page;
    };
    begin({ historyEvents: 5 }, readingWith(around));
    for (const id of ['1', '2', '3']) register('web', id);
    for (let i = 0; i < 5; i++) register('api');
    const unread = watching.watch({ from: 0 }, {});
    expect((await unread.next()).value).toMatchObject({ revision: 1 });
    await waitFor(() => !lastEvents.some(isKept) || undefined, { timeoutMs: 2_000, what: 'the page to be freed' });
    for (const revision of [2, 3, 4]) expect((await unread.next()).value).toMatchObject({ revision });
  });

  test('does not keep its last event in memory while it waits for the next page of the archive', async () => {
    register('web');
    const stored = encodePage(hub.history.recent.after(0, 1));
    const around = async (revision: number) => (revision > 1 ? new Promise<never>(() => {}) : decodeEvents(stored));
    begin({ historyEvents: 1 }, readingWith(around));
    for (let i = 0; i < 6; i++) register('api');
    const waiting = watching.watch({ from: 0 }, {});
    const take = async () => new WeakRef((await waiting.next()).value ?? {});
    const event = await take();
    void waiting.next();
    await waitFor(() => !isKept(event) || undefined, { timeoutMs: 2_000, what: 'the event to be freed' });
    // Otherwise, the whole watch could have been freed.
    void waiting.return();
  });

  test('gets its position while the archive has no match for long, so that its client does not begin again', async () => {
    const around = async (revision: number) => {
      await new Promise<void>((resolve) => clock.after(100, resolve));
      return stored.slice(revision - 1, revision);
    };
    for (let i = 0; i < 6; i++) register('api');
    const stored = hub.history.recent.after(0, 6);
    begin({ historyEvents: 1 }, readingWith(around));
    for (let i = 0; i < 6; i++) register('api');
    register('web');
    const { events } = watch({ services: ['web'], from: 1 });
    for (let i = 0; i < 6; i++) {
      await turns();
      await clock.pass(100, 100);
    }
    await turns();
    expect(events).toEqual(['progress 3', 'progress 5', 'registered one 7']);
  });

  test('gets its position every 15 s, so that silence means a lost member', async () => {
    const { events } = watch({ services: ['web'] });
    await turns();
    register('api');
    await clock.pass(15_000, 500);
    await clock.pass(15_000, 500);
    expect(events).toEqual(['progress 0', 'progress 1', 'progress 1']);
  });

  test('ends on a member that is cut off from its leader, unless it accepts stale data', async () => {
    const strict = watch({});
    const lenient = watch({}, { consistency: 'stale' });
    await turns();
    hub.cutOff();
    await turns();
    expect(strict.outcome.error).toMatchObject({ code: 'service_unavailable', details: { reason: 'cut_off' } });
    expect(lenient.outcome).toEqual({ error: null, done: false });
    expect(hub.watchers).toBe(1);
  });

  test('ends at once and leaves nothing behind when its signal is aborted', async () => {
    const end = new AbortController();
    const { outcome } = watch({}, { signal: end.signal });
    await turns();
    end.abort();
    await turns();
    expect(outcome).toEqual({ error: null, done: true });
    expect(hub.watchers).toBe(0);
  });
});

describe('a held query', () => {
  const longPoll = (
    service: string,
    after: number,
    waitMs = 1_000,
    signal?: AbortSignal,
    options: ServedOptions = {},
  ) => {
    const held = { answered: false, error: null as unknown };
    watching.longPoll({ services: [service] }, { after, waitMs, signal }, options).then(
      () => {
        held.answered = true;
      },
      (error) => {
        held.error = error;
      },
    );
    return held;
  };

  test('ends with an error on a member that is cut off from its leader, unless it accepts stale data', async () => {
    const [strict, lenient] = [longPoll('web', 0), longPoll('web', 0, 1_000, undefined, { consistency: 'stale' })];
    await turns();
    hub.cutOff();
    await turns();
    expect(strict.error).toMatchObject({ code: 'service_unavailable', details: { reason: 'cut_off' } });
    expect(lenient).toEqual({ answered: false, error: null });
  });

  test('is answered by a change of what it shows, and by no other', async () => {
    register('web');
    const held = longPoll('web', 1);
    register('api');
    await turns();
    expect(held.answered).toBe(false);
    register('web', 'two');
    await turns();
    expect(held.answered).toBe(true);
    expect(hub.watchers).toBe(0);
  });

  test('for one type of changes ends with such a change, and with no other', async () => {
    register('web');
    let isDone = false;
    const held = watching.longPoll({}, { after: 1, waitMs: 1_000 }, {}, ['deregistered']).then(() => {
      isDone = true;
    });
    register('api');
    await turns();
    expect(isDone).toBe(false);
    apply({ type: 'deregister', name: 'web', id: 'one', leaseId: null });
    await held;
    expect(hub.watchers).toBe(0);
  });

  test('of a service that is missing wakes when it appears', async () => {
    const held = longPoll('web', 0);
    await turns();
    expect(held.answered).toBe(false);
    register('web');
    await turns();
    expect(held.answered).toBe(true);
  });

  test('is answered at once when the change is there already, or its revision is of no use', async () => {
    begin({ historyEvents: 2 });
    for (const name of ['web', 'a', 'b', 'c']) register(name);
    const [changed, forgotten, ahead] = [longPoll('c', 3), longPoll('a', 0), longPoll('web', 99)];
    await turns();
    expect([changed, forgotten, ahead].map(({ answered }) => answered)).toEqual([true, true, true]);
  });

  test('does not wait for the archive', async () => {
    begin(
      { historyEvents: 1 },
      readingWith(() => new Promise(() => {})),
    );
    for (const name of ['a', 'b', 'c']) register(name);
    const held = longPoll('web', 1);
    await turns();
    expect(held.answered).toBe(true);
  });

  test('is answered when the wait is over, and when the client goes', async () => {
    const gone = new AbortController();
    const [patient, leaving] = [longPoll('web', 0, 1_000), longPoll('web', 0, 1_000, gone.signal)];
    await turns();
    gone.abort();
    await turns();
    expect([patient.answered, leaving.answered]).toEqual([false, true]);
    await clock.pass(1_000, 500);
    expect(patient.answered).toBe(true);
    expect(hub.watchers).toBe(0);
  });
});

test('a watch that does not read the current state loses it when many registrations are replaced', async () => {
  begin({ historyBytes: 2_000 });
  for (const id of ['a', 'b', 'c']) register('billing', id);
  const last = new WeakRef(state.catalog.find('billing', 'c')?.registration ?? {});
  const events = watching.watch({ initial: true }, {});
  await events.next();
  for (let round = 0; round < 5; round++) {
    for (const id of ['a', 'b', 'c']) apply({ type: 'deregister', name: 'billing', id, leaseId: null });
    for (const id of ['a', 'b', 'c']) register('billing', id);
  }
  await expect.poll(() => isKept(last)).toBe(false);
  await expect(events.next()).rejects.toMatchObject({ code: 'service_unavailable' });
});
