/** This file checks the data that scripts/release/level-15.ts has written. */

import { expect } from 'vitest';
import type { RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { instancesIn } from '../../harness/machine-driver.ts';

export function expectLevelFifteen(capture: RegistryCapture, prefix: string): void {
  const of = (kind: string) =>
    instancesIn(capture).filter(({ registration }) => registration.name === `${kind}-${prefix}`);
  const drainedOf = (kind: string) =>
    of(kind)
      .filter(({ maintenance }) => maintenance?.draining)
      .map(({ registration }) => registration.compat?.consul.id.slice(-2))
      .sort();
  expect(drainedOf('restarted')).toEqual(['a1', 'a2', 'a3']);
  expect(drainedOf('maintained')).toEqual(['a1', 'a2']);

  expect(of('yielding')).toMatchObject([{ registration: { id: 'taken', metadata: { environment: 'production' } } }]);

  const lost = capture.rosters.filter(({ service }) => service === `lost-${prefix}`);
  expect(lost).toMatchObject([{ last: { dependencies: 'db queue' } }]);

  const sessions = capture.leases.flatMap((lease) => (lease.kind === 'session' ? [lease.session] : []));
  expect(sessions.filter(({ name }) => name.endsWith(prefix)).map(({ name, reserve }) => [name, reserve])).toEqual([
    [`short-${prefix}`, 'short'],
    [`rare-${prefix}`, 'rare'],
  ]);
}
