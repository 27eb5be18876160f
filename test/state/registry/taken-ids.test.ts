/** `test/member/service/writes/taken-ids.test.ts` has the table of cases, and the errors that callers get. */

import { expect, test } from 'vitest';
import type { RegisterCommand } from '../../../src/shared/replicated/machine.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { entry, MachineDriver, registration, throughSnapshot } from '../../harness/machine-driver.ts';

function registering(environment: Environment, TCP: string, leaseId?: number): RegisterCommand {
  const own = { ...registration('billing', 'one', { environment }), interfaces: { TCP } };
  return { type: 'register', registration: own, validateDependencies: false, leaseId };
}

const [production, staging] = [registering('production', '10.0.0.1:80'), registering('staging', '10.0.0.2:80')];
const details = { name: 'billing', id: 'one', cause: 'taken-id', listed: 'production' };
const refusal = { type: 'refused', code: 'environment_refused', details };

function machineAt(featureLevel: number): MachineDriver {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel }, '');
  return machine;
}

const holderIn = ({ state }: MachineDriver) => state.catalog.find('billing', 'one')?.registration.metadata.environment;

test.each([
  [16, 'staging'],
  [17, 'production'],
])('at level %i, an id that staging registers after production belongs to %s', (level, holder) => {
  const machine = machineAt(level);
  machine.apply(production);
  machine.apply(staging);
  expect(holderIn(machine)).toBe(holder);
});

test.each([
  [16, 'staging'],
  [17, 'production'],
])('at level %i, an id that production registers again with its old lease belongs to %s', (level, holder) => {
  const machine = machineAt(level);
  machine.apply(production);
  const oldLeaseId = machine.state.catalog.leaseIdOf('billing', 'one') ?? 0;
  machine.expire(oldLeaseId, 'removed');
  machine.apply(staging);
  machine.apply(registering('production', '10.0.0.1:80', oldLeaseId));
  expect(holderIn(machine)).toBe(holder);
});

test('a refusal changes nothing, and holds for a delayed copy of its request, also after a snapshot', () => {
  const machine = machineAt(17);
  machine.apply(production);
  expect(machine.apply(staging, 'refused')).toMatchObject({ result: refusal, events: [] });
  machine.deregister('billing', 'one');
  const state = throughSnapshot(machine.state);
  expect(state.apply(state.appliedIndex + 1, entry('refused', staging, machine)).result).toEqual(refusal);
  expect(machine.apply(staging).result.type).toBe('registered');
});
