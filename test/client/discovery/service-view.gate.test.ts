import { beforeAll, describe, expect, test } from 'vitest';
import { type Facilities, sleep, systemFacilities } from '../../../src/client/calls/facilities.ts';
import { type FollowOptions, RegistryError, type ServiceView } from '../../../src/client/index.ts';
import type { WatchQuery } from '../../../src/shared/model/service.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { idleMs, useIdleClock } from '../idle-clock.ts';
import { clientOf, failureOf, member, protocols, speak, type TestMember } from '../members.ts';
import {
  compacted,
  current,
  gone,
  left,
  lost,
  progress,
  record,
  registered,
  ScriptedWatch,
  synced,
  turned,
} from '../scripted-watch.ts';

const [one, two] = [record('web', 'one', 1), record('web', 'two', 2)];
const noLeader = new RegistryError('service_unavailable', 'There is no leader.');

const until = (what: string, holds: () => boolean) => waitFor(() => (holds() ? true : undefined), { what, everyMs: 5 });
const ids = (view: ServiceView, name = 'web') => view.get(name).map(({ id }) => id);
/** A new watch gets the state, one that resumes hears how far it has come. */
const stateOf =
  (revision: number, ...records: readonly InstanceRecord[]) =>
  ({ from }: WatchQuery) =>
    from === undefined ? [...current(...records), synced(revision)] : [progress(revision)];

interface Followed {
  readonly registry: ScriptedWatch;
  readonly there: TestMember;
  readonly view: ServiceView;
}

async function follow(
  greeting: ScriptedWatch['greeting'],
  filter: InstanceFilter = {},
  options: FollowOptions = {},
): Promise<Followed> {
  const registry = new ScriptedWatch();
  registry.greeting = greeting;
  const there = await member(registry);
  const view = clientOf([there], { timeoutMs: 1_000 }).follow(filter, options);
  await view.ready({ timeoutMs: 8_000 });
  return { registry, there, view };
}

useIdleClock();

