import { expect, test, vi } from 'vitest';
import { maxDepartedBytes } from '../../../src/projections/roster/footprint.ts';
import { Roster } from '../../../src/projections/roster/roster.ts';
import { slice } from '../../../src/shared/base/slices.ts';
import type { Metadata } from '../../../src/shared/replicated/records.ts';
import { heapUsed } from '../../garbage.ts';
import { entry, MachineDriver, registration, throughSnapshot } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';

/** This machine remembers no tombstones and no requests, so only its rosters grow. */
function newMachine(): MachineDriver {
  const machine = new MachineDriver({ tombstoneMax: 1, requestMemoryMax: 1 });
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel: 13 });
  return machine;
}

function comeAndGo(machine: MachineDriver, name: string, id: string, metadata: Metadata, url: string, reason?: string) {
  const record = { ...registration(name, id, metadata), interfaces: { REST: url } };
  machine.apply({ type: 'register', registration: record, validateDependencies: false });
  machine.apply({ type: 'deregister', name, id, leaseId: null, reason });
}

const long = (n: number, filler: string) => `${n}`.padEnd(2_000, filler);

const departures: readonly [string, (n: number) => [string, Metadata, string, string?]][] = [
  ['crashes of one service', (n) => ['web', {}, `http://10.0.0.1:${n + 1}`, 'exit code 7']],
  ['long names of nodes', (n) => [`job-${n}`, { manifest_node: long(n, 'ж') }, 'http://a:1', 'exit code 7']],
  ['ordinary jobs', (n) => [`job-${n}`, {}, `http://10.0.0.1:${n + 1}`]],
  ['owners that end in blanks', (n) => [`job-${n}`, { manifest_owner_node: long(n, ' ') }, 'http://a-long-host:1']],
  ['long addresses', (n) => [`job-${n}`, {}, `http://host-number-${n}.example:80/${long(n, 'x').repeat(4)}`]],
];

test.runIf(isLongRun).each(departures)(
  'the estimate covers the heap of %s, even after a start',
  (title, argumentsOf) => {
    const machine = newMachine();
    const run = (from: number, until: number) => {
      for (let n = from; n < until; n++) {
        const [name, metadata, url, reason] = argumentsOf(n);
        comeAndGo(machine, name, `instance-${n}`, metadata, url, reason);
      }
    };
    if (title.includes('one service')) {
      // Without vacancies that stay open, each instance would take the place of the last one.
      for (let n = 0; n < 4_000; n++) machine.register('web', `instance-${n}`);
      for (let n = 0; n < 4_000; n++)
        machine.apply({ type: 'deregister', name: 'web', id: `instance-${n}`, leaseId: null, reason: 'exit code 7' });
    } else run(0, 4_000);
    const estimate = machine.state.rememberedBytes.rosters;
    expect(estimate).toBeLessThan(maxDepartedBytes);
    const states = [machine.state, throughSnapshot(machine.state)];
    Object.assign(machine, { state: undefined });
    while (states.length > 0) {
      const before = heapUsed();
      states.pop();
      expect(before - heapUsed()).toBeLessThan(estimate);
    }
  },
);

test('ever new services stay within the limit, and the oldest are forgotten in slices', () => {
  const machine = newMachine();
  const { state } = machine;
  let jobs = 0;
  while (state.rememberedBytes.rosters <= maxDepartedBytes) {
    machine.pass(1);
    comeAndGo(machine, `job-${jobs++}`, 'a', { manifest_node: long(jobs, 'n') }, 'http://a:1');
    expect(jobs).toBeLessThan(20_000);
  }
  const close = vi.spyOn(Roster.prototype, 'close');
  const applying = state.applying(state.appliedIndex + 1, entry('', { type: 'advance-clock' }, machine));
  let mostInSlice = 0;
  for (let isDone = false; !isDone; close.mockClear()) {
    isDone = Boolean(slice.run(applying as never, null).done);
    mostInSlice = Math.max(mostInSlice, close.mock.calls.length);
  }
  close.mockRestore();
  expect(mostInSlice).toBeGreaterThan(0);
  expect(mostInSlice).toBeLessThanOrEqual(1_024);
  expect(state.rememberedBytes.rosters).toBeLessThan(maxDepartedBytes);
  expect(state.rosters.of('job-0')[0]?.usual ?? 0).toBe(0);
  expect(state.rosters.of(`job-${jobs - 1}`)).toMatchObject([{ usual: 1 }]);
});
