import { isServing } from '../../shared/replicated/conditions.ts';
import { isCompared, maxGroupedIds, processOf, sharedAddressOf } from '../../shared/replicated/drains/processes.ts';
import { type InstanceHeader, unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { Covers } from './subject.ts';
import type { ListedIds } from './verdict/surplus-ids.ts';

interface Process {
  readonly ids: Set<InstanceHeader>;
  readonly environment: Environment | undefined;
  /** How many of the ids serve, and for how many of them `isCompared` is true. */
  serving: number;
  compared: number;
}

/** The instances of one service at some time of its history. It knows their processes, and a change takes constant time. */
export class PastListing implements ListedIds {
  revision = 0;
  draining = 0;
  readonly #byId = new Map<string, InstanceHeader>();
  /** The only instance at each address, which is not parsed. The value is `null` once an address has had several. */
  readonly #alone = new Map<string, InstanceHeader | null>();
  readonly #processes = new Map<string, Process>();
  readonly #repeated = new Set<Process>();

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
    return this.size <= maxGroupedIds && this.#repeated.size > 0;
  }

  repeatedProcesses(): InstanceHeader[][] {
    return Array.from(this.#repeated, ({ ids }) => [...ids]);
  }

  /** Returns by how many the covered ids that serve exceed their processes. */
  countRepeats(covers: Covers): number {
    const processes = this.hasEarlierIds ? [...this.#repeated] : [];
    return processes.reduce((sum, each) => sum + (covers(each.environment) ? Math.max(0, each.serving - 1) : 0), 0);
  }

  #count(instance: InstanceHeader, change: 1 | -1): void {
    if (instance.maintenance?.draining) this.draining += change;
    const address = sharedAddressOf(instance);
    if (!address) return;
    const alone = this.#alone.get(address);
    if (alone === undefined) this.#alone.set(address, instance);
    else if (alone === instance) this.#alone.delete(address);
    else {
      this.#alone.set(address, null);
      for (const each of alone ? [alone, instance] : [instance]) this.#countInProcess(each, change);
    }
  }

  #countInProcess(instance: InstanceHeader, change: 1 | -1): void {
    const registration = unpackRegistration(instance.registration);
    const key = processOf(registration);
    if (key === undefined) return;
    const { environment } = registration.metadata;
    const process = this.#processes.get(key) ?? { ids: new Set(), environment, serving: 0, compared: 0 };
    this.#processes.set(key, process);
    process.ids[change > 0 ? 'add' : 'delete'](instance);
    if (isServing(instance)) process.serving += change;
    if (isCompared(registration)) process.compared += change;
    this.#repeated[process.ids.size > 1 && process.compared > 0 ? 'add' : 'delete'](process);
  }
}

/** Returns a listing that begins with these instances, or none if they are too many to be counted as processes. */
export function listingOf(instances: Iterable<InstanceHeader>, size: number): PastListing | undefined {
  if (size > maxGroupedIds) return undefined;
  const listing = new PastListing();
  for (const instance of instances) listing.set(instance.registration.id, instance);
  return listing;
}