describe.each(protocols)('over %s', (protocol) => {
  beforeAll(() => speak(protocol));

  describe('a view', () => {
    test('returns records that a reader cannot change', async () => {
      const { view } = await follow(stateOf(1, { ...one, metadata: { tags: ['core'] } }));
      const shared = view.pick('web');
      for (const part of [shared, shared?.interfaces, shared?.metadata.tags]) {
        expect(() => Object.assign(Object(part), { 0: 'changed' })).toThrow(TypeError);
      }
    });

    test('holds the state and follows what happens to it', async () => {
      const { registry, view } = await follow(stateOf(2, one, two));
      expect([ids(view), view.size, view.names, view.state, view.revision, view.ageMs]).toEqual([
        ['one', 'two'],
        2,
        ['web'],
        'live',
        2,
        0,
      ]);
      registry.say(registered(record('api', 'three', 3)), turned(record('web', 'one', 4, 'unhealthy')), gone(two, 5));
      await until('revision 5', () => view.revision === 5);
      expect(view.all().map(({ name, id, status }) => [name, id, status])).toEqual([
        ['api', 'three', 'up'],
        ['web', 'one', 'unhealthy'],
      ]);
      expect(view.get('api')[0]).toEqual(record('api', 'three', 3));
      expect(ids(view, 'nobody')).toEqual([]);
    });

    test('answers thousands of reads without a request', async () => {
      const { there, registry, view } = await follow(stateOf(2, one, two));
      const before = there.calls().length;
      for (let count = 0; count < 10_000; count++) {
        expect(view.pick('web')).not.toBeNull();
        // At once, and a millisecond apart.
        if (count > 8_000) await new Promise((resolve) => setTimeout(resolve, 1));
      }
      expect([there.calls().length, registry.watches.length]).toEqual([before, 1]);
    });

    test('leaves a list that it handed out as it was', async () => {
      const { registry, view } = await follow(stateOf(1, one));
      const list = view.get('web');
      expect(view.get('web')).toBe(list);
      registry.say(registered(two));
      await until('the second', () => view.size === 2);
      expect(list).toEqual([one]);
      expect(() => (list as unknown[]).push(two)).toThrow(TypeError);
    });

    test('picks those that are up in turn, then unknown ones, then unhealthy ones', async () => {
      const three = record('web', 'three', 3, 'unhealthy');
      const { registry, view } = await follow(stateOf(3, one, two, three));
      const picked = Array.from({ length: 10 }, () => view.pick('web')?.id);
      expect([picked.filter((id) => id === 'one').length, picked.filter((id) => id === 'two').length]).toEqual([5, 5]);
      registry.say(gone(two, 4), turned(record('web', 'one', 5, 'unknown')));
      await until('revision 5', () => view.revision === 5);
      expect(view.pick('web')).toMatchObject({ id: 'one', status: 'unknown' });
      registry.say(turned(record('web', 'one', 6, 'unhealthy')));
      await until('revision 6', () => view.revision === 6);
      expect(view.pick('web')).toMatchObject({ status: 'unhealthy' });
      expect(view.pick('nobody')).toBeNull();
    });

    test('lets go of what does not meet its filter any more, and takes back what does', async () => {
      const { registry, view } = await follow(stateOf(1, record('web', 'one', 1, 'up', ['core'])), {
        tags: ['core'],
      });
      registry.say(left(record('web', 'one', 2, 'up', [])));
      await until('it to be gone', () => view.size === 0);
      registry.say(turned(record('web', 'one', 3, 'up', ['core'])));
      await until('it to be back', () => view.size === 1);
      expect(registry.watches).toMatchObject([{ tags: ['core'], initial: true }]);
    });

    test('with the filter status=up keeps instances that are unknown after a restart of the registry', async () => {
      const three = record('web', 'three', 3, 'unhealthy');
      const { registry, view } = await follow(stateOf(3, one, two, three), { status: 'up' });
      expect(ids(view)).toEqual(['one', 'two']);
      const unknown = (each: InstanceRecord, revision: number) => turned({ ...each, revision, status: 'unknown' });
      registry.say(unknown(one, 4), unknown(two, 5), unknown(three, 6));
      await until('the restart', () => view.revision === 6);
      expect(view.get('web').map(({ id, status }) => [id, status])).toEqual([
        ['one', 'unknown'],
        ['two', 'unknown'],
      ]);
      registry.say(turned({ ...one, revision: 7 }), gone(two, 8));
      await until('the end of one instance', () => view.revision === 8);
      expect(view.get('web').map(({ id, status }) => [id, status])).toEqual([['one', 'up']]);
      registry.say(unknown(one, 9), compacted(10), ...current(record('web', 'one', 9, 'unknown'), three), synced(10));
      await until('a whole state', () => view.revision === 10);
      expect(ids(view)).toEqual(['one']);
      registry.say(turned(record('web', 'one', 11, 'unhealthy')));
      await until('the last change', () => view.revision === 11);
      expect(view.size).toBe(0);
    });

    test('with the filter status=up has the presumed instances, even if it begins after the restart', async () => {
      const presumed = { ...record('web', 'two', 2, 'unknown'), presumed: 'up' } as const;
      const { view } = await follow(stateOf(3, one, presumed, record('web', 'three', 3, 'unknown')), { status: 'up' });
      expect(ids(view)).toEqual(['one', 'two']);
    });

    test('has no answer before the whole state is there', async () => {
      const registry = new ScriptedWatch();
      const there = await member(registry);
      const view = clientOf([there]).follow();
      await registry.isWatched();
      registry.say(...current(one));
      expect(() => view.get('web')).toThrow(expect.objectContaining({ code: 'service_unavailable' }));
      expect([view.state, view.ageMs, view.revision]).toEqual(['starting', null, null]);
      expect(await failureOf(view.ready({ timeoutMs: 50 }))).toMatchObject({ code: 'service_unavailable' });
      const reason = new Error('never mind');
      expect(await failureOf(view.ready({ signal: AbortSignal.abort(reason) }))).toBe(reason);
      const ready = view.ready();
      registry.say(synced(1));
      expect(ids(await ready)).toEqual(['one']);
    });
  });

  describe('a view whose registry is lost', () => {
    test('gives the last known answer and its age, and is level again when a member is back', async () => {
      const { registry, view } = await follow(stateOf(2, one, two));
      registry.failure = noLeader;
      registry.breakWith(noLeader);
      await until('it to notice', () => view.state === 'stale');
      await until('its age to grow', () => (view.ageMs ?? 0) > 20);
      expect(ids(view)).toEqual(['one', 'two']);
      registry.failure = null;
      registry.greeting = ({ from }) => [progress(from ?? 0), gone(two, 3)];
      await until('it to be level', () => view.state === 'live' && view.revision === 3);
      expect([ids(view), view.ageMs]).toEqual([['one'], 0]);
      // It resumed where it was, and asked for nothing that it knew.
      expect(registry.watches.slice(1).map(({ from }) => from)).toEqual([2]);
    });

    test.each(['not_found', 'unauthorized', 'internal_error', 'rate_limit_exceeded'] as const)(
      'goes on after %s, and ends only if its query is invalid',
      async (code) => {
        const { registry, view } = await follow(stateOf(1, one));
        registry.breakWith(new RegistryError(code, 'No.'));
        await registry.isWatched(2);
        await until('it to be live', () => view.state === 'live');
        registry.breakWith(new RegistryError('invalid_parameter', 'No.'));
        await until('its end', () => view.state === 'failed');
      },
    );

    test.each(['not_found', 'unauthorized'] as const)('reports %s at its beginning, and tries again', async (code) => {
      const registry = new ScriptedWatch();
      registry.greeting = stateOf(1, one);
      registry.failure = new RegistryError(code, 'No.');
      const client = clientOf([await member(registry)]);
      expect(await failureOf(client.waitFor(['web']))).toMatchObject({ code });
      const view = client.follow();
      expect(await failureOf(view.ready())).toMatchObject({ code });
      registry.failure = null;
      expect(ids(await view.ready())).toEqual(['one']);
    });

    test('keeps its filter if the program changes the object', async () => {
      const services = ['web'];
      const { registry } = await follow(stateOf(1, one), { services });
      services[0] = 'other';
      registry.breakWith(noLeader);
      await registry.isWatched(2);
      expect(registry.watches.at(-1)?.services).toEqual(['web']);
    });

    test('has a watch that delivers no event after its signal is aborted', async () => {
      const registry = new ScriptedWatch();
      registry.greeting = stateOf(2, one, two);
      const end = new AbortController();
      const events = clientOf([await member(registry)]).watch({ initial: true }, { signal: end.signal });
      await events.next();
      end.abort();
      expect((await events.next()).done).toBe(true);
    });

    test('is stale after 20 s without an event, and its age counts from the last one', async () => {
      const registry = new ScriptedWatch();
      registry.greeting = stateOf(1, one);
      let laterMs = 0;
      let silence = () => {};
      const facilities: Facilities = {
        ...systemFacilities,
        monotonicMs: () => idleMs() + laterMs,
        after(delayMs, callback) {
          if (delayMs === 20_000) silence = callback;
          return systemFacilities.after(delayMs, callback);
        },
      };
      const view = await clientOf([await member(registry)], { environment: facilities })
        .follow()
        .ready();
      registry.failure = noLeader;
      laterMs = 20_000;
      silence();
      await until('it to notice', () => view.state === 'stale');
      expect(view.ageMs).toBeGreaterThanOrEqual(20_000);
    });

    test('is stale after a pause of the process, until the next event', async () => {
      const registry = new ScriptedWatch();
      registry.greeting = stateOf(1, one);
      let laterMs = 0;
      const facilities = { ...systemFacilities, monotonicMs: () => idleMs() + laterMs };
      const view = await clientOf([await member(registry)], { environment: facilities })
        .follow({}, { keepMs: 60_000 })
        .ready();
      laterMs = 30_000;
      expect([view.state, ids(view)]).toEqual(['stale', ['one']]);
      expect(view.ageMs).toBeGreaterThanOrEqual(30_000);
      const next = view.next();
      registry.say(progress(1));
      await next;
      await until('it to be live', () => view.state === 'live');
      expect(view.ageMs).toBe(0);
      laterMs = 100_000;
      expect(() => view.get('web')).toThrow(expect.objectContaining({ code: 'service_unavailable' }));
    });

    test('gives up the last known answer when that is too old, and has it again when a member is back', async () => {
      const { registry, view } = await follow(stateOf(2, one, two), {}, { keepMs: 30 });
      registry.failure = noLeader;
      registry.breakWith(noLeader);
      await until('it to be too old', () => (view.ageMs ?? 0) > 30);
      for (const read of [() => view.get('web'), () => view.pick('web'), () => view.all(), () => view.size]) {
        expect(read).toThrow(
          expect.objectContaining({ code: 'service_unavailable', message: expect.stringContaining('keepMs is 30') }),
        );
      }
      registry.failure = null;
      await until('it to be level', () => view.state === 'live');
      expect(ids(view)).toEqual(['one', 'two']);
    });

    test('keeps its instances for 24 hours by default', async () => {
      const { view } = await follow(stateOf(1, one), {}, {});
      const client = clientOf([await member(new ScriptedWatch())]);
      for (const keepMs of [-1, Number.NaN]) {
        expect(() => client.follow({}, { keepMs })).toThrow(expect.objectContaining({ field: 'keepMs' }));
      }
      expect(view.keepMs).toBe(86_400_000);
    });

    test('replaces a full answer after `compacted` only when the whole new one is there', async () => {
      const { registry, view } = await follow(stateOf(2, one, two));
      const earlierWatches = registry.watches.length;
      registry.greeting = () => [];
      registry.say(compacted(9), ...current(record('web', 'nine', 9)));
      registry.breakWith(noLeader);
      await registry.isWatched(earlierWatches + 1);
      // No member can send the rest of a state, so the view asks for the whole state again.
      expect(registry.watches.at(-1)).toMatchObject({ initial: true });
      expect(registry.watches.at(-1)?.from).toBeUndefined();
      expect(ids(view)).toEqual(['one', 'two']);
      // `nine` is gone meanwhile. On a busy machine, the silent watch times out, so a later watch gets this state too.
      registry.greeting = stateOf(11, record('web', 'ten', 10));
      registry.say(...registry.greeting({}));
      await until('the new state', () => view.revision === 11);
      expect(ids(view)).toEqual(['ten']);
    });

    test('mixes no part of a state that was cut off with the whole one that comes later', async () => {
      const registry = new ScriptedWatch();
      const view = clientOf([await member(registry)], { timeoutMs: 300 }).follow();
      await registry.isWatched();
      registry.say(...current(one));
      registry.failure = noLeader;
      registry.breakWith(noLeader);
      // Longer than its timeout: a watch that has begun keeps looking for a member.
      await sleep(systemFacilities, 900);
      registry.greeting = stateOf(3, two);
      registry.failure = null;
      expect(ids(await view.ready({ timeoutMs: 8_000 }))).toEqual(['two']);
    });

    test('keeps the instances of a service although the source that it ignores returns first', async () => {
      const { registry, view } = await follow(stateOf(7, one), {}, { exceptSource: 'pods' });
      registry.say(lost(900), ...current({ ...record('web', 'pods-a', 899), source: 'pods' }), synced(900));
      registry.say(registered({ ...record('web', 'pods-b', 901), source: 'pods' }));
      await until('the second pod', () => view.revision === 901);
      expect(ids(view)).toEqual(['one']);
    });

    test('keeps the instances of each service until it registers again in the new cluster', async () => {
      const [apiBefore, apiAfter] = [record('api', 'old', 3), record('api', 'new', 899)];
      const { registry, view } = await follow(stateOf(7, one, two, apiBefore));
      registry.say(lost(900), ...current(apiAfter), synced(900));
      await until('the new state', () => view.revision === 900);
      expect([ids(view), ids(view, 'api'), view.state]).toEqual([['one', 'two'], ['new'], 'stale']);
      registry.say(compacted(901), synced(901));
      await until('a later state of the new cluster', () => view.revision === 901);
      expect([ids(view), ids(view, 'api'), view.state]).toEqual([['one', 'two'], [], 'stale']);
      registry.breakWith(noLeader);
      await registry.isWatched(2);
      expect(registry.watches[1]).toMatchObject({ from: 901 });
      registry.say(registered(record('web', 'two', 902)));
      await until('the registration', () => view.state === 'live');
      expect([ids(view), view.revision, view.ageMs]).toEqual([['two'], 902, 0]);
    });

    test('keeps its instances even if the state of the new cluster was interrupted', async () => {
      const { registry, view } = await follow(stateOf(7, one));
      registry.greeting = () => [];
      registry.say(lost(900));
      registry.breakWith(noLeader);
      await registry.isWatched(2);
      registry.say(synced(901));
      await until('the new state', () => view.revision === 901);
      expect(ids(view)).toEqual(['one']);
    });

    test('removes a service at once if the same cluster no longer lists it', async () => {
      const { registry, view } = await follow(stateOf(7, one, two));
      registry.say(compacted(900), synced(900));
      await until('the new state', () => view.revision === 900);
      expect([view.all(), view.state]).toEqual([[], 'live']);
    });

    test.each([
      ['up', ['one'], 'up'],
      ['serving', ['one'], 'up'],
      ['unhealthy', [], 'unhealthy'],
    ] as const)('with the filter status=%s keeps %j in a new cluster', async (status, kept, own) => {
      const { registry, view } = await follow(stateOf(7, record('web', 'one', 1, own)), { status });
      const ended = record('web', 'ended', 1, 'unknown');
      registry.say(lost(900), ...current(ended), synced(900), gone(ended, 901));
      await until('the new state', () => view.revision === 901);
      expect(ids(view)).toEqual(kept);
    });

    test('does not show a service that has ended since the backup of a restored cluster', async () => {
      const { registry, view } = await follow(stateOf(7, one));
      registry.say(lost(900), ...current(record('ended', 'one', 1, 'unknown')), synced(900));
      await until('the new state', () => view.revision === 900);
      expect(view.names).toEqual(['web']);
    });

    test('removes services that do not register again in the new cluster within keepMs', async () => {
      const { registry, view } = await follow(stateOf(7, one, two), {}, { keepMs: 300 });
      const changes = view.changes();
      for (const _ of [one, two]) await changes.next();
      registry.say(lost(900), synced(900));
      await until('the new state', () => view.revision === 900);
      expect(ids(view)).toEqual(['one', 'two']);
      await until('the end of this time', () => (view.ageMs ?? 0) >= 300);
      expect(view.all()).toEqual([]);
      expect(view.state).toBe('live');
      expect((await changes.next()).value).toMatchObject({ type: 'removed', record: { id: 'one' } });
      await changes.return();
    });

    test('names the local leader while it shows another region', async () => {
      const leader = { ...one, candidate: true, leader: true, leader_token: 1, draining: true };
      const copy = { ...two, source: 'us', datacenter: 'us', distance: 100 };
      const { registry, view } = await follow(stateOf(2, leader, copy), { datacenter: 'nearest' });
      expect(registry.watches[0]).toMatchObject({ datacenter: '*' });
      expect([ids(view), view.leader('web')?.id]).toEqual([['two'], 'one']);
    });

    test('goes on at another member', async () => {
      const registry = new ScriptedWatch();
      registry.greeting = stateOf(1, one);
      const [dying, there] = [await member(registry), await member(registry)];
      const view = await clientOf([dying, there]).follow().ready();
      await dying.die();
      await registry.isWatched(2);
      await until('it to be level', () => view.state === 'live');
      expect(registry.watches[1]).toMatchObject({ from: 1 });
    });
  });

  describe('a view ends', () => {
    test('with its block, its signal, or its client, and leaves no watch behind', async () => {
      const registry = new ScriptedWatch();
      registry.greeting = stateOf(1, one);
      const client = clientOf([await member(registry)]);
      {
        using view = client.follow();
        await view.ready();
      }
      const leaving = new AbortController();
      const [bySignal, byClient] = [client.follow({}, { signal: leaving.signal }), client.follow()];
      await Promise.all([bySignal.ready(), byClient.ready()]);
      leaving.abort();
      expect([bySignal.state, byClient.state]).toEqual(['closed', 'live']);
      client.close();
      expect(byClient.state).toBe('closed');
      expect(() => byClient.get('web')).toThrow(/closed/);
      expect(await failureOf(client.follow().ready())).toMatchObject({ code: 'client_closed' });
      await until('all watches to end', () => registry.open === 0);
    });

    test('when the registry refuses its filter, with the reason', async () => {
      const view = clientOf([await member(new ScriptedWatch())]).follow({ services: ['NOT A NAME'] });
      const failure = await failureOf(view.ready());
      expect(['validation_error', 'invalid_parameter']).toContain((failure as RegistryError).code);
      expect(view.state).toBe('failed');
      expect(() => view.get('web')).toThrow(failure as Error);
      expect(await failureOf(view.changes().next())).toBe(failure);
    });

    test.runIf(protocol === 'REST')('when its filter is too long for a URL', async () => {
      const services = Array.from({ length: 300 }, (_, i) => `${'long-name-'.repeat(5)}${i}`);
      const view = clientOf([await member(new ScriptedWatch())]).follow({ services });
      expect(await failureOf(view.ready())).toMatchObject({ code: 'payload_too_large' });
      expect(view.state).toBe('failed');
    });
  });

  describe('the changes of a view', () => {
    test('begin with the current instances, and include the previous record', async () => {
      const { registry, view } = await follow(stateOf(1, one));
      const changes = view[Symbol.asyncIterator]();
      expect((await changes.next()).value).toEqual({ type: 'added', record: one, before: null });
      const ill = record('web', 'one', 3, 'unhealthy');
      registry.say(registered(two));
      expect((await changes.next()).value).toEqual({ type: 'added', record: two, before: null });
      registry.say(turned(ill));
      expect((await changes.next()).value).toEqual({ type: 'changed', record: ill, before: one });
      registry.say(gone(two, 4));
      expect((await changes.next()).value).toEqual({ type: 'removed', record: two, before: two });
      const last = changes.next();
      view.close();
      expect(await last).toEqual({ done: true, value: undefined });
    });

    test('of one instance become one for a reader that was busy, and none where it came and went', async () => {
      const { registry, view } = await follow(stateOf(1, one));
      const changes = view.changes();
      await changes.next();
      registry.say(
        turned(record('web', 'one', 2, 'unhealthy')),
        turned(record('web', 'one', 3)),
        registered(record('web', 'x', 4)),
      );
      registry.say(gone(record('web', 'x'), 5));
      await until('revision 5', () => view.revision === 5);
      expect((await changes.next()).value).toMatchObject({ type: 'changed', record: { revision: 3 }, before: one });
      registry.say(registered(record('web', 'last', 6)));
      expect((await changes.next()).value).toMatchObject({ type: 'added', record: { id: 'last' } });
      await changes.return();
    });

    test('contain the difference when the whole state was replaced', async () => {
      const { registry, view } = await follow(stateOf(2, one, two));
      const changes = view.changes();
      for (const _ of [one, two]) await changes.next();
      registry.say(compacted(9), ...current(two, record('web', 'nine', 9)), synced(9));
      const told = [(await changes.next()).value, (await changes.next()).value];
      expect(told.map((change) => change && [change.type, change.record.id])).toEqual([
        ['removed', 'one'],
        ['added', 'nine'],
      ]);
      await changes.return();
    });

    test('end by a signal', async () => {
      const { view } = await follow(stateOf(1, one));
      const leaving = new AbortController();
      const changes = view.changes(leaving.signal);
      await changes.next();
      const last = changes.next();
      leaving.abort();
      expect(await last).toMatchObject({ done: true });
      expect(view.state).toBe('live');
    });
  });
});

test('a view of no services stays live', async () => {
  let nowMs = 0;
  const timers: (() => void)[] = [];
  const facilities: Facilities = {
    ...systemFacilities,
    monotonicMs: () => nowMs,
    after(delayMs, callback) {
      timers.push(() => {
        nowMs += delayMs;
        callback();
      });
      return () => {};
    },
  };
  const view = await clientOf([await member()], { environment: facilities })
    .follow({ services: [] }, { keepMs: 300_000 })
    .ready();
  while (nowMs <= view.keepMs) {
    await new Promise(setImmediate);
    timers.shift()?.();
  }
  expect([view.state, view.all()]).toEqual(['live', []]);
});
