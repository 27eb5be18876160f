/** Finds the instances that fell silent together, so that the overview can name their one cause. */

import { type Sliced, slice } from '../base/slices.ts';
import { leadingNames } from '../base/top-n.ts';
import { endpointsOf } from '../model/endpoints.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import { nodeNameOf } from '../model/nodes/nodes.ts';
import type { Overview, Silence } from '../model/overview.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { formatTimestamp } from '../registry/catalog/views.ts';
import { lastFailedCheckOf } from '../registry/presumptions.ts';
import { unhealthySince } from './verdict/endings.ts';
import { tallying } from './verdict/tally.ts';
import { counted } from './why/sentences.ts';

/** Instances fell silent together if their last heartbeats are at most this far apart. */
const togetherMs = 15_000;

const maxSilences = 10;
const maxNames = 100;
const maxNamedHosts = 5;

/** Fewer instances can fall silent together by chance, unless they share a host. */
const leastOnSeveralHosts = 3;

interface Group {
  readonly heardMs: number;
  readonly instances: Instance[];
}

export class Silences {
  /** The silent instances by the second of their last heartbeat. */
  readonly #bySecond = new Map<number, Instance[]>();

  /** @param removals the crashes and expiries of the service that count as failures */
  *adding(service: ListedService | undefined, removals: readonly RegistryEvent[]): Sliced<void> {
    for (const { unhealthy } of service ? (yield* tallying(service)).values() : []) {
      for (const id of unhealthy) {
        const instance = service?.find(id)?.instance;
        if (instance) this.#add(instance);
        if (slice.isOver()) yield;
      }
    }
    for (const { type, instance } of removals) {
      if (type === 'expired') this.#add(instance);
      if (slice.isOver()) yield;
    }
  }

  #add(instance: Instance): void {
    if (instance.registration.source || instance.maintenance?.draining || lastFailedCheckOf(instance)) return;
    const second = Math.floor(instance.lastHeartbeatMs / 1_000);
    const others = this.#bySecond.get(second);
    if (others) others.push(instance);
    else this.#bySecond.set(second, [instance]);
  }

  *describing(nowMs: number): Sliced<Pick<Overview, 'silences'>> {
    const groups: Group[] = [];
    for (const [second, instances] of [...this.#bySecond].sort(([one], [other]) => one - other)) {
      const last = groups.at(-1);
      if (last && second * 1_000 - last.heardMs <= togetherMs) for (const each of instances) last.instances.push(each);
      else groups.push({ heardMs: second * 1_000, instances });
      if (slice.isOver(instances.length)) yield;
    }
    const silences: Silence[] = [];
    for (const { instances } of groups.sort((one, other) => other.instances.length - one.instances.length)) {
      const silence = yield* describingGroup(instances, nowMs);
      if (silence && silences.push(silence) === maxSilences) break;
    }
    return silences.length > 0 ? { silences } : {};
  }
}

/** Returns `null` if the problem of one service or of one node says as much. */
function* describingGroup(instances: readonly Instance[], nowMs: number): Sliced<Silence | null> {
  const [services, hosts, nodes] = [new Set<string>(), new Set<string | undefined>(), new Set<string | undefined>()];
  let sinceMs = nowMs;
  for (const instance of instances) {
    if (slice.isOver()) yield;
    const { registration } = instance;
    const node = nodeNameOf(registration);
    services.add(registration.name);
    nodes.add(node);
    if (hosts.size <= maxNamedHosts && !hosts.has(undefined))
      hosts.add(node ?? endpointsOf(registration.interfaces)[0]?.host);
    sinceMs = Math.min(sinceMs, unhealthySince(instance));
  }
  const isOneHost = hosts.size === 1 && !hosts.has(undefined);
  if (nodes.size === 1 && (services.size === 1 || !nodes.has(undefined))) return null;
  if (!isOneHost && instances.length < leastOnSeveralHosts) return null;
  const where = hosts.has(undefined) || hosts.size > maxNamedHosts ? '' : ` on ${[...hosts].sort().join(', ')}`;
  const named = [...nodes].filter((node) => node !== undefined);
  const suspect = isOneHost ? 'that host' : 'what they share, such as the network, a proxy or a certificate';
  return {
    text: `${instances.length} instances of ${counted(services.size, 'service')}${where} fell silent together. Check ${suspect}.`,
    since: formatTimestamp(Math.round(sinceMs)),
    instances: instances.length,
    services: leadingNames([...services], maxNames),
    ...(named.length > 0 && { silent_nodes: leadingNames(named, maxNames) }),
  };
}
