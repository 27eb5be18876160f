import { expect, test } from 'vitest';
import { EventHistory } from '../../../src/projections/history/event-history.ts';
import type { RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import { registration } from '../../harness/machine-driver.ts';

const event = (revision: number, service = 'web') => {
  const instance = { registration: registration(service, 'a') };
  return { revision, type: 'status', atMs: 10_000 * revision, instance } as RegistryEvent;
};
const startAt = (revision: number) => ({ revision, wallMs: 5_000 });
const revisions = (events: readonly RegistryEvent[]) => events.map(({ revision }) => revision);

test('returns the events after a revision in order, up to the requested number', () => {
  const history = new EventHistory(startAt(7), 100, 1_000);
  for (const revision of [8, 9, 10]) history.add(event(revision));
  expect(revisions(history.after(7, 2))).toEqual([8, 9]);
  expect(revisions(history.after(9, 100))).toEqual([10]);
  expect(history.after(10, 100)).toEqual([]);
});

test('a history reaches back to the revision that it began after, and not to the future', () => {
  const history = new EventHistory(startAt(7), 100, 1_000);
  history.add(event(8));
  expect([6, 7, 8, 9].map((revision) => history.reachesBackTo(revision))).toEqual([false, true, true, false]);
  expect(() => history.after(6, 1)).toThrow('does not reach back to revision 6');
});

test('the oldest events are forgotten, however long it goes on', () => {
  const history = new EventHistory(startAt(0), 3, 1_000);
  for (let revision = 1; revision <= 100; revision++) {
    history.add(event(revision));
    const start = Math.max(0, revision - 3);
    expect(history.startRevision).toBe(start);
    expect(history.startMs).toBe(start === 0 ? 5_000 : 10_000 * start);
    expect(history.lastRevision).toBe(revision);
    expect(revisions(history.after(start, 10))).toEqual(
      Array.from({ length: revision - start }, (_, i) => start + 1 + i),
    );
  }
});

test('the oldest events are forgotten when their registrations take too much memory', () => {
  const history = new EventHistory(startAt(0), 1_000, 100_000);
  for (let revision = 1; revision <= 50; revision++) {
    const instance = { registration: registration('billing', `i-${revision}`, { note: 'x'.repeat(9_000) }) };
    history.add({ revision, type: 'registered', instance } as RegistryEvent);
  }
  const kept = history.lastRevision - history.startRevision;
  expect(kept).toBeGreaterThan(1);
  expect(kept).toBeLessThan(12);
});

test('a missing or repeated revision is a mistake that is not passed on to watchers (lost watch event)', () => {
  const history = new EventHistory(startAt(0), 3, 1_000);
  history.add(event(1));
  expect(() => history.add(event(1))).toThrow('revision 1 came after that of revision 1');
  expect(() => history.add(event(3))).toThrow('revision 3 came after that of revision 1');
});

test('the events of one service are found, latest first, until they are forgotten', () => {
  const history = new EventHistory(startAt(7), 5, 1_000);
  const found = () => ['web', 'billing', 'other'].map((service) => revisions([...history.ofService(service)]));
  expect(found()).toEqual([[], [], []]);
  for (const [position, service] of ['web', 'web', 'billing', 'web', 'billing'].entries()) {
    history.add(event(8 + position, service));
  }
  expect(found()).toEqual([[11, 9, 8], [12, 10], []]);
  for (const revision of [13, 14, 15]) history.add(event(revision, 'other'));
  expect(found()).toEqual([[11], [12], [15, 14, 13]]);
  for (const revision of [16, 17]) history.add(event(revision, 'other'));
  expect(found()).toEqual([[], [], [17, 16, 15, 14, 13]]);
});
