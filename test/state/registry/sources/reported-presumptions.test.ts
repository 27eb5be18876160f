import { beforeEach, expect, test } from 'vitest';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { ChangeSourceCommand } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { levelOf } from '../../../../src/state/registry/levels.ts';
import { MachineDriver, throughSnapshot } from '../../../harness/machine-driver.ts';
import { changing, opening, putOf } from './source-commands.ts';

let machine: MachineDriver;
let leaseId: number;

function open(): void {
  leaseId = Object(machine.apply(opening('us', { distance: 100 })).result).leaseId;
}

const change = (changes: Partial<ChangeSourceCommand>) => machine.apply(changing('us', leaseId, changes));
const presumedPut = putOf('us', 'a', { presumed: true });

function stateOfCopy(suffix = 'a'): string {
  const copy = machine.state.copies.find('billing', `us-${suffix}`);
  return [copy?.status, copy?.presumed].filter(Boolean).join(', presumed ');
}

beforeEach(() => {
  machine = new MachineDriver();
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel: levelFor.reportedPresumptions });
  open();
  change({ puts: [presumedPut, putOf('us', 'b')], inSync: true });
});

test('only a change with a presumption needs its feature level', () => {
  const levels = [presumedPut, putOf('us', 'a')].map((put) => levelOf(changing('us', leaseId, { puts: [put] })));
  expect(levels).toEqual([levelFor.reportedPresumptions, levelFor.sources]);
});

test('a copy is presumed while its source is in sync, until the next put', () => {
  expect(change({ puts: [presumedPut], inSync: true }).events).toEqual([]);
  const states = [stateOfCopy()];
  for (const report of [{}, { presumed: true, warning: true }, { presumed: true, status: 'unhealthy' }] as const) {
    change({ puts: [putOf('us', 'a', report)], inSync: true });
    states.push(stateOfCopy());
  }
  expect(states).toEqual(['unknown, presumed up', 'up', 'unknown, presumed warning', 'unhealthy']);
});

test('a doubt ends the presumption, and the same put begins it again', () => {
  change({ doubts: [{ name: 'billing', id: 'us-a' }] });
  expect(stateOfCopy()).toBe('unknown');
  change({ puts: [presumedPut] });
  expect(stateOfCopy()).toBe('unknown, presumed up');
});

test('the presumption ends when the source becomes stale', () => {
  machine.pass(601_000);
  machine.apply({ type: 'expire', term: 1, items: machine.state.sources.dueAt(machine.leaseMs) });
  expect(stateOfCopy()).toBe('unknown');
});

test('after a cold start of this cluster, a holder that is in sync ends only the presumptions of that start', () => {
  machine.openTerm(2, true);
  open();
  change({ inSync: true });
  expect([stateOfCopy('a'), stateOfCopy('b')]).toEqual(['unknown, presumed up', 'unknown']);
});

test('a snapshot keeps the presumption, and that its source has reported it', () => {
  expect(throughSnapshot(machine.state).copies.find('billing', 'us-a')).toMatchObject({
    presumed: 'up',
    registration: { reported: { presumed: true } },
  });
});
