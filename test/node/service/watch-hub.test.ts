import { describe, expect, test, vi } from 'vitest';
import { systemClock } from '../../../src/base/runtime/system-environment.ts';
import { Turns } from '../../../src/base/runtime/turns.ts';
import { RegistryError } from '../../../src/model/errors.ts';
import type { Instance, RegistryEvent } from '../../../src/model/machine.ts';
import type { Metadata } from '../../../src/model/records.ts';
import { HubSubscription, type Subscription } from '../../../src/node/service/subscription.ts';
import { WatchHub, type WatchLimits } from '../../../src/node/service/watch-hub.ts';

let revision = 0;

function hubAt(start: number, limits: Partial<WatchLimits> = {}): WatchHub {
  revision = start;
  return new WatchHub({ revision: start, wallMs: 0 }, new Turns(systemClock), limits);
}

function happen(hub: WatchHub, ...services: readonly string[]): void {
  for (const name of services) happenTo(hub, name);
}

function happenTo(hub: WatchHub, name: string, metadata: Metadata = {}): void {
  const instance = { registration: { name, id: 'one', interfaces: {}, metadata }, status: 'up' } as unknown;
  const event = { type: 'registered', revision: ++revision, instance: instance as Instance, previous: null };
  hub.applied(event as RegistryEvent);
}

/** Takes until there is nothing more. */
function drain(subscription: Subscription): number[] | 'compacted' {
  const revisions: number[] = [];
  for (;;) {
    const step = subscription.take();
    if (step.kind === 'compacted') return 'compacted';
    revisions.push(...step.events.map((event) => event.revision));
    if (step.events.length === 0 && !subscription.isBehind) return revisions;
  }
}

test('a watcher gets what concerns it, once, from the revision that it names on', () => {
  const hub = hubAt(10);
  happen(hub, 'web', 'api', 'web');
  const web = hub.subscribe({ services: ['web'] }, 11);
  expect(drain(web)).toEqual([13]);
  happen(hub, 'api', 'web', 'web');
  expect(drain(web)).toEqual([15, 16]);
  expect(drain(web)).toEqual([]);
  expect(web.position).toBe(16);
});

test('a watcher that comes back from far behind misses nothing, whatever happens while it catches up', () => {
  const hub = hubAt(0, { historyEvents: 10_000 });
  happen(hub, ...Array.from({ length: 3_500 }, (_, i) => (i % 7 === 0 ? 'web' : 'api')));
  const web = hub.subscribe({ services: ['web'] }, 0);
  const seen: number[] = [];
  while (web.isBehind) {
    const step = web.take();
    if (step.kind === 'events') seen.push(...step.events.map((event) => event.revision));
    if (revision < 6_000) happen(hub, ...Array.from({ length: 500 }, (_, i) => (i % 7 === 0 ? 'web' : 'api')));
  }
  const last = drain(web);
  expect(last).not.toBe('compacted');
  seen.push(...(last as number[]));
  const all = hub.history.after(0, 10_000).filter(({ instance }) => instance.registration.name === 'web');
  expect(seen).toEqual(all.map((event) => event.revision));
});

test('the change of one service wakes nobody who watches another (watch fan-out)', () => {
  const hub = hubAt(0);
  const woken: string[] = [];
  for (const service of ['web', 'api']) {
    const subscription = hub.subscribe({ services: [service] }, 0);
    drain(subscription);
    subscription.onceChanged(() => woken.push(service));
  }
  happen(hub, 'web');
  expect(woken).toEqual(['web']);
});

test('a change is not even held against the conditions of those who wait for another service (watch fan-out)', () => {
  const hub = hubAt(0);
  let looks = 0;
  const filter = {
    get services() {
      looks++;
      return ['api'];
    },
  };
  drain(hub.subscribe(filter, 0));
  looks = 0;
  happen(hub, 'web');
  expect(looks).toBe(0);
  happen(hub, 'api');
  expect(looks).toBeGreaterThan(0);
});

