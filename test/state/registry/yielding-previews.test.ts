/** The rare ways in which a preview meets another instance. `test/previews/` has the common ones. */

import { expect, test } from 'vitest';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { lostIdReason } from '../../../src/state/registry/yielding-previews.ts';
import { Incidents } from '../../harness/incidents.ts';
import { hashOf, registration, throughSnapshot } from '../../harness/machine-driver.ts';
import { changing, opening, putOf } from './sources/source-commands.ts';

const preview = 'pr-12-on-staging';

function registering(environment: Environment, name = 'billing'): Extract<Command, { type: 'register' }> {
  const own = registration(name, 'k8s-a', { environment });
  return { type: 'register', registration: own, validateDependencies: false, within: [environment] };
}

/** Opens the source `k8s`, whose token is limited to the environment, and puts the instance `billing/k8s-a`. */
function put(machine: Incidents, environment: Environment, remote = {}): unknown {
  const { leaseId } = Object(machine.apply(opening('k8s', remote)).result);
  const puts = [putOf('k8s', 'a', { metadata: { environment } })];
  return machine.apply(changing('k8s', leaseId, { puts, environments: [environment] })).result;
}

function environmentIn({ state }: Incidents): string | undefined {
  expect(hashOf(throughSnapshot(state))).toBe(hashOf(state));
  return state.catalog.registrationOf('billing', 'k8s-a')?.metadata.environment;
}

test('the history shows the end of the preview, and then a new instance', () => {
  const machine = new Incidents();
  machine.apply(registering(preview));
  const { events } = machine.apply(registering('production'));
  expect(
    events.map(({ type, instance, reason }) => [type, instance.registration.metadata.environment, reason]),
  ).toEqual([
    ['deregistered', preview, lostIdReason],
    ['registered', 'production', undefined],
  ]);
});

test('a registration that is refused removes no preview', () => {
  const machine = new Incidents();
  machine.apply(registering(preview));
  const needy = registration('billing', 'k8s-a', { environment: 'production', dependencies: ['absent'] });
  const refused = [
    { ...registering('production'), registration: needy, validateDependencies: true },
    { ...registering('production'), within: ['staging'] },
    { ...registering('production'), onNode: { node: 'h1', isOfToken: true } },
  ];
  for (const command of refused) expect(machine.apply(command).result.type).toBe('refused');
  expect(environmentIn(machine)).toBe(preview);
});

test("a program takes its id from a source's preview, and a source takes its id from a program's preview", () => {
  const [ofSource, ofProgram] = [new Incidents(), new Incidents()];
  put(ofSource, preview);
  ofSource.apply(registering('production'));
  expect(put(ofSource, preview)).toMatchObject({ refused: [{ cause: 'other-owner' }] });
  ofProgram.apply(registering(preview));
  expect(put(ofProgram, 'production')).toMatchObject({ refused: [] });
  expect([ofSource, ofProgram].map(environmentIn)).toEqual(['production', 'production']);
});

test("a preview does not remove the copy of another region's production", () => {
  const machine = new Incidents();
  put(machine, 'production', { kind: 'manifest', distance: 100 });
  const { result } = machine.apply({ ...registering(preview), within: undefined });
  expect(result).toMatchObject({ details: { cause: 'reserved-id' } });
  expect(machine.state.copies.find('billing', 'k8s-a')).toBeDefined();
});

test('the instance of a node does not yield, whatever environment it claims', () => {
  const machine = new Incidents();
  machine.apply(registering(preview, 'manifest-agent'));
  expect(machine.apply(registering('production', 'manifest-agent')).result).toMatchObject({ code: 'forbidden' });
});

test('below its feature level, a preview keeps its id against a limited token', () => {
  const machine = new Incidents({}, undefined, levelFor.yieldingPreviews - 1);
  machine.apply(registering(preview));
  expect(machine.apply(registering('production')).result).toMatchObject({ code: 'forbidden' });
  expect(put(machine, 'production')).toMatchObject({ refused: [{ cause: 'other-owner' }] });
});
