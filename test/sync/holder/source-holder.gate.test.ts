import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { maxChangeBytes } from '../../../src/shared/model/sources/source-service.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import {
  defaultSourceTimes,
  type SourceChange,
  type SourceInstance,
  type SourceRecord,
} from '../../../src/shared/replicated/sources/sources.ts';
import { type HolderCalls, SourceHolder, type SourceHolderEvent } from '../../../src/sync/holder/source-holder.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms);

const instance = (id: number, more: Partial<SourceInstance> = {}): SourceInstance => {
  return { name: 'web', id: `a-${id}`, version: '1.0.0', interfaces: { TCP: '10.0.0.1:80' }, ...more };
};
const many = (count: number, first = 0) => Array.from({ length: count }, (_, at) => instance(first + at));

/** Returns a holder whose registry is a map, and whose time is that of the fake timers. */
function start(present: readonly SourceInstance[] = []) {
  const registry = {
    instances: new Map(present.map((each) => [each.id, each])),
    changes: [] as SourceChange[],
    opens: 0,
    rival: undefined as string | undefined,
    pageMs: 0,
    refusing: new Set<string>(),
    /** The next requests fail with these errors. */
    errors: [] as RegistryError[],
  };
  const failIfTold = () => {
    if (registry.errors.length > 0) throw registry.errors.shift();
  };
  const calls: HolderCalls = {
    facilities: {
      monotonicMs: () => Date.now(),
      random: Math.random,
      after(delayMs, callback) {
        const timer = setTimeout(callback, delayMs);
        return () => clearTimeout(timer);
      },
    },
    sources: {
      async open() {
        failIfTold();
        registry.opens++;
        const source = { ...defaultSourceTimes, holder: registry.rival } as SourceRecord;
        return registry.rival ? { source } : { source, lease_id: registry.opens };
      },
      async change(input) {
        failIfTold();
        const { put = [], remove = [] } = input as SourceChange;
        registry.changes.push(input as SourceChange);
        const refused = put.filter(({ id }) => registry.refusing.has(id));
        for (const each of put) if (!refused.includes(each)) registry.instances.set(each.id, each);
        for (const { id } of remove) registry.instances.delete(id);
        return { revision: 1, refused: refused.map(({ name, id }) => ({ name, id, error: 'forbidden', message: '' })) };
      },
    },
    async list({ cursor, limit = 100 }) {
      if (registry.pageMs > 0) await new Promise((resolve) => setTimeout(resolve, registry.pageMs));
      const all = [...registry.instances.values()].map((each) => ({
        metadata: {},
        status: 'up',
        source: 'a',
        ...each,
      }));
      const end = Number(cursor) + limit;
      const instances = all.slice(Number(cursor), end) as unknown as InstanceRecord[];
      const value = { instances, total: all.length, next: end < all.length ? String(end) : null };
      return { value, revision: 1, leader: null, staleness_ms: null };
    },
  };
  const holder = new SourceHolder(calls, { name: 'a', kind: 'test' });
  const events: SourceHolderEvent[] = [];
  holder.subscribe((event) => events.push(event));
  onTestFinished(() => holder.stop());
  /** Returns the puts, the removals and `in_sync` of each change since the last call. */
  const sent = () =>
    registry.changes.splice(0).map(({ put, remove, in_sync }) => [put?.length, remove?.length, in_sync]);
  return { holder, registry, events, sent };
}

test('sends nothing before it has the complete state, or while the origin does not respond', async () => {
  const { holder, registry } = start(many(1));
  holder.setGroup('web', []);
  await pass(60_000);
  holder.originResponds(false);
  holder.set([]);
  await pass(60_000);
  expect([registry.opens, registry.changes]).toEqual([0, []]);
});

test('sends the removals last, and is in sync only with the last change', async () => {
  const { holder, sent } = start(many(400, 5_000));
  holder.set(many(700));
  await pass();
  expect(sent()).toEqual([
    [500, 0, false],
    [200, 300, false],
    [0, 100, true],
  ]);
});

test('only renews after a restart without changes', async () => {
  const { holder, sent } = start(many(1_500));
  holder.set(many(1_500));
  await pass(5_000);
  expect(sent()).toEqual([
    [0, 0, true],
    [0, 0, true],
  ]);
});

