/** Finds the listed ids of a process, and says which of them is newer. `shared/replicated/drains/processes.ts` has the rule. */

import { isCompared, processOf } from '../../../shared/replicated/drains/processes.ts';
import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { holdersOf } from '../../../shared/replicated/maintenance.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { instanceOf } from '../catalog/packed-registration.ts';
import type { Part, RowGroup } from '../catalog/sites.ts';

/** Whether `one` was first registered before `other`. A later registration of the same id keeps that time. */
export function wasListedBefore(one: InstanceHeader, other: InstanceHeader): boolean {
  return (one.registeredAtMs - other.registeredAtMs || one.leaseId - other.leaseId) < 0;
}

/**
 * Whether `one` was last registered before `other`. Without a host agent, only a registration renews the lease of such an id.
 * A cold start gives all leases one index, but keeps their times.
 */
function wasRenewedBefore(one: InstanceHeader, other: InstanceHeader): boolean {
  const order = one.lastHeartbeatIndex - other.lastHeartbeatIndex || one.lastHeartbeatMs - other.lastHeartbeatMs;
  return (order || one.leaseId - other.leaseId) < 0;
}

const isReplaced = ({ maintenance }: InstanceHeader): boolean => holdersOf(maintenance).includes('successor');

/** The ids of one process, without those that a successor has replaced. Read them before the catalog changes. */
export class ProcessIds {
  /** The group is absent if the registration belongs to no process, or if nobody has compared the ids. */
  readonly group: RowGroup | undefined;
  /**
   * Whether an earlier id that registers again becomes the newest one, as after a rollback. A host agent renews all its leases,
   * and instead reports such an id as another process.
   */
  readonly followsRollbacks: boolean;
  readonly #ownId: string;

  /** @param own a registration of the process, which need not be listed */
  constructor(catalog: ReadonlyCatalog, own: Registration, has: Capabilities) {
    const hasProcess = has.processes && processOf(own) !== undefined;
    const group = hasProcess ? catalog.service(own.name)?.sites().groupOf(own) : undefined;
    const areCompared =
      isCompared(own) ||
      group?.some('all', ({ registration }) => registration.id !== own.id && isCompared(registration.unpack()));
    this.group = areCompared ? group : undefined;
    this.followsRollbacks = has.rollbacks && own.compat?.consul.hosted === undefined;
    this.#ownId = own.id;
  }

  isOlder(one: InstanceHeader, other: InstanceHeader | undefined): boolean {
    return other !== undefined && (this.followsRollbacks ? wasRenewedBefore : wasListedBefore)(one, other);
  }

  /** Returns the ids in the order of their leases, without the id of `own`. */
  others(part: Part = 'all'): Instance[] {
    return this.otherHeaders(part).map(instanceOf);
  }

  /** Works like `others`, and parses nothing. */
  otherHeaders(part: Part = 'all'): InstanceHeader[] {
    return (this.group?.list(part) ?? []).filter((each) => this.#isOther(each));
  }

  /** Works like `others(part).findLast(matches)`, but parses nothing, and stops at the first match. */
  lastOther(part: Part, matches: (other: InstanceHeader) => boolean): InstanceHeader | undefined {
    return this.group?.findLast(part, (each) => this.#isOther(each) && matches(each));
  }

  #isOther(instance: InstanceHeader): boolean {
    return instance.registration.id !== this.#ownId && !isReplaced(instance);
  }

  hasNewerThan(instance: InstanceHeader, part: Part = 'all', matches?: (newer: InstanceHeader) => boolean): boolean {
    const isWanted = (each: InstanceHeader): boolean =>
      this.isOlder(instance, each) && !isReplaced(each) && (matches?.(each) ?? true);
    return this.group?.some(part, isWanted) ?? false;
  }

  newestOf(instances: readonly InstanceHeader[]): InstanceHeader | undefined {
    let newest: InstanceHeader | undefined;
    for (const each of instances) if (!newest || this.isOlder(newest, each)) newest = each;
    return newest;
  }
}
