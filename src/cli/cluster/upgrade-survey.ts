/** Collects what `upgrade-checks.ts` needs to know of the instances in a cluster of 0.9.0. */

import { type Placed, placedOf } from '../../shared/model/selector/reach.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { hostOf } from '../../shared/replicated/nodes/hosts.ts';
import { nodeNameOf, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import type { Environment, InstanceRecord } from '../../shared/replicated/records.ts';

/** This summary stays small however many instances the service has. */
export interface Service {
  readonly name: string;
  /** The local instances. One entry stands for all that `reachOf` cannot tell apart. */
  readonly placed: Placed[];
  /** The environments that have an instance in any region. Unlabelled instances count as production. */
  readonly environments: Set<string>;
  /** The environments that keep the name without an instance. */
  readonly keepers: Set<string>;
  /** When the oldest local instance without a label has registered. It is 0 if one of them is permanent. */
  unlabelledSinceMs: number;
}

/** The instances of one service that have one label, and that a client may have registered for its own process. */
export interface Program {
  readonly name: string;
  readonly environment: Environment;
  readonly dependencies: Set<string>;
  readonly hosts: Set<string>;
}

export class UpgradeSurvey {
  readonly services = new Map<string, Service>();
  readonly programs = new Map<string, Program>();
  /** The labels of the services that the host agent of each machine has registered. */
  readonly #labelsOfAgents = new Map<string, Set<Environment | undefined>>();

  add(record: InstanceRecord): void {
    const { name, metadata, claims = [] } = record;
    if (name === membersService || standsForNodes(name)) return;
    const service = this.services.getOrInsertComputed(name, () => ({
      name,
      placed: [],
      environments: new Set(),
      keepers: new Set(),
      unlabelledSinceMs: Number.POSITIVE_INFINITY,
    }));
    const environment = metadata.environment ?? 'production';
    service.environments.add(environment);
    service.keepers.delete(environment);
    for (const each of claims) if (!service.environments.has(each)) service.keepers.add(each);
    if (record.datacenter !== undefined) return;

    const placed = placedOf(record);
    const isAlike = (other: Placed) =>
      other.environment === placed.environment && other.sharedWith === placed.sharedWith;
    if (!service.placed.some(isAlike)) service.placed.push(placed);
    if (!metadata.environment) {
      const sinceMs = record.permanent ? 0 : Date.parse(record.registered_at);
      service.unlabelledSinceMs = Math.min(service.unlabelledSinceMs, sinceMs);
    }
    this.#addRegistrant(record);
  }

  /** A host agent does not report its environment, but it gives that label to all its services that name none. */
  environmentOfAgent(host: string): Environment | undefined {
    const labels = [...(this.#labelsOfAgents.get(host) ?? [])];
    return labels.length === 1 ? labels[0] : undefined;
  }

  #addRegistrant(record: InstanceRecord): void {
    const { name, metadata, permanent, source } = record;
    const { environment, dependencies = [] } = metadata;
    const host = hostOf({ ...record, checks: undefined });
    if (nodeNameOf(record) !== undefined) {
      if (host !== undefined) this.#labelsOfAgents.getOrInsert(host, new Set()).add(environment);
    } else if (environment && !permanent && source === undefined) {
      const program = this.programs.getOrInsertComputed(`${name} ${environment}`, () => ({
        name,
        environment,
        dependencies: new Set(),
        hosts: new Set(),
      }));
      for (const each of dependencies) program.dependencies.add(each);
      if (host !== undefined) program.hosts.add(host);
    }
  }
}
