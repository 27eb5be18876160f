import { beforeEach, describe, expect, test } from 'vitest';
import { EventHistory } from '../../../src/projections/history/event-history.ts';
import { PastChanges, type ReadPage } from '../../../src/projections/history/past-changes.ts';
import { inOneGo, type Sliced } from '../../../src/shared/base/slices.ts';
import type { HistoryQuery, PastChange } from '../../../src/shared/model/history.ts';
import type { ApplyOutcome } from '../../../src/shared/replicated/machine.ts';
import { MachineDriver, registration } from '../../harness/machine-driver.ts';
import { slicesOfSlow } from '../../shared/base/pauses.ts';

let machine: MachineDriver;
let history: EventHistory;

function newHistory(maxEvents = 100_000): EventHistory {
  const { state, wallMs } = machine;
  return new EventHistory({ revision: state.position.revision, wallMs }, maxEvents, 2 ** 30);
}

beforeEach(() => {
  machine = new MachineDriver();
  machine.openTerm(1, false);
  machine.wallMs = Date.parse('2026-01-01T00:00:00Z');
  history = newHistory();
});

function happen({ events }: ApplyOutcome): void {
  for (const event of events) history.add(event);
}

function register(name: string, id: string, version = '1.0.0'): void {
  const changed = { ...registration(name, id), version };
  happen(machine.apply({ type: 'register', registration: changed, validateDependencies: false }));
}

function reading({ types, before, grouped, limit, ...filter }: HistoryQuery = {}): Sliced<ReadPage> {
  return new PastChanges(() => history, { types, ...filter }).reading({ before, grouped, limit });
}

const pageOf = (query?: HistoryQuery) => inOneGo(reading(query)).page;
const revisionsOf = (changes: readonly PastChange[]) => changes.map(({ revision }) => revision);

/** All pages, one after the other. */
function allPages(query: HistoryQuery): PastChange[] {
  const changes: PastChange[] = [];
  for (let before: number | null | undefined; before !== null;) {
    const page = pageOf({ ...query, before });
    changes.push(...page.changes);
    before = page.next;
  }
  return changes;
}

test('returns matching changes, latest first, in pages', () => {
  for (let i = 0; i < 10; i++) register(i % 2 === 0 ? 'web' : 'billing', `i-${i}`);
  expect(revisionsOf(pageOf().changes)).toEqual([10, 9, 8, 7, 6, 5, 4, 3, 2, 1]);
  expect(pageOf({ services: ['web'], limit: 2 })).toMatchObject({ total: 5, next: 7 });
  expect(revisionsOf(allPages({ services: ['web'], limit: 2 }))).toEqual([9, 7, 5, 3, 1]);
  expect(pageOf({ services: ['web'], limit: 5 }).next).toBeNull();
  expect(pageOf({ types: ['expired'] })).toMatchObject({ total: 0, changes: [], next: null, intervals: [] });
});

test('a change matches by what the instance was before it, too', () => {
  register('web', 'a');
  register('web', 'a', '2.0.0');
  const [update, begin, ...others] = pageOf({ version: '1.0.0' }).changes;
  expect(others).toEqual([]);
  expect(update).toMatchObject({ record: { version: '2.0.0', matches: false }, before: { version: '1.0.0' } });
  expect(begin).toMatchObject({ type: 'registered', before: null });
});

test('counts one failure for an instance that became unhealthy and then expired', () => {
  register('web', 'a');
  for (const to of ['unhealthy', 'removed'] as const) {
    machine.pass(30_000);
    happen(machine.expire(1, to));
  }
  expect(pageOf()).toMatchObject({
    total: 3,
    failures: 1,
    interval_seconds: 1,
    intervals: [
      { at: '2026-01-01T00:00:00.000Z', changes: 1, failures: 0 },
      { at: '2026-01-01T00:00:30.000Z', changes: 1, failures: 1 },
      { at: '2026-01-01T00:01:00.000Z', changes: 1, failures: 0 },
    ],
  });
  expect(pageOf({ types: ['expired'] })).toMatchObject({ total: 1, failures: 1 });
});

test.each([1, 59, 3_600, 86_400, 500 * 86_400])(
  'has at most 240 intervals, with all changes, if one happens every %d s',
  (seconds) => {
    for (let i = 0; i < 600; i++) {
      machine.pass(seconds * 1_000);
      register('web', 'a');
    }
    const { intervals, interval_seconds } = pageOf();
    expect(intervals.length).toBeGreaterThan(50);
    expect(intervals.length).toBeLessThanOrEqual(240);
    expect(intervals.reduce((sum, { changes }) => sum + changes, 0)).toBe(600);
    expect(intervals.every(({ at }) => Date.parse(at) % (interval_seconds * 1_000) === 0)).toBe(true);
  },
);

test('has few intervals and every change if the clock of a leader was wrong', () => {
  register('web', 'a');
  machine.wallMs += 10 ** 11;
  register('web', 'b');
  machine.wallMs -= 10 ** 11 + 10_000;
  register('web', 'c');
  expect(pageOf()).toMatchObject({ total: 3, interval_seconds: 1 });
  expect(pageOf().intervals.reduce((sum, { changes }) => sum + changes, 0)).toBe(3);
});

