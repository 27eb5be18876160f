import { describe, expect, expectTypeOf, test } from 'vitest';
import { isStatusOnly } from '../../../../src/projections/history/watching.ts';
import type { RegistrationHeader } from '../../../../src/shared/replicated/instance-header.ts';
import type { Instance, RegistryEvent } from '../../../../src/shared/replicated/machine.ts';
import { Catalog } from '../../../../src/state/registry/catalog/catalog.ts';
import { LeaseTable } from '../../../../src/state/registry/catalog/lease-table.ts';
import { instanceOf, pack } from '../../../../src/state/registry/catalog/packed-registration.ts';
import type { Profile } from '../../../../src/state/registry/catalog/profiles.ts';
import { Rows } from '../../../../src/state/registry/catalog/rows.ts';
import { registration } from '../../../harness/machine-driver.ts';

const plain: Instance = {
  registration: registration('web', 'one'),
  status: 'unknown',
  leaseId: 1,
  registeredAtMs: 2,
  lastHeartbeatMs: 3,
  leaseRenewedAtMs: 4,
  lastHeartbeatIndex: 5,
  revision: 6,
};

const otherValues: { readonly [Field in Exclude<keyof Instance, 'registration'>]: NonNullable<Instance[Field]> } = {
  status: 'up',
  leaseId: 11,
  registeredAtMs: 12,
  lastHeartbeatMs: 13,
  leaseRenewedAtMs: 14,
  lastHeartbeatIndex: 15,
  revision: 16,
  presumed: 'up',
  maintenance: { draining: true, weight: 100 },
  checks: [{ status: 'passing', output: '', sinceMs: 0, sinceLeaseMs: 0, revision: 1 }],
  leaderToken: 17,
};

describe.each(Object.entries(otherValues))('a change of %s', (field, value) => {
  const changed = { ...plain, [field]: value };

  test('reaches a reader, although the earlier instance is cached', () => {
    const rows = new Rows();
    const packed = pack(plain.registration);
    const slot = rows.add(plain, packed);
    expect(instanceOf(rows.at(slot))).toEqual(plain);
    rows.write(slot, changed, packed);
    expect(instanceOf(rows.at(slot))).toEqual(changed);
  });

  test('counts as part of a change of status only if watchers do not compare the field', () => {
    const times = ['registeredAtMs', 'lastHeartbeatMs', 'leaseRenewedAtMs', 'lastHeartbeatIndex', 'revision'];
    expect(isStatusOnly({ ...changed, status: 'up' }, plain)).toBe(['status', 'presumed', ...times].includes(field));
  });
});

test.each(['at', 'registrationAt', 'stateAt', 'remove', 'all'] as const)('%s rejects a free slot', (method) => {
  const rows = new Rows();
  const slot = rows.add(plain, pack(plain.registration));
  rows.remove(slot);
  expect(() => rows[method](slot)).toThrow(/Slot 0 has no row|free slots/);
});

test.each([6, 7])('the table of leases rejects lease %i after lease 7', (leaseId) => {
  const leases = new LeaseTable();
  leases.add(7, 0);
  expect(() => leases.add(leaseId, 1)).toThrow(`Lease ${leaseId} is added after lease 7.`);
});

test.each([{ tags: ['staging'] }, { metadata: { tags: 'staging' } }])(
  'the total for %j omits the instances of other environments',
  (filter) => {
    const catalog = new Catalog();
    for (const [leaseId, environment] of (['staging', 'production'] as const).entries())
      catalog.add({
        ...plain,
        leaseId,
        registration: registration('web', environment, { environment, tags: ['staging'] }),
      });
    expect(catalog.select(filter, 10, 0)).toMatchObject({ total: 1, instances: [{ registration: { id: 'staging' } }] });
  },
);

// The type check runs these assertions.
test('the compiler rejects a spread of getters, and hides the addresses of a profile', () => {
  expectTypeOf((event: RegistryEvent) => ({ ...event })).returns.not.toHaveProperty('instance');
  expectTypeOf((header: RegistrationHeader) => ({ ...header })).returns.not.toHaveProperty('name');
  expectTypeOf<Profile['interfaces']>().toBeUnknown();
});
