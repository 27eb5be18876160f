/** The one rule by which the overview and `why` decide that silent instances probably have one cause. */

import { groupingBy, type Sliced, slice } from '../../shared/base/slices.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import { hostOf } from '../../shared/replicated/nodes/hosts.ts';
import { nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';

/** Fewer services or hosts than this can fall silent together by chance, or because one needs the other. */
const minGroupSize = 3;

/**
 * If only the responses are lost, an agent tries one member after another, and its heartbeats still arrive on the
 * connections that are open. So the members can hear one agent this much longer than another.
 */
const failoverSeconds = 8;

export interface SilentGroup {
  readonly instances: readonly Instance[];
  readonly services: ReadonlySet<string>;
  readonly nodes: ReadonlySet<string>;
  /** The names for people. The list has `undefined` if the host of an instance is not known. */
  readonly hosts: readonly (string | undefined)[];
}

/** Returns the groups that share either a host or their way to the registry. Other instances are omitted. */
export function* groupingSilent(instances: readonly Instance[]): Sliced<SilentGroup[]> {
  const groups: SilentGroup[] = [];
  for (const together of yield* splittingByTime(instances)) {
    const group = yield* summarizing(together);
    const { services, nodes, hosts } = group;
    const hasManyHosts = (hosts.includes(undefined) ? together : hosts).length >= minGroupSize;
    const hasManyNodes = nodes.size > 1 && together.length >= minGroupSize;
    if (services.size >= minGroupSize || (hasManyHosts && services.size > 1) || hasManyNodes) {
      groups.push(group);
      continue;
    }
    for (const [host, ofHost] of yield* groupingBy(together, ({ registration }) => hostOf(registration))) {
      const part = yield* summarizing(ofHost);
      if (host !== undefined && part.services.size > 1) groups.push(part);
    }
  }
  return groups;
}

export function* summarizing(instances: readonly Instance[]): Sliced<SilentGroup> {
  const [services, nodes] = [new Set<string>(), new Set<string>()];
  const names = new Map<string | undefined, string | undefined>();
  for (const { registration } of instances) {
    if (slice.isOver()) yield;
    const [node, host] = [nodeNameOf(registration), hostOf(registration)];
    services.add(registration.name);
    if (node !== undefined) nodes.add(node);
    names.set(host, node ?? names.get(host) ?? host);
  }
  return { instances, services, nodes, hosts: [...names.values()] };
}

interface Period {
  readonly instances: Instance[];
  dueSecond: number;
}

/**
 * An instance fell silent between its last heartbeat and the next one. The periods of one part have a second in common,
 * except that agents can be `failoverSeconds` late.
 */
function* splittingByTime(instances: readonly Instance[]): Sliced<Instance[][]> {
  const bySecond = yield* groupingBy(instances, ({ lastHeartbeatMs }) => Math.floor(lastHeartbeatMs / 1_000));
  const parts: Period[] = [];
  let ofAgents: Period | undefined;
  for (const [second, heard] of [...bySecond].sort(([one], [other]) => one - other)) {
    for (const instance of heard) {
      if (slice.isOver()) yield;
      const hasAgent = nodeNameOf(instance.registration) !== undefined;
      if (hasAgent && ofAgents && second <= ofAgents.dueSecond + failoverSeconds) {
        ofAgents.instances.push(instance);
        continue;
      }
      let part = parts.at(-1);
      if (!part || second > part.dueSecond) {
        part = { instances: [], dueSecond: Number.POSITIVE_INFINITY };
        parts.push(part);
      }
      part.instances.push(instance);
      part.dueSecond = Math.min(part.dueSecond, second + instance.registration.ttl.heartbeat_interval + 1);
      if (hasAgent) ofAgents = part;
    }
  }
  return parts.map((part) => part.instances);
}

/** An instance that has reached the registry after a mass silence was recorded is no part of that silence. */
export function isSilentSince({ lastHeartbeatMs }: Instance, recordedAt: string): boolean {
  return lastHeartbeatMs <= Date.parse(recordedAt);
}