describe('in groups', () => {
  const kinds = (changes: readonly PastChange[]) =>
    changes.map(({ type, record, count }) => [type, record.name, record.version, count]);

  test('combines equal changes of one service, even if there are others in between', () => {
    for (const id of ['a', 'b', 'c']) {
      register('web', id);
      register('billing', id);
    }
    for (const id of ['a', 'b']) {
      machine.pass(20_000);
      register('web', id, '2.0.0');
    }
    const { changes, total } = pageOf({ grouped: true });
    expect(kinds(changes)).toEqual([
      ['updated', 'web', '2.0.0', 2],
      ['registered', 'billing', '1.0.0', 3],
      ['registered', 'web', '1.0.0', 3],
    ]);
    expect(changes[0]).toMatchObject({
      revision: 8,
      at: '2026-01-01T00:00:40.000Z',
      count: 2,
      instances: 2,
      first_revision: 7,
      first_at: '2026-01-01T00:00:20.000Z',
    });
    expect(total).toBe(8);
  });

  test('does not combine changes that are more than a minute apart', () => {
    for (const [id, passedMs] of Object.entries({ a: 0, b: 60_000, c: 60_001 })) {
      machine.pass(passedMs);
      register('web', id);
    }
    expect(pageOf({ grouped: true }).changes.map(({ count }) => count)).toEqual([1, 2]);
  });

  test('does not combine different values', () => {
    for (const [id, version] of Object.entries({ a: '1.0.0', b: '1.0.0', c: '1.1.0' })) register('web', id, version);
    for (const id of ['a', 'b', 'c']) register('web', id, '2.0.0');
    expect(pageOf({ grouped: true }).changes.map(({ before, count }) => [before?.version, count])).toEqual([
      ['1.1.0', 1],
      ['1.0.0', 2],
      [undefined, 1],
      [undefined, 2],
    ]);
  });

  const versionsOf = (type: string) =>
    pageOf({ grouped: true })
      .changes.filter((change) => change.type === type)
      .map(({ record, count }) => `${count} × ${record.version}`);
  const deregister = (id: string) => happen(machine.apply({ type: 'deregister', name: 'web', id, leaseId: null }));

  test('shows a rollback between two deployments of the same version', () => {
    for (const version of ['1.0.0', '2.0.0', '1.0.0', '2.0.0']) for (const id of 'ab') register('web', id, version);
    expect(versionsOf('updated')).toEqual(['2 × 2.0.0', '2 × 1.0.0', '2 × 2.0.0']);
  });

  test('shows a rollback that starts instances with new ids', () => {
    for (const id of 'ab') register('web', `${id}-0`);
    for (const [i, version] of ['2.0.0', '1.0.0'].entries()) {
      for (const id of 'ab') {
        register('web', `${id}-${i + 1}`, version);
        deregister(`${id}-${i}`);
      }
    }
    expect(versionsOf('registered')).toEqual(['2 × 1.0.0', '2 × 2.0.0', '2 × 1.0.0']);
    expect(versionsOf('deregistered')).toEqual(['2 × 2.0.0', '2 × 1.0.0']);
  });

  test('combines the starts of two versions that run side by side, and the restarts of one', () => {
    for (const id of 'ab') for (const version of ['1.0.0', '2.0.0']) register('web', `${id}-${version[0]}`, version);
    for (const id of 'cd') {
      register('web', id, '3.0.0');
      deregister(id);
    }
    expect(versionsOf('registered')).toEqual(['2 × 3.0.0', '2 × 2.0.0', '2 × 1.0.0']);
  });

  test('each change is on one page', () => {
    for (let i = 0; i < 50; i++) register(`service-${(i * 7) % 5}`, `i-${i}`);
    for (const limit of [1, 2, 3, 4, 5]) {
      const changes = allPages({ grouped: true, limit });
      expect(changes.reduce((sum, { count }) => sum + count, 0)).toBe(50);
    }
  });
});

describe('between two slices', () => {
  /** Does the work, and something else in each pause. */
  function interrupted<T>(work: Sliced<T>, pause: () => void): { readonly result: T; readonly pauses: number } {
    let pauses = 0;
    let step = work.next();
    for (; !step.done; step = work.next()) {
      pauses++;
      pause();
    }
    return { result: step.value, pauses };
  }

  beforeEach(() => {
    for (let i = 0; i < 5_000; i++) register('web', `i-${i % 100}`);
  });

  test('new changes and other readers do not lose or repeat any', () => {
    const changes = new PastChanges(() => history, {});
    const { result, pauses } = interrupted(changes.reading({ limit: 1_000 }), () => {
      register('web', 'late');
      inOneGo(changes.reading({ limit: 1 }));
    });
    const { page, revision } = result;
    expect(pauses).toBeGreaterThan(5);
    expect(revisionsOf(page.changes)).toEqual(Array.from({ length: 1_000 }, (_, i) => revision - i));
    expect(page.total).toBe(revision);
  });

  test('the history may forget changes, or be replaced', () => {
    history = newHistory(1_000);
    for (let i = 0; i < 1_000; i++) register('web', 'early');
    const { result } = interrupted(reading({ grouped: true, limit: 1_000 }), () => {
      for (let i = 0; i < 100; i++) register('web', 'late');
    });
    expect(result.page).toMatchObject({ total: 1_000, begins_after: result.revision - 1_000 });
    const changes = new PastChanges(() => history, {});
    const { result: afterRestore } = interrupted(changes.reading({}), () => {
      register('web', 'lost');
      history = newHistory();
      register('web', 'last');
    });
    expect(afterRestore.page).toMatchObject({ total: 1, changes: [{ record: { id: 'last' } }] });
  });
});

test('changes of instances with much metadata are compared a few at a time', () => {
  for (let i = 0; i < 60; i++) {
    const metadata = Object.fromEntries(Array.from({ length: 500 }, (_, key) => [`key${key}`, i]));
    const changed = { ...registration('web', 'one'), metadata };
    happen(machine.apply({ type: 'register', registration: changed, validateDependencies: false }));
  }
  for (const grouped of [true, false]) expect(slicesOfSlow(reading({ grouped }))).toBeGreaterThan(4);
});
