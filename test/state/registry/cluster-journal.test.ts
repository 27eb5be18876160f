import { expect, test } from 'vitest';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { OpenTermCommand } from '../../../src/shared/replicated/machine.ts';
import { clusterJournalLimits } from '../../../src/state/registry/journal/cluster-journal.ts';
import { bytesOf, captureOf, MachineDriver } from '../../harness/machine-driver.ts';

const voters = (...ids: string[]) => ids.map((id) => ({ id, role: 'voter', generation: 0 }));

function founded(featureLevel = levelFor.reasons) {
  const machine = new MachineDriver();
  let term = 0;
  const open = (fields: Partial<OpenTermCommand> = {}) =>
    machine.apply({ type: 'open-term', term: ++term, coldStart: false, leader: 'a', ...fields }, '');
  open({ coldStart: true, featureLevel, members: voters('a', 'b') });
  const texts = () => machine.state.clusterEvents().map(({ text }) => text);
  return { machine, open, texts };
}

test('the founding is neither a restart nor a change of the members', () => {
  expect(founded().texts()).toEqual(['a became the leader.']);
});

test('below its feature level, the journal leaves no trace in a snapshot', () => {
  const { machine, open, texts } = founded(levelFor.reasons - 1);
  open({ coldStart: true });
  expect(texts()).toEqual([]);
  expect(bytesOf(captureOf(machine.state)).toString()).not.toMatch(/members|clusterEvents/);
});

test('a restart comes before the changes that it causes, and lasts from the last write', () => {
  const { machine, open } = founded();
  machine.register('svc', 'one');
  machine.wallMs += 240_000;
  const { events } = open({ coldStart: true });
  expect(machine.state.clusterEvents()[1]).toEqual({
    number: 2,
    type: 'restarted',
    since: '2023-11-14T22:13:20.000Z',
    at: '2023-11-14T22:17:20.000Z',
    revision: (events[0]?.revision ?? 0) - 1,
    text: 'The registry restarted after it was down for up to 4 min.',
  });
});

test('the restart of an empty registry has no start, because such a registry does not write regularly', () => {
  const { machine, open, texts } = founded();
  machine.wallMs += 86_400_000;
  open({ coldStart: true });
  expect(texts()[1]).toBe('The registry restarted.');
  expect(machine.state.clusterEvents()[1]).not.toHaveProperty('since');
});

test('a time without a leader does not begin before the last write', () => {
  const { machine, open, texts } = founded();
  machine.wallMs += 5_000;
  open({ leaderlessMs: 50_000 });
  expect(texts()[1]).toBe('The registry had no leader for 5 s.');
});

test('instances that become unknown after a long time without a leader are not blamed on a restart', () => {
  const { machine, open, texts } = founded();
  machine.register('svc', 'one');
  machine.wallMs += 90_000;
  const { events } = open({ coldStart: true, leaderlessMs: 89_000 });
  expect(texts()[1]).toBe('The registry had no leader for 89 s, so instances became unknown.');
  expect(events.map(({ reason }) => reason)).toEqual(['the registry had no leader']);
});

test('each difference between two notes of the members is one event', () => {
  const { machine, texts } = founded();
  const note = (...members: ReturnType<typeof voters>) => machine.apply({ type: 'note-cluster', members }, '');
  note(...voters('a', 'b'));
  note(...voters('a', 'b'), { id: 'c', role: 'standby', generation: 0 });
  note({ id: 'a', role: 'voter', generation: 1 }, ...voters('c'));
  expect(texts().slice(1)).toEqual([
    'c joined the cluster as a standby.',
    'a came back with a new data directory as a voter.',
    'c became a voter.',
    'b was removed from the cluster.',
  ]);
});

test('a flapping leader does not displace rare events', () => {
  const { machine, open } = founded();
  const { entriesPerType } = clusterJournalLimits;
  open({ coldStart: true });
  for (let i = 0; i < 2 * entriesPerType; i++) open({ leaderlessMs: 2_000 });
  const events = machine.state.clusterEvents();
  expect(events).toHaveLength(2 * entriesPerType + 1);
  expect(events[0]?.type).toBe('restarted');
  expect(events.at(-1)?.number).toBe(3 + 4 * entriesPerType);
});

test('events age by the lease clock, and their numbers are never used again', () => {
  const { machine, open } = founded();
  const numbers = () => machine.state.clusterEvents().map(({ number }) => number);
  open();
  machine.wallMs += 2 * clusterJournalLimits.maxAgeMs;
  machine.apply({ type: 'advance-clock' }, '');
  expect(numbers()).toEqual([1, 2]);
  machine.pass(clusterJournalLimits.maxAgeMs + 1);
  open();
  machine.apply({ type: 'advance-clock' }, '');
  expect(numbers()).toEqual([3]);
});
