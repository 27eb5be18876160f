/** This file checks the data that scripts/release/level-16.ts has written. */

import { expect } from 'vitest';
import { holdersOf } from '../../../src/shared/replicated/maintenance.ts';
import type { RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { instancesIn } from '../../harness/machine-driver.ts';

export function expectLevelSixteen(capture: RegistryCapture, prefix: string): void {
  const instances = instancesIn(capture);
  const of = (kind: string) => instances.filter(({ registration }) => registration.name === `${kind}-${prefix}`);
  const drainsOf = (kind: string) => of(kind).map(({ maintenance }) => holdersOf(maintenance));

  expect(drainsOf('rolled-back')).toEqual([[], ['other-id'], ['maintenance']]);
  expect(drainsOf('returned')).toEqual([
    ['operator', 'successor'],
    ['operator', 'restart'],
  ]);
  expect(drainsOf('implied')).toEqual([['node-restart'], []]);

  expect(of('explicit')).toMatchObject([{ registration: { origin: { explicit: [1] } } }]);
  expect(of('pinged')).toMatchObject([
    { registration: { checks: [{ type: 'h2ping', target: '127.0.0.1:19499', tls: true }] } },
  ]);
  expect(of('hosted-ping')[0]?.registration.compat?.consul.checks[1]).toMatchObject({ kind: 'h2ping' });

  // Only 0.9.0 presumed instances in a mass silence, so only its archive has them.
  for (const { presumed } of of('silent')) expect(presumed).toBe('grace');

  // The proof begins again with the late heartbeat, and no longer with the boot.
  const rebooted = instances.find(({ registration }) => registration.compat?.consul.agent === `d-${prefix}`);
  expect(rebooted).toMatchObject({
    maintenance: { nodeRun: { hasBooted: true } },
    checks: [{ sinceLeaseMs: rebooted?.leaseRenewedAtMs }],
  });

  expectClaims(capture, prefix);
  expectRestoredHolders(capture, `restored-${prefix}`);
}

function expectClaims({ rosters }: RegistryCapture, prefix: string): void {
  const claimsOn = (kind: string) => rosters.filter((line) => 'claim' in line && line.service === `${kind}-${prefix}`);
  expect(claimsOn('claimed')).toMatchObject([
    { claim: 'kept', environment: 'production' },
    { claim: 'kept', environment: 'pr-16-on-staging', untilMs: expect.any(Number) },
    { claim: 'changed', environment: 'production', ends: 0 },
    { claim: 'changed', environment: 'pr-16-on-staging', ends: 0 },
  ]);
  expect(claimsOn('unclaimed')).toMatchObject([{ claim: 'changed', environment: 'production', ends: 1 }]);
}

function expectRestoredHolders({ leases, lockDelays, vacancies }: RegistryCapture, name: string): void {
  const restored = { isRestored: true };
  expect(leases.filter((lease) => lease.kind === 'claim' && lease.name === name)).toMatchObject([
    { owner: 'holder', revoked: true, ...restored },
    { owner: 'waiter', revoked: true, ...restored },
  ]);
  expect(lockDelays.filter(({ key }) => key === name)).toMatchObject([restored]);
  expect(vacancies.filter((each) => each.name === name)).toMatchObject([{ handover: { id: 'leader', ...restored } }]);
}
