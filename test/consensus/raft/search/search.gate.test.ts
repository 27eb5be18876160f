import { expect, test } from 'vitest';
import { isLongRun } from '../../../long-run.ts';
import type { Budget } from './cluster.ts';
import { search } from './search.ts';

const disks = { b: 'slow' } as const;

/** The bugs in `test/mutations/lists/raft-search.ts` show that these budgets are large enough. */
const small: Record<string, Budget> = {
  'a crash after a report': {
    disks,
    events: { propose: 1, crash: 1, heartbeat: 1, report: 1 },
    onlyAt: { crash: ['b'], report: ['b'] },
  },
  'an eviction': { disks, events: { propose: 3, evict: 1 }, onlyAt: { evict: ['b'] } },
  'a snapshot': { disks, events: { propose: 1, crash: 1, snapshot: 1, heartbeat: 1 }, onlyAt: { crash: ['b'] } },
  'a snapshot for a follower that missed an entry': {
    disks,
    events: { propose: 1, miss: 1, snapshot: 1, heartbeat: 1, crash: 1 },
    onlyAt: { miss: ['b'], snapshot: ['a'], crash: ['b'] },
  },
  'a write during an election': { disks, events: { propose: 1, resign: 1, timeout: 1 } },
  'a read during an election': { disks, events: { timeout: 1, read: 1 } },
  'a crash in a new term': {
    disks,
    events: { resign: 1, timeout: 1, crash: 1, heartbeat: 2 },
    onlyAt: { resign: ['a'], timeout: ['c'], crash: ['b'], heartbeat: ['c'] },
  },
  'a crash between two candidates': {
    disks,
    events: { resign: 1, timeout: 2, crash: 1 },
    onlyAt: { resign: ['a'], timeout: ['a', 'c'], crash: ['b'] },
  },
  'an entry that is replaced during its write': {
    disks: { a: 'awaited', b: 'awaited' },
    events: { propose: 1, miss: 1, crash: 1, timeout: 1 },
    onlyAt: { propose: ['a'], miss: ['c'], crash: ['a'], timeout: ['c'] },
  },
};

const large: Record<string, Budget> = {
  'heartbeats of any leader around a crash': {
    disks,
    events: { resign: 1, timeout: 1, crash: 1, heartbeat: 2 },
    onlyAt: { crash: ['b'] },
  },
  'two campaigns and the resignation of any leader': {
    disks,
    events: { resign: 1, timeout: 2, crash: 1 },
    onlyAt: { crash: ['b'] },
  },
  'three slow disks': { disks: { a: 'slow', b: 'slow', c: 'slow' }, events: { propose: 1, timeout: 1, crash: 1 } },
  'a lost message around a write and a read': {
    disks,
    events: { propose: 1, read: 1, miss: 1, timeout: 1 },
    onlyAt: { propose: ['a'], read: ['a'], timeout: ['c'] },
  },
};

test.each(Object.entries(small))('no order of events breaks a rule of Raft with %s', (_, budget) => {
  expect(search(budget, 2_000_000).spentBudget).toBe(true);
});

test.runIf(isLongRun).each(Object.entries(large))('no order of events breaks a rule of Raft with %s', (_, budget) => {
  expect(search(budget, 10_000_000).spentBudget).toBe(true);
});

test('a search that cannot visit all states fails', () => {
  expect(() => search({ disks, events: { propose: 2 } }, 10)).toThrow('more than 10 states');
});

test('a search reports when an event of its budget never happens', () => {
  expect(search({ disks, events: { propose: 1 }, onlyAt: { propose: ['c'] } }, 10)).toEqual({
    states: 1,
    spentBudget: false,
  });
});
