/**
 * Release 0.5.0 stored an instance with `prod` in Consul's `Meta` without an environment. A client in production prefers
 * the instances that name production, so the first one that moved there alone would get all its calls. Therefore they all
 * move in the entry that raises the feature level.
 */

import type { Sliced } from '../../../shared/base/slices.ts';
import { environmentIn } from '../../../shared/replicated/consul/meta.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { sealed } from '../../../shared/replicated/validation/validation.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { instanceOf } from '../catalog/packed-registration.ts';
import type { Row } from '../catalog/rows.ts';
import { type InstanceChanges, sliceInstances } from '../instance-changes.ts';

/** Call this when the cluster gains the capability `storedProduction`. The instances keep their leases. */
export function* movingStoredToProduction(catalog: Catalog, changes: InstanceChanges): Sliced<void> {
  let count = 0;
  for (const row of catalog.byService()) {
    if (++count % sliceInstances === 0) yield;
    const registration = movedToProduction(row);
    if (registration) changes.update(instanceOf(row), registration);
  }
}

/** The instances of a source have no keys of Consul. They stay as they are, because only their source may change them. */
function awaitsProduction({ registration }: Row): boolean {
  if (!registration.consulKeys || registration.metadata.environment !== undefined) return false;
  return environmentIn(registration.parse().compat?.consul.meta) === 'production';
}

/** Returns the registration with which a listed instance moves to production, or `undefined` if the instance stays. */
function movedToProduction(row: Row): Registration | undefined {
  if (!awaitsProduction(row)) return undefined;
  const registration = row.registration.parse();
  try {
    return sealed({ ...registration, metadata: { ...registration.metadata, environment: 'production' } });
  } catch (error) {
    // The record has no room for the field.
    if (error instanceof RegistryError) return undefined;
    throw error;
  }
}
