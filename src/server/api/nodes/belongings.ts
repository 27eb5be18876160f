/** Finds what goes with a node when it is removed. The names of nodes are in lower case here. */

import { longStep, slice } from '../../../shared/base/slices.ts';
import { formatList } from '../../../shared/base/text/formats.ts';
import type { CompatService, ListingView } from '../../../shared/model/consul/compat-service.ts';
import { byOwningNode } from '../../../shared/model/consul/instance-indexes.ts';
import { isExternal } from '../../../shared/model/nodes/node-records.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { owningNodeOf, owningNodeOfSession } from '../../../shared/replicated/access/node-limits.ts';
import { standingOf } from '../../../shared/replicated/conditions.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Session } from '../../../shared/replicated/keys/sessions.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { isHosted } from '../../../shared/replicated/owners.ts';
import type { Services } from '../operation-context.ts';

/** The node's own instance comes last, so that the node stays listed if its removal is interrupted. */
export async function instancesOfNode(
  compat: CompatService,
  node: string,
  options: ServedOptions,
): Promise<readonly Instance[]> {
  const view: ListingView<readonly Instance[]> = {
    key: `instances that belong to ${node}`,
    *make(instances) {
      const found: Instance[] = [];
      for (const instance of instances) {
        if (slice.isOver(longStep)) yield;
        if (owningNodeOf(instance.registration) === node) found.push(instance);
      }
      return found.sort(
        (a, b) => Number(standsForNodes(a.registration.name)) - Number(standsForNodes(b.registration.name)),
      );
    },
    // Objects take several times the memory of their JSON.
    bytesOf: (found) => 4 * JSON.stringify(found).length,
  };
  return (await compat.listing({ of: 'indexed', lookups: [{ index: byOwningNode, key: node }] }, view, options)).value;
}

/** Omits the sessions of clients without an agent, which only have the name of a member. */
export async function sessionsOfNode(
  { compat, cluster }: Services,
  node: string,
  options: ServedOptions,
): Promise<readonly Session[]> {
  const named = (await compat?.sessions?.read({ node }, options))?.sessions ?? [];
  const owned = named.filter((session) => owningNodeOfSession(session) === node);
  if (owned.length === named.length) return owned;
  const { members } = await cluster.status(options);
  return members.some(({ id }) => id.toLowerCase() === node) ? owned : named;
}

/** Whether the instance is up, drained or not, and needs no host agent for that. */
export function isUpWithoutAgent(instance: Instance): boolean {
  return !isHosted(instance.registration) && standingOf({ ...instance, maintenance: undefined }).serves;
}

/**
 * A permanent entry that nothing observes stays up for ever, which is no sign of life. A service from Consul's agent API
 * counts even without a check, because its program deregisters it when it stops.
 */
function showsLife(instance: Instance): boolean {
  const { permanent, compat, checks = [] } = instance.registration;
  const isOfProgram = !permanent || (compat !== undefined && !isExternal(instance.registration));
  return isUpWithoutAgent(instance) && (isOfProgram || checks.length > 0);
}

const maxNamedInRefusal = 10;

/** @throws RegistryError `validation_error` if an instance or a session shows that programs still run on the node */
export function refuseNodeInUse(node: string, instances: readonly Instance[], sessions: readonly Session[]): void {
  const alive = [
    ...instances.filter(showsLife).map(({ registration: { name, id } }) => `instance ${name}/${id}`),
    ...sessions.filter(({ lifeMs }) => lifeMs !== null).map(({ id }) => `session ${id}`),
  ];
  if (alive.length === 0) return;
  throw new RegistryError(
    'validation_error',
    `The node ${node} is still in use: ${formatList(alive, { most: maxNamedInRefusal })}. Stop these programs, and remove their instances and sessions or wait until those time out. To end only the host's access, use "chora-manifest token delete".`,
  );
}