test('who asks for a revision that is forgotten, or was never reached, has to begin anew (lost watch event)', () => {
  const hub = hubAt(0, { historyEvents: 3 });
  happen(hub, 'a', 'b', 'c', 'd');
  expect(drain(hub.subscribe({}, 0))).toBe('compacted');
  expect(drain(hub.subscribe({}, 1))).toEqual([2, 3, 4]);
  expect(drain(hub.subscribe({}, 5))).toBe('compacted');
});

test('when a snapshot took the place of the state, everybody who watches is told to begin anew (lost watch event)', () => {
  const hub = hubAt(0);
  const watcher = hub.subscribe({}, 0);
  drain(watcher);
  let woken = false;
  watcher.onceChanged(() => {
    woken = true;
  });
  hub.reset({ revision: 40, wallMs: 0 });
  expect(woken).toBe(true);
  expect(drain(watcher)).toBe('compacted');
});

test('a watcher with too many queued events continues from the history and misses nothing', () => {
  const hub = hubAt(0, { queuedEvents: 5 });
  const watcher = hub.subscribe({}, 0);
  drain(watcher);
  // As when a member applies many entries in one turn of the event loop: nobody can read in between.
  happen(hub, ...Array.from({ length: 12 }, () => 'web'));
  expect(watcher.isBehind).toBe(true);
  expect(drain(watcher)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
  happen(hub, 'web');
  expect(drain(watcher)).toEqual([13]);
});

const turn = () => new Promise((resolve) => setImmediate(resolve));

describe('with thousands of watchers', () => {
  const count = 5_000;

  /** Watchers that have seen everything, and what each of them takes from now on. */
  function crowd(hub: WatchHub): { readonly subscription: Subscription; readonly seen: number[] }[] {
    return Array.from({ length: count }, () => {
      const subscription = hub.subscribe({ name: 'w' }, revision);
      drain(subscription);
      return { subscription, seen: [] };
    });
  }

  test('one turn of the event loop offers an event to a part of them, and each gets every event once and in order', async () => {
    const hub = hubAt(0);
    const watchers = crowd(hub);
    const take = () => {
      let woken = 0;
      for (const { subscription, seen } of watchers) {
        const taken = drain(subscription);
        if (taken === 'compacted') throw new Error('A watcher lost its place.');
        if (taken.length > 0) woken++;
        seen.push(...taken);
        if (subscription.position < (seen.at(-1) ?? 0)) throw new Error('A position is behind what was taken.');
      }
      return woken;
    };
    for (const name of ['web', 'api', 'web', 'web']) {
      happen(hub, name);
      // In the middle of an event, some begin to wait anew.
      const { subscription } = watchers[0] ?? { subscription: null };
      subscription?.close();
      watchers[0] = {
        subscription: hub.subscribe({ name: 'w' }, watchers[0]?.seen.at(-1) ?? 0),
        seen: watchers[0]?.seen ?? [],
      };
      expect(take()).toBeLessThan(count / 5);
      await turn();
    }
    while (watchers.some(({ seen }) => seen.length < 3)) {
      await turn();
      expect(take()).toBeLessThan(count / 5);
    }
    for (const { seen } of watchers) expect(seen).toEqual([1, 3, 4]);
  });

  test('those who would miss forgotten events begin anew', async () => {
    const hub = hubAt(0, { historyEvents: 10 });
    const watchers = crowd(hub);
    happen(hub, ...Array.from({ length: 30 }, () => 'web'));
    const last = watchers.at(-1)?.subscription as Subscription;
    let taken = drain(last);
    for (let i = 0; i < count && taken.length === 0; i++) {
      await turn();
      taken = drain(last);
    }
    expect(taken).toBe('compacted');
  });

  test('no event is offered twice when the state is replaced in between', async () => {
    const hub = hubAt(0);
    const watchers = crowd(hub);
    happen(hub, 'web');
    hub.reset({ revision: 40, wallMs: 0 });
    revision = 40;
    const late = hub.subscribe({}, 40);
    expect(drain(late)).toEqual([]);
    happen(hub, 'web');
    for (let i = 0; i < 20; i++) await turn();
    expect(drain(late)).toEqual([41]);
    expect(drain(watchers.at(-1)?.subscription as Subscription)).toBe('compacted');
  });
});

test('one client cannot take the second half of the places, and others can', () => {
  const hub = hubAt(0, { watchers: 20 });
  const open = (client: string) => hub.subscribe({}, 0, { client });
  const greedy = Array.from({ length: 10 }, () => open('10.0.0.1'));
  expect(() => open('10.0.0.1')).toThrow(
    expect.objectContaining({ code: 'rate_limit_exceeded', retryAfterSeconds: expect.any(Number) }),
  );
  for (const client of ['10.0.0.2', '10.0.0.3']) {
    open(client);
    open(client);
    expect(() => open(client)).toThrow('10.0.0');
  }
  // A fleet behind one gateway may use all places that nobody else needs, up to half.
  for (const subscription of greedy) subscription.close();
  open('10.0.0.1');
  expect(hub.watchers).toBe(5);
});

test('an event of an instance with many tags is offered to fewer watches in one turn', () => {
  const tags = Array.from({ length: 2_000 }, (_, i) => `t${i}`);
  const offeredAtOnce = (metadata: Metadata) => {
    const hub = hubAt(0);
    const watches = Array.from({ length: 200 }, () => hub.subscribe({ services: ['web'], tags: ['x'] }, 0));
    for (const watch of watches) drain(watch);
    const offer = vi.spyOn(HubSubscription.prototype, 'offer');
    happenTo(hub, 'web', metadata);
    const { length } = offer.mock.calls;
    offer.mockRestore();
    return length;
  };
  expect(offeredAtOnce({})).toBeGreaterThan(100);
  expect(offeredAtOnce({ tags })).toBeLessThan(5);
});

test('a watcher whose filter is compared with long lists reads fewer events of the history at once', () => {
  const hub = hubAt(0);
  for (let i = 0; i < 50; i++) happenTo(hub, 'web', { zones: Array(4_000).fill('a') });
  const subscription = hub.subscribe({ metadata: { zones: 'b' } }, 0);
  expect(subscription.take()).toEqual({ kind: 'events', events: [] });
  expect(subscription.isBehind).toBe(true);
  expect(drain(subscription)).toEqual([]);
  expect(subscription.position).toBe(50);
});

test('a watch with a long filter takes several places', () => {
  const hub = hubAt(0, { watchers: 20 });
  const services = Array.from({ length: 256 }, (_, i) => `service-${i}`);
  const long = hub.subscribe({ services }, 0);
  expect(() => hub.subscribe({ services }, 0)).toThrow(expect.objectContaining({ code: 'rate_limit_exceeded' }));
  hub.subscribe({ services: services.slice(0, 10) }, 0);
  long.close();
  hub.subscribe({ services }, 0);
});

test('there is a limit to watchers, and each that leaves makes room', () => {
  const hub = hubAt(0, { watchers: 2 });
  const first = hub.subscribe({}, 0);
  hub.subscribe({}, 0);
  expect(() => hub.subscribe({}, 0)).toThrow(expect.objectContaining({ code: 'rate_limit_exceeded' }));
  first.close();
  first.close();
  expect(hub.watchers).toBe(1);
  hub.subscribe({}, 0);
});

test('a member that stops ends every watch with its reason', () => {
  const hub = hubAt(0);
  const watcher = hub.subscribe({}, 0);
  drain(watcher);
  let woken = false;
  watcher.onceChanged(() => {
    woken = true;
  });
  hub.close(new RegistryError('service_unavailable', 'This member is stopping.'));
  expect(woken).toBe(true);
  expect(() => watcher.take()).toThrow('stopping');
  expect(() => hub.subscribe({}, 0)).toThrow('stopping');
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
  for (const [client, filter] of Object.entries(filters)) hub.subscribe(filter, 0, { client });
  hub.subscribe({ tags: ['core'] }, 0, { client: 'tag' });
  hub.subscribe({}, 0, { client: 'gone' }).close();
  hub.subscribe({}, 0, { client: 'poll for any change', isLongPoll: true });
  hub.subscribe({ services: ['web'] }, 0, { client: 'poll for web', isLongPoll: true });
  const clients = (await hub.watchersOf('web')).map(({ client }) => client);
  expect(clients).toEqual(['all', 'web', 'w', 'tag', 'poll for web']);
});
