import { isProbed } from '../../../shared/replicated/checks/checks.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Row } from './rows.ts';

const none: ReadonlySet<number> = new Set();

/**
 * Indexes the leases of instances whose health checks the members probe, and of instances registered through Consul's
 * API.
 */
export class CheckedInstances {
  readonly #probed = new Set<number>();
  #failing = 0;
  /** Most keys have only one lease, for which a set would take ten times the memory. */
  readonly #byConsulKey = new Map<string, number | Set<number>>();

  get probed(): ReadonlySet<number> {
    return this.#probed;
  }

  /** The number of instances with a failing probe. */
  get failing(): number {
    return this.#failing;
  }

  /** @param key a key that `consulKey` has built */
  withConsulKey(key: string): ReadonlySet<number> {
    const leases = this.#byConsulKey.get(key) ?? none;
    return typeof leases === 'number' ? new Set([leases]) : leases;
  }

  add(instance: Row): void {
    const { leaseId, registration } = instance;
    if (registration.profile.isProbed) this.#probed.add(leaseId);
    this.#failing += failing(instance);
    for (const key of registration.consulKeys ?? []) {
      const leases = this.#byConsulKey.get(key);
      this.#byConsulKey.set(
        key,
        typeof leases === 'number' ? new Set([leases, leaseId]) : (leases?.add(leaseId) ?? leaseId),
      );
    }
  }

  /** Only the failing count needs an update, because the definitions of the checks never change under one lease. */
  replace(before: InstanceHeader, after: InstanceHeader): void {
    if (before.checks !== after.checks) this.#failing += failing(after) - failing(before);
  }

  remove(instance: Row): void {
    const { leaseId, registration } = instance;
    this.#probed.delete(leaseId);
    this.#failing -= failing(instance);
    for (const key of registration.consulKeys ?? []) {
      const leases = this.#byConsulKey.get(key);
      const isEmpty = typeof leases === 'object' ? leases.delete(leaseId) && leases.size === 0 : leases === leaseId;
      if (isEmpty) this.#byConsulKey.delete(key);
    }
  }
}

function failing({ registration, checks }: InstanceHeader): number {
  return registration.checks?.some((check, at) => isProbed(check) && checks?.[at]?.status === 'critical') ? 1 : 0;
}
