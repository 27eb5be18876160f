import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { ReadonlyCatalog } from '../../../src/state/registry/catalog/catalog.ts';
import { registration } from '../../harness/machine-driver.ts';

export function listed(name: string, id: string, leaseId: number, more: Partial<Instance> = {}): Instance {
  return {
    registration: registration(name, id),
    leaseId,
    status: 'up',
    registeredAtMs: 0,
    lastHeartbeatMs: 0,
    leaseRenewedAtMs: 0,
    lastHeartbeatIndex: 0,
    revision: leaseId,
    ...more,
  };
}

export function instancesOf(catalog: ReadonlyCatalog, name: string, filter: InstanceFilter = {}): Instance[] {
  return inOneGo(catalog.selectingOf(name, filter));
}
