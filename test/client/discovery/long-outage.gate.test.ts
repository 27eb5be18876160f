/** `clients/python/tests/test_long_outage.py` has the same cases for the Python client. */

import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { type FollowOptions, RegistryError } from '../../../src/client/index.ts';
import type { WatchEvent } from '../../../src/shared/model/results.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { idleMs, useIdleClock } from '../idle-clock.ts';
import { clientOf, member, protocols, speak } from '../members.ts';
import {
  compacted,
  current,
  gone,
  lost,
  progress,
  record,
  registered,
  ScriptedWatch,
  synced,
  turned,
} from '../scripted-watch.ts';

const [minuteMs, hourMs] = [60_000, 3_600_000];
const web = record('web', 'one');
const noLeader = new RegistryError('service_unavailable', 'There is no leader.');

const until = (holds: () => boolean) => vi.waitUntil(holds, { timeout: patienceMs, interval: 5 });
const copyOf = (name: string, datacenter: string): InstanceRecord => ({
  ...record(name, `${datacenter}-1`),
  datacenter,
  distance: 100,
});
const withAges = (type: 'synced' | 'progress', revision: number, ages: Record<string, number>): WatchEvent => ({
  type,
  revision,
  copy_ages: Object.entries(ages).map(([datacenter, age]) => ({ datacenter, age })),
});

/** Opens a view whose clock runs ahead by `clock.skippedMs`. */
async function follow(state: readonly WatchEvent[], filter: InstanceFilter = {}, options: FollowOptions = {}) {
  const registry = new ScriptedWatch();
  registry.greeting = () => state;
  const clock = { skippedMs: 0 };
  const facilities = { ...systemFacilities, monotonicMs: () => idleMs() + clock.skippedMs };
  const view = await clientOf([await member(registry)], { environment: facilities })
    .follow(filter, options)
    .ready();
  return {
    registry,
    clock,
    view,
    ids: (name = 'web') => view.get(name).map(({ id }) => id),
    minutesOf(name: string) {
      const ageMs = view.ageMsOf(name);
      return ageMs === null ? null : Math.round(ageMs / minuteMs);
    },
    async fail(error = noLeader) {
      registry.failure = error;
      registry.breakWith(error);
      await until(() => view.state === 'stale');
    },
    async recover(revision: number, ...events: readonly WatchEvent[]) {
      registry.greeting = () => events;
      registry.failure = null;
      await until(() => view.revision === revision);
    },
  };
}

useIdleClock();

