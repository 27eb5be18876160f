import { isProbed } from '../../model/checks/checks.ts';
import { consulKey, keyOfExternalNode, keyOfNode } from '../../model/compat.ts';
import { nodeOf } from '../../model/consul/shown-service.ts';
import type { Instance } from '../../model/machine.ts';
import type { Registration } from '../../model/records.ts';

const none: ReadonlySet<number> = new Set();

/**
 * Indexes the leases of instances whose health checks the members probe, and of instances registered through Consul's
 * API.
 */
export class CheckedInstances {
  readonly #probed = new Set<number>();
  #failing = 0;
  readonly #byConsulKey = new Map<string, Set<number>>();

  get probed(): ReadonlySet<number> {
    return this.#probed;
  }

  /** The number of instances with a failing probe. */
  get failing(): number {
    return this.#failing;
  }

  /** @param key a key that `consulKey` has built */
  withConsulKey(key: string): ReadonlySet<number> {
    return this.#byConsulKey.get(key) ?? none;
  }

  add(instance: Instance): void {
    const { leaseId, registration } = instance;
    if (registration.origin) this.#probed.add(leaseId);
    this.#failing += failing(instance);
    for (const key of keysOf(registration)) {
      this.#byConsulKey.set(key, (this.#byConsulKey.get(key) ?? new Set<number>()).add(leaseId));
    }
  }

  /** Only the failing count needs an update, because the definitions of the checks never change under one lease. */
  replace(before: Instance, after: Instance): void {
    if (before.checks !== after.checks) this.#failing += failing(after) - failing(before);
  }

  remove(instance: Instance): void {
    const { leaseId, registration } = instance;
    this.#probed.delete(leaseId);
    this.#failing -= failing(instance);
    for (const key of keysOf(registration)) {
      const leases = this.#byConsulKey.get(key);
      if (leases?.delete(leaseId) && leases.size === 0) this.#byConsulKey.delete(key);
    }
  }
}

function failing({ registration, checks }: Instance): number {
  return registration.checks?.some((check, at) => isProbed(check) && checks?.[at]?.status === 'critical') ? 1 : 0;
}

/** The instance of a source belongs to no agent of this cluster, so a client can register the same Consul id beside it. */
function keysOf({ compat, checks, source }: Registration): readonly string[] {
  if (!compat || source) return [];
  const { agent, id, others, checks: details } = compat.consul;
  // Each instance of a node has the checks of the node, so their ids name no instance.
  const ofChecks = checks?.flatMap((check, at) => (details[at]?.ofNode ? [] : consulKey(agent, 'check', check.id)));
  const ofNode = others.Node ? [keyOfNode(nodeOf(compat.consul).name)] : [];
  if (compat.consul.external && id === '') return [consulKey(agent), keyOfExternalNode(agent), ...ofNode];
  return [consulKey(agent), consulKey(agent, 'service', id), ...(ofChecks ?? []), ...ofNode];
}
