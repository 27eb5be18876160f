/** The rules of `src/sync/origin.ts`, for each origin, with the real runner and holder in virtual time. */

import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { SyncRunner } from '../../src/sync/sync-runner.ts';
import { filesBelow } from '../structure/imports.ts';
import { localRegistry, pass } from './local-registry.ts';
import { scriptedSystems } from './scripted-origins.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Each origin notices a change within this time. It is too short for a periodic read of everything. */
const soonMs = 1_000;

/** Each origin notices the begin or the end of an outage within this time. */
const outageMs = 10_000;

/** The release 0.2.0 gives these ids to an instance whose own id is 128 times `x`. */
const releasedIds: Readonly<Record<string, string>> = {
  consul: `a-${'x'.repeat(113)}-d8813c30be99`,
  kubernetes: `a-shop-${'x'.repeat(110)}-7fea5a70c0`,
  regions: `a-${'x'.repeat(113)}-24da1b81d0b1`,
};

test('each origin takes part', () => {
  const folders = new Set(filesBelow('src/sync').flatMap((file) => file.match(/^[^/]+(?=\/)/) ?? []));
  expect([...folders].sort()).toEqual(['holder', ...Object.keys(scriptedSystems)].sort());
});

describe.each(Object.entries(scriptedSystems))('the origin %s', (kind, makeSystem) => {
  function world(...ids: readonly string[]) {
    const system = makeSystem();
    for (const id of ids) system.put(id, true);
    const { local, ...registry } = localRegistry();
    const log = { info: vi.fn(), warn: vi.fn() };
    const start = async () => {
      const runner = new SyncRunner(local, system.origin(), { name: 'a' }, log);
      onTestFinished(() => runner.stop());
      const ended = vi.fn();
      runner.run().then(ended, ended);
      await pass(soonMs);
      return { ended, stop: () => runner.stop() };
    };
    const states = () => [...registry.copies].map(([id, { status }]) => `${id.match(/one|two/)} ${status}`).sort();
    return { ...registry, system, log, start, states };
  }

  test('copies an addition', async () => {
    const { system, log, start, states } = world('one');
    await start();
    expect(states()).toEqual(['one up']);
    system.put('two', true);
    await pass(soonMs);
    expect(states()).toEqual(['one up', 'two up']);
    expect(log.warn).not.toHaveBeenCalled();
  });

  test('copies a change, and sends no other instance', async () => {
    const { system, changes, start, states } = world('one', 'two');
    await start();
    changes.length = 0;
    system.put('two', false);
    await pass(soonMs);
    expect(states()).toEqual(['one up', 'two unhealthy']);
    expect(changes.flatMap(({ put = [] }) => put)).toHaveLength(1);
  });

  test('copies a deletion, including that of the last instance', async () => {
    const { system, start, states } = world('one', 'two');
    await start();
    system.remove('one');
    await pass(soonMs);
    expect(states()).toEqual(['two up']);
    system.remove('two');
    await pass(soonMs);
    expect(states()).toEqual([]);
  });

  test.each(['before', 'after'])('reports an instance that it skips %s its start, and logs it once', async (when) => {
    const { system, source, log, start, states } = world('one');
    if (when === 'before') system.setUncopyable(true);
    await start();
    if (when === 'after') system.setUncopyable(true);
    await pass(soonMs);
    expect(source.omitted).toEqual({ count: 1, example: expect.stringMatching(/reserved|ExternalName|invalid/) });
    system.put('two', true);
    await pass(120_000);
    expect([states(), source.omitted?.count, log.warn.mock.calls.length]).toEqual([['one up', 'two up'], 1, 1]);
    system.setUncopyable(false);
    await pass(soonMs);
    expect(source.omitted).toBeUndefined();
  });

  test.each(['down', 'refusing'] as const)(
    'sends nothing while it is %s, logs that once, and catches up',
    async (how) => {
      const { system, changes, log, start, states } = world('one');
      const { ended } = await start();
      system.setCondition(how);
      system.remove('one');
      system.put('two', true);
      await pass(outageMs);
      changes.length = 0;
      log.info.mockClear();
      await pass(120_000);
      expect([changes, states(), log.warn.mock.calls.length]).toEqual([[], ['one up'], 1]);
      system.setCondition('well');
      await pass(outageMs);
      expect([states(), log.info.mock.calls.length, ended.mock.calls]).toEqual([['two up'], 1, []]);
    },
  );

  test.each(['incomplete', 'down'] as const)('removes nothing if it is %s at a restart', async (how) => {
    const { system, changes, start, states } = world('one', 'two');
    await (await start()).stop();
    changes.length = 0;
    system.setCondition(how);
    system.remove('two');
    await start();
    await pass(120_000);
    expect([changes, states()]).toEqual([[], ['one up', 'two up']]);
    system.setCondition('well');
    await pass(outageMs);
    expect(states()).toEqual(['one up']);
  });

  test('ends if its token is refused at the start', async () => {
    const { system, changes, start } = world('one');
    system.setCondition('refusing');
    const { ended } = await start();
    expect(ended.mock.calls).toMatchObject([[{ name: 'OriginError', failure: 'unauthorized', canPass: false }]]);
    expect(changes).toEqual([]);
  });

  test('shortens a long id as the released sync does', async () => {
    const { copies, start } = world('x'.repeat(128));
    await start();
    expect([...copies.keys()]).toEqual([releasedIds[kind]]);
  });

  test('leaves no timer when it stops', async () => {
    const { start } = world('one');
    await (await start()).stop();
    await pass(0);
    expect(vi.getTimerCount()).toBe(0);
  });
});