test('joins later changes and sends them without a timer, and keeps an instance that moves to another group', async () => {
  const { holder, sent } = start();
  holder.set(many(2), () => 'old');
  await pass();
  sent();
  holder.setGroup('new', [instance(0), instance(2)]);
  holder.setGroup('old', []);
  await pass();
  expect(sent()).toEqual([[1, 1, true]]);
});

test('renews between the pages of a slow list', async () => {
  const { holder, registry, events } = start(many(6_000));
  registry.pageMs = 4_000;
  holder.set(many(6_000));
  await pass(30_000);
  expect(events).toEqual([
    { type: 'holding', isHolder: true },
    { type: 'synced', instances: 6_000, refused: 0 },
  ]);
});

test('keeps each change below the limit of bytes, and reports an instance that can never fit', async () => {
  const { holder, registry, events } = start();
  const large = (id: number, characters: number) => instance(id, { metadata: { text: 'é'.repeat(characters) } });
  holder.set([large(999, maxChangeBytes), ...many(200).map((_, id) => large(id, 3_000))]);
  await pass();
  expect(registry.instances.size).toBe(200);
  for (const change of registry.changes) expect(Buffer.byteLength(JSON.stringify(change))).toBeLessThan(maxChangeBytes);
  expect(events.filter(({ type }) => type === 'refused')).toMatchObject([{ refusal: { id: 'a-999' } }]);
});

test('doubts the earlier copy of an instance whose change is refused', async () => {
  const { holder, registry } = start(many(2));
  registry.refusing.add('a-1');
  holder.set([instance(0), instance(1, { status: 'unhealthy' })]);
  await pass();
  expect(registry.changes.flatMap(({ doubt = [] }) => doubt)).toEqual([{ name: 'web', id: 'a-1' }]);
});

test('reports a refused put once, and tries it again', async () => {
  const { holder, registry, events } = start();
  registry.refusing.add('a-1');
  holder.set(many(2));
  await pass(100_000);
  expect(events.filter(({ type }) => type === 'refused')).toHaveLength(1);
  registry.refusing.clear();
  await pass(35_000);
  expect(registry.instances.size).toBe(2);
});

test.each(['lease_mismatch', 'outcome_unknown'] as const)('opens and compares again after %s', async (code) => {
  const { holder, registry } = start();
  holder.set(many(1));
  await pass();
  registry.instances = new Map([['a-9', instance(9)]]);
  registry.errors.push(new RegistryError(code, ''));
  holder.set(many(2));
  await pass(200);
  expect([registry.opens, [...registry.instances.keys()]]).toEqual([2, ['a-0', 'a-1']]);
});

test('stops renewing while the origin does not respond, and then no longer counts as the holder', async () => {
  const { holder, sent } = start();
  holder.set(many(1));
  await pass();
  sent();
  holder.originResponds(false);
  await pass(15_000);
  expect([sent(), holder.isHolder]).toEqual([[], false]);
  holder.originResponds(true);
  await pass();
  expect([sent(), holder.isHolder]).toEqual([[[0, 0, true]], true]);
});

test('waits as a standby, takes over, and closes the source when it stops', async () => {
  const { holder, registry, events } = start();
  registry.rival = 'other';
  holder.set(many(1));
  await pass(20_000);
  expect([events, registry.changes]).toMatchObject([[{ type: 'standby' }], []]);
  registry.rival = undefined;
  await pass(5_000);
  await holder.stop();
  expect([registry.instances.size, registry.changes.at(-1)?.close, holder.isHolder]).toEqual([1, true, false]);
});

test('gives up if its first opening is refused, but not after a later refusal', async () => {
  const forbidden = new RegistryError('forbidden', '');
  const [first, later] = [start(), start()];
  first.registry.errors.push(new RegistryError('service_unavailable', ''), forbidden);
  for (const { holder } of [first, later]) holder.set([]);
  await pass(200);
  await expect(first.holder.ended).rejects.toBe(forbidden);
  later.registry.errors.push(forbidden, forbidden);
  later.holder.set(many(1));
  await pass(1_000);
  expect(later.registry.instances.size).toBe(1);
});