describe.each(protocols)('a view over %s', (protocol) => {
  beforeAll(() => speak(protocol));

  test('serves for 24 hours of an outage, reports its age, and then fails until a member returns', async () => {
    const { clock, view, ids, minutesOf, fail, recover } = await follow([...current(web), synced(1)]);
    await fail();
    for (const minutes of [6, 60, 24 * 60 - 1]) {
      clock.skippedMs = minutes * minuteMs;
      expect([ids(), minutesOf('web')]).toEqual([['one'], minutes]);
    }
    clock.skippedMs = 24 * hourMs + 1;
    expect(ids).toThrow(expect.objectContaining({ code: 'service_unavailable' }));
    await recover(2, progress(2));
    expect([ids(), view.ageMsOf('web')]).toEqual([['one'], 0]);
  });

  describe('after its own cut', () => {
    const [expired, failed, stopped] = [record('web', 'expired'), record('web', 'failed'), record('web', 'stopped')];
    const check = { id: 'a', type: 'ttl', target: '', interval: 0, timeout: 0, since: web.registered_at } as const;
    const silent = { ...record('web', 'silent', 2, 'unhealthy'), candidate: true };
    const failure: InstanceRecord = {
      ...record('web', 'failed', 3, 'unhealthy'),
      checks: [{ ...check, status: 'critical', output: 'disk full' }],
    };
    const before = [
      ...current(expired, failed, { ...silent, status: 'up', leader: true }, { ...stopped, permanent: true }),
      synced(1),
    ];
    const stop: WatchEvent = { type: 'deregistered', revision: 5, record: { ...stopped, status: 'down', revision: 5 } };
    const changes = [turned(silent), turned(failure), gone(expired, 4), stop];

    test.each([
      ['the missed changes', changes],
      ['a whole state', [compacted(5), ...current(silent, failure), synced(5)]],
    ])('waits only for the silent instances in %s', async (_, events) => {
      const { registry, clock, view, ids, minutesOf, fail, recover } = await follow(before, { status: 'up' });
      await fail();
      clock.skippedMs = 2 * minuteMs;
      await recover(5, ...events);
      expect([ids(), view.leader('web'), view.state, minutesOf('web')]).toEqual([
        ['expired', 'silent'],
        null,
        'stale',
        2,
      ]);
      for (const revision of [6, 7, 8]) {
        expect(ids()).toEqual(['expired', 'silent']);
        clock.skippedMs += 10_000;
        registry.say(registered({ ...expired, revision }));
        await until(() => view.revision === revision);
      }
      expect([ids(), view.state]).toEqual([['expired'], 'live']);
    });

    test('with the filter status=serving waits for a silent instance, unless it drains', async () => {
      const { clock, ids, fail, recover } = await follow(before, { status: 'serving' });
      await fail();
      clock.skippedMs = 2 * minuteMs;
      await recover(5, turned({ ...silent, draining: true }), ...changes.slice(1));
      expect(ids()).toEqual(['expired']);
    });

    test.each([
      ['the interruption was short', 0, {}],
      ['keepMs is over', 2 * minuteMs, { keepMs: minuteMs }],
    ])('waits for nobody if %s', async (_, cutMs, options) => {
      const { clock, ids, fail, recover } = await follow(before, { status: 'up' }, options);
      await fail();
      clock.skippedMs = cutMs;
      await recover(5, ...changes);
      expect(ids()).toEqual([]);
    });
  });

  test('gives services 5 minutes to register again if a long outage ends with a loss of data', async () => {
    const { registry, clock, view, ids, minutesOf, fail, recover } = await follow([
      ...current(web, record('api', 'old')),
      synced(1),
    ]);
    await fail();
    clock.skippedMs = hourMs;
    await recover(900, lost(900), synced(900));
    clock.skippedMs += 4 * minuteMs;
    registry.say(registered(record('api', 'new', 901)));
    await until(() => view.revision === 901);
    expect([ids(), minutesOf('web'), ids('api'), minutesOf('api')]).toEqual([['one'], 64, ['new'], 0]);
    clock.skippedMs += minuteMs;
    expect(ids()).toEqual([]);
  });

  test.each([
    ['the default limit', {}, 25 * hourMs],
    ['a given keepMs', { keepMs: 10 * minuteMs }, 11 * minuteMs],
  ])('does not return instances that are older than %s after a loss of data', async (_, options, outageMs) => {
    const { clock, ids, fail, recover } = await follow([...current(web), synced(1)], {}, options);
    await fail();
    clock.skippedMs = outageMs;
    await recover(900, lost(900), synced(900));
    expect(ids()).toEqual([]);
  });

  test('keeps the instances of a lost cluster for a given keepMs that is longer than 5 minutes', async () => {
    const { clock, ids, fail, recover } = await follow([...current(web), synced(1)], {}, { keepMs: hourMs });
    await fail();
    await recover(900, lost(900), synced(900));
    clock.skippedMs = 59 * minuteMs;
    expect(ids()).toEqual(['one']);
  });

  test('serves for only 5 minutes while the registry refuses its token', async () => {
    const { clock, ids, fail, recover } = await follow([...current(web), synced(1)]);
    await fail(new RegistryError('unauthorized', 'The token was deleted.'));
    clock.skippedMs = 4 * minuteMs;
    expect(ids()).toEqual(['one']);
    clock.skippedMs = 6 * minuteMs;
    expect(ids).toThrow(expect.objectContaining({ code: 'unauthorized' }));
    await recover(2, progress(2));
    expect(ids()).toEqual(['one']);
  });

  test('logs a lasting refusal once, and no refusal that ends at once', async () => {
    const logged = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => logged.mockRestore());
    const { clock, view, fail, recover } = await follow([...current(web), synced(1)]);
    const refusal = new RegistryError('forbidden', `The token for ${protocol} was narrowed.`);
    await fail(refusal);
    await recover(2, progress(2));
    expect(logged).not.toHaveBeenCalled();
    await fail(refusal);
    for (const minutes of [1, 2]) {
      const earlier = view.lastError;
      clock.skippedMs = minutes * minuteMs;
      await until(() => view.lastError !== earlier);
    }
    expect(logged.mock.calls).toEqual([[expect.stringContaining('was narrowed'), 'ManifestLookupWarning']]);
  });

  test('never accepts the state of a member without a leader', async () => {
    const { registry, view, ids, fail } = await follow([...current(web), synced(7)]);
    const watch = vi.spyOn(registry, 'watch');
    await fail();
    await until(() => watch.mock.calls.length >= 2);
    expect(watch.mock.calls.map(([, options]) => options?.consistency)).not.toContain('stale');
    expect([ids(), view.revision]).toEqual([['one'], 7]);
  });

  test('adds the age of a copy to its own age', async () => {
    const records = [web, copyOf('web', 'us'), copyOf('api', 'us'), copyOf('search', 'asia')];
    const { clock, minutesOf, fail, recover } = await follow(
      [...current(...records), withAges('synced', 1, { us: 120, asia: 600 })],
      { datacenter: 'nearest' },
    );
    const minutes = () => ['web', 'api', 'search'].map(minutesOf);
    expect(minutes()).toEqual([0, 2, 10]);
    await fail();
    clock.skippedMs = hourMs;
    expect(minutes()).toEqual([60, 62, 70]);
    await recover(2, withAges('progress', 2, { us: 0, asia: 4_200 }));
    expect(minutes()).toEqual([0, 0, 70]);
  });

  test('reports the age of a named region for a service without instances', async () => {
    const { minutesOf } = await follow([withAges('synced', 1, { us: 120 })], { datacenter: 'us' });
    expect(minutesOf('web')).toBe(2);
  });

  test('reports no age for a copy if the member reports none', async () => {
    const { minutesOf } = await follow([...current(web, copyOf('api', 'us')), synced(1)], { datacenter: '*' });
    expect([minutesOf('web'), minutesOf('api')]).toEqual([0, null]);
  });
});
