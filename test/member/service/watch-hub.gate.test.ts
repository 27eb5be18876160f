import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Watch } from '../../../src/member/service/watch.ts';
import { WatchHub } from '../../../src/member/service/watch-hub.ts';
import { History } from '../../../src/projections/history/history.ts';
import { Scheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { Instance, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import type { Metadata } from '../../../src/shared/replicated/records.ts';

let revision = 0;

function hubAt(start: number, { queuedEvents = 1_000, historyEvents = 50_000 } = {}): WatchHub {
  revision = start;
  const scheduler = new Scheduler(systemClock);
  return new WatchHub(new History({ revision, wallMs: 0 }, scheduler, { historyEvents }), scheduler, queuedEvents);
}

/** Skips to a revision, as when a snapshot replaces the state. */
function jumpTo(hub: WatchHub, next: number): void {
  revision = next;
  hub.history.reset({ revision, wallMs: 0 });
  hub.skipToLatest();
}

function happen(hub: WatchHub, ...services: readonly string[]): void {
  for (const name of services) happenTo(hub, name);
}

function happenTo(hub: WatchHub, name: string, metadata: Metadata = {}): void {
  const instance = { registration: { name, id: 'one', interfaces: {}, metadata }, status: 'up' } as unknown;
  const event = { type: 'registered', revision: ++revision, instance: instance as Instance, previous: null };
  hub.history.append(event as RegistryEvent);
  hub.applied(event as RegistryEvent);
}

/** Takes until there is nothing more. */
async function drain(watch: Watch): Promise<number[] | 'compacted'> {
  const revisions: number[] = [];
  for (;;) {
    const next = await watch.take();
    if (!next?.revisions.every(next.eventOf)) return 'compacted';
    revisions.push(...next.revisions);
    if (next.revisions.length === 0 && !watch.isBehind) return revisions;
  }
}

test('a watcher gets what concerns it, once, from the revision that it names on', async () => {
  const hub = hubAt(10);
  happen(hub, 'web', 'api', 'web');
  const web = hub.add({ services: ['web'] }, 11);
  expect(await drain(web)).toEqual([13]);
  happen(hub, 'api', 'web', 'web');
  expect(await drain(web)).toEqual([15, 16]);
  expect(await drain(web)).toEqual([]);
  expect(web.position).toBe(16);
});

test('a watcher that comes back from far behind misses nothing, whatever happens while it catches up', async () => {
  const hub = hubAt(0, { historyEvents: 10_000 });
  happen(hub, ...Array.from({ length: 3_500 }, (_, i) => (i % 7 === 0 ? 'web' : 'api')));
  const web = hub.add({ services: ['web'] }, 0);
  const seen: number[] = [];
  while (web.isBehind) {
    seen.push(...((await web.take())?.revisions ?? []));
    if (revision < 6_000) happen(hub, ...Array.from({ length: 500 }, (_, i) => (i % 7 === 0 ? 'web' : 'api')));
  }
  const last = await drain(web);
  expect(last).not.toBe('compacted');
  seen.push(...(last as number[]));
  const all = hub.history.recent.after(0, 10_000).filter(({ instance }) => instance.registration.name === 'web');
  expect(seen).toEqual(all.map((event) => event.revision));
});

test('the change of one service wakes nobody who watches another (watch fan-out)', () => {
  const hub = hubAt(0);
  const woken: string[] = [];
  for (const service of ['web', 'api']) {
    const watch = hub.add({ services: [service] }, 0);
    watch.onceChanged(() => woken.push(service));
  }
  happen(hub, 'web');
  expect(woken).toEqual(['web']);
});

test('a change is not compared with the filters of the watchers of another service (watch fan-out)', () => {
  const hub = hubAt(0);
  let looks = 0;
  const filter = {
    get services() {
      looks++;
      return ['api'];
    },
  };
  hub.add(filter, 0);
  looks = 0;
  happen(hub, 'web');
  expect(looks).toBe(0);
  happen(hub, 'api');
  expect(looks).toBeGreaterThan(0);
});

test('a watch from a compacted or future revision must start over (lost watch event)', async () => {
  const hub = hubAt(0, { historyEvents: 3 });
  happen(hub, 'a', 'b', 'c', 'd');
  expect(await drain(hub.add({}, 0))).toBe('compacted');
  expect(await drain(hub.add({}, 1))).toEqual([2, 3, 4]);
  expect(await drain(hub.add({}, 5))).toBe('compacted');
});

test('all watchers must start over when a snapshot replaces the state (lost watch event)', async () => {
  const hub = hubAt(0);
  const watcher = hub.add({}, 0);
  let woken = false;
  watcher.onceChanged(() => {
    woken = true;
  });
  jumpTo(hub, 40);
  expect(woken).toBe(true);
  expect(await drain(watcher)).toBe('compacted');
});

test('a watcher with too many queued events continues from the history and misses nothing', async () => {
  const hub = hubAt(0, { queuedEvents: 5 });
  const watcher = hub.add({}, 0);
  // As when a member applies many entries in one turn of the event loop: nobody can read in between.
  happen(hub, ...Array.from({ length: 12 }, () => 'web'));
  expect(watcher.isBehind).toBe(true);
  expect(await drain(watcher)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
  happen(hub, 'web');
  expect(await drain(watcher)).toEqual([13]);
});

const turn = () => new Promise((resolve) => setImmediate(resolve));

describe('with thousands of watchers', () => {
  const count = 5_000;

  /** Watchers that have seen everything, and what each of them takes from now on. */
  function crowd(hub: WatchHub): { readonly watch: Watch; readonly seen: number[] }[] {
    return Array.from({ length: count }, () => ({ watch: hub.add({ name: 'w' }, revision), seen: [] }));
  }

  test('one turn of the event loop offers an event to a part of them, and each gets every event once and in order', async () => {
    const hub = hubAt(0);
    const watchers = crowd(hub);
    const take = async () => {
      let woken = 0;
      for (const { watch, seen } of watchers) {
        const taken = await drain(watch);
        if (taken === 'compacted') throw new Error('A watcher lost its place.');
        if (taken.length > 0) woken++;
        seen.push(...taken);
        const passed = [1, 3, 4].filter((each) => each <= watch.position);
        if (passed.length !== seen.length) throw new Error('A position does not match what was taken.');
      }
      return woken;
    };
    for (const name of ['web', 'api', 'web', 'web']) {
      happen(hub, name);
      // In the middle of an event, some begin to wait anew.
      if (watchers[0]) hub.remove(watchers[0].watch);
      watchers[0] = {
        watch: hub.add({ name: 'w' }, watchers[0]?.seen.at(-1) ?? 0),
        seen: watchers[0]?.seen ?? [],
      };
      expect(await take()).toBeLessThan(count / 5);
      await turn();
    }
    while (watchers.some(({ seen }) => seen.length < 3)) {
      await turn();
      expect(await take()).toBeLessThan(count / 5);
    }
    for (const { seen } of watchers) expect(seen).toEqual([1, 3, 4]);
  });

  test('those that would miss compacted events start over', async () => {
    const hub = hubAt(0, { historyEvents: 10 });
    const watchers = crowd(hub);
    happen(hub, ...Array.from({ length: 30 }, () => 'web'));
    const last = watchers.at(-1)?.watch as Watch;
    let taken = await drain(last);
    for (let i = 0; i < count && taken.length === 0; i++) {
      await turn();
      taken = await drain(last);
    }
    expect(taken).toBe('compacted');
  });

  test('no event is offered twice when the state is replaced in between', async () => {
    const hub = hubAt(0);
    const watchers = crowd(hub);
    happen(hub, 'web');
    jumpTo(hub, 40);
    const late = hub.add({}, 40);
    expect(await drain(late)).toEqual([]);
    happen(hub, 'web');
    for (let i = 0; i < 20; i++) await turn();
    expect(await drain(late)).toEqual([41]);
    expect(await drain(watchers.at(-1)?.watch as Watch)).toBe('compacted');
  });
});

test('an event that takes long to check is offered to fewer watches in one turn', () => {
  const offeredAtOnce = (checkMs: number) => {
    const hub = hubAt(0);
    for (let i = 0; i < 200; i++) hub.add({ services: ['web'], tags: ['x'] }, 0);
    const offer = vi.spyOn(Watch.prototype, 'offer');
    const clock = vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => offer.mock.calls.length * checkMs);
    happen(hub, 'web');
    const { length } = offer.mock.calls;
    for (const spy of [offer, clock]) spy.mockRestore();
    return length;
  };
  expect(offeredAtOnce(0.000_1)).toBe(200);
  expect(offeredAtOnce(0.1)).toBeLessThan(40);
});

test('a watcher whose filter is compared with long lists reads fewer events of the history at once', async () => {
  const hub = hubAt(0);
  for (let i = 0; i < 50; i++) happenTo(hub, 'web', { zones: Array(4_000).fill('a') });
  const watch = hub.add({ metadata: { zones: 'b' } }, 0);
  expect(await watch.take()).toMatchObject({ revisions: [] });
  expect(watch.isBehind).toBe(true);
  expect(await drain(watch)).toEqual([]);
  expect(watch.position).toBe(50);
});

test('a member that stops ends every watch with its reason', () => {
  const hub = hubAt(0);
  const watcher = hub.add({}, 0);
  let woken = false;
  watcher.onceChanged(() => {
    woken = true;
  });
  hub.close(new RegistryError('service_unavailable', 'This member is stopping.'));
  expect(woken).toBe(true);
  expect(() => watcher.take()).toThrow('stopping');
  expect(() => hub.add({}, 0)).toThrow('stopping');
});

test('finds the watchers whose filter includes a service, oldest first', async () => {
  const hub = hubAt(0);
  const filters = {
    all: {},
    web: { services: ['api', 'web'] },
    api: { services: ['api'] },
    w: { name: 'w' },
    x: { name: 'x' },
  };
  for (const [client, filter] of Object.entries(filters)) hub.add(filter, 0, { client });
  hub.add({ tags: ['core'] }, 0, { client: 'tag' });
  hub.remove(hub.add({}, 0, { client: 'gone' }));
  hub.add({}, 0, { client: 'poll for any change', isLongPoll: true });
  hub.add({ services: ['web'] }, 0, { client: 'poll for web', isLongPoll: true });
  const clients = (await hub.watchersOf('web')).map(({ client }) => client);
  expect(clients).toEqual(['all', 'web', 'w', 'tag', 'poll for web']);
});

describe('when many instances return from unknown', () => {
  function recover(hub: WatchHub, name: string): void {
    const registration = { name, id: 'one', interfaces: {}, metadata: {} };
    const [previous, instance] = ['unknown', 'up'].map((status) => ({ registration, status }));
    const event = { type: 'status', revision: ++revision, instance, previous } as unknown as RegistryEvent;
    hub.history.append(event);
    hub.applied(event);
  }

  /** Returns a sleeping watch whose service has recovered after 200 others. */
  async function lateWatch() {
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const hub = hubAt(0);
    const [early, late] = [hub.add({ services: ['api'] }, 0), hub.add({ services: ['web'] }, 0)];
    const [wakeEarly, wake] = [vi.fn(), vi.fn()];
    early.onceChanged(wakeEarly);
    late.onceChanged(wake);
    for (let i = 0; i < 200; i++) recover(hub, 'api');
    recover(hub, 'web');
    while (hub.offeredRevision < 201) await new Promise(setImmediate);
    expect(wakeEarly).toHaveBeenCalledOnce();
    expect(wake).not.toHaveBeenCalled();
    return { hub, late, wake };
  }

  test('the first 200 wake their watches at once, and the others after a second', async () => {
    const { late, wake } = await lateWatch();
    vi.advanceTimersByTime(1_000);
    expect(wake).toHaveBeenCalledOnce();
    expect(await drain(late)).toEqual([201]);
  });

  test('any other change wakes the watch at once, and keeps its place in the order', async () => {
    const { hub, late, wake } = await lateWatch();
    happen(hub, 'web');
    expect(wake).toHaveBeenCalledOnce();
    expect(await drain(late)).toEqual([201, 202]);
  });
});
