import { expect, test } from 'vitest';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import { Incidents } from '../../harness/incidents.ts';
import { hashOf, registration, throughSnapshot } from '../../harness/machine-driver.ts';

function sent(name: string, id: string, environment: string): Registration {
  const { body, compat } = toRegistration(
    parseService({ Name: name, ID: id, Port: 80, Meta: { environment } }, '', 'h1'),
  );
  return { ...registration(name, id, body.metadata), permanent: true, compat };
}

/** The state has what 0.5.0 stored for these values of `Meta.environment`, which is no environment. */
function upgrading() {
  const machine = new Incidents({}, undefined, 12);
  const stored = { db: ['prod', 'prod', ' PROD'], shop: ['blue'], mail: ['qa'] };
  for (const [name, values] of Object.entries(stored)) {
    for (const [at, value] of values.entries()) {
      const old = { ...sent(name, `${name}${at}`, value), metadata: {} };
      machine.apply({ type: 'register', registration: old, validateDependencies: false });
    }
  }
  machine.start('web');
  const raise = (featureLevel: number) => machine.apply({ type: 'raise-level', featureLevel }).events;
  return { machine, raise };
}

test('the stored instances with prod move in one entry, keep their leases, and raise no alarm', async () => {
  const { machine, raise } = upgrading();
  const leases = () => Array.from(machine.state.catalog.all(), ({ leaseId }) => leaseId);
  const before = leases();
  expect(raise(levelFor.storedProduction - 1)).toEqual([]);
  const moved = raise(levelFor.storedProduction).map(({ type, instance: { registration } }) => [
    type,
    registration.id,
    registration.metadata,
  ]);
  expect(moved).toEqual(['db0', 'db1', 'db2'].map((id) => ['updated', id, { environment: 'production' }]));
  expect(leases()).toEqual(before);
  expect((await machine.why('db')).verdict).toMatchObject({ state: 'up', serving: 3, environment: 'production' });
  expect(hashOf(throughSnapshot(machine.state))).toBe(hashOf(machine.state));
  expect(raise(levelFor.storedProduction)).toEqual([]);
});
