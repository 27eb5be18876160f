import { isServing } from '../../shared/replicated/conditions.ts';
import { addressOf } from '../../shared/replicated/drains/addresses.ts';
import { findRepeatedProcesses, maxGroupedIds } from '../../shared/replicated/drains/processes.ts';
import { locatedOf } from '../../shared/replicated/drains/servers.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { Covers } from './subject.ts';
import type { ListedIds } from './verdict/surplus-ids.ts';

/** The instances of one service at some time of its history. It knows which of their ids belong to one process. */
export class PastListing implements ListedIds {
  revision = 0;
  draining = 0;
  readonly #byId = new Map<string, InstanceHeader>();
  readonly #atAddress = new Map<string, Set<InstanceHeader>>();
  /** An address has an entry only while a process has several ids there. */
  readonly #repeated = new Map<string, InstanceHeader[][]>();
  /** The ids at these addresses are grouped again before the next reading. */
  readonly #changed = new Set<string>();

  get size(): number {
    return this.#byId.size;
  }

  headers(): Iterable<InstanceHeader> {
    return this.#byId.values();
  }

  headerOf(id: string): InstanceHeader | undefined {
    return this.#byId.get(id);
  }

  *profiles(): Iterable<InstanceHeader['registration']> {
    for (const { registration } of this.#byId.values()) yield registration;
  }

  /** Replaces the instance with this id, or removes it. */
  set(id: string, instance: InstanceHeader | null): void {
    const before = this.#byId.get(id);
    if (before) this.#count(before, -1);
    if (instance) this.#count(instance, 1);
    if (instance) this.#byId.set(id, instance);
    else this.#byId.delete(id);
    this.revision++;
  }

  /** Returns whether a process has several ids, which a report counts once. */
  get hasEarlierIds(): boolean {
    return this.#group().size > 0;
  }

  /** Returns by how many the covered ids that serve exceed their processes. */
  countRepeats(covers: Covers): number {
    const serves = (each: InstanceHeader): boolean => isServing(each) && covers(each.registration.metadata.environment);
    return [...this.#group().values()].flat().reduce((sum, ids) => sum + Math.max(0, ids.filter(serves).length - 1), 0);
  }

  #count(instance: InstanceHeader, change: 1 | -1): void {
    if (instance.maintenance?.draining) this.draining += change;
    const address = instance.registration.permanent && addressOf(locatedOf(instance));
    if (!address) return;
    const instances = this.#atAddress.get(address) ?? new Set();
    this.#atAddress.set(address, instances);
    if (change > 0) instances.add(instance);
    else instances.delete(instance);
    if (instances.size > 1 || this.#repeated.has(address)) this.#changed.add(address);
  }

  #group(): ReadonlyMap<string, InstanceHeader[][]> {
    if (this.size > maxGroupedIds) return new Map();
    for (const address of this.#changed) {
      const processes = findRepeatedProcesses([...(this.#atAddress.get(address) ?? [])]);
      if (processes.length > 0) this.#repeated.set(address, processes);
      else this.#repeated.delete(address);
    }
    this.#changed.clear();
    return this.#repeated;
  }
}

/** Returns a listing that begins with these instances, or none if they are too many to be counted as processes. */
export function listingOf(instances: Iterable<InstanceHeader>, size: number): PastListing | undefined {
  if (size > maxGroupedIds) return undefined;
  const listing = new PastListing();
  for (const instance of instances) listing.set(instance.registration.id, instance);
  return listing;
}
