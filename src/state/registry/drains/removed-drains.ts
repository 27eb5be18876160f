/** What the tombstone of an instance keeps of its drain and its weight, and who gets them back. */

import { createHash } from 'node:crypto';
import { copyOf } from '../../../shared/base/text/own-copy.ts';
import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import { siteOf } from '../../../shared/replicated/drains/addresses.ts';
import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { Instance, Tombstone } from '../../../shared/replicated/machine.ts';
import {
  type DrainHolder,
  defaultWeight,
  holdersOf,
  inService,
  storedMaintenance,
} from '../../../shared/replicated/maintenance.ts';
import { isNodeInstance } from '../../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { withWeightOf } from '../maintenance-changes.ts';
import { drainAfterRemoval, heldOnlyBy, withDrain } from './holders.ts';
import { afterBoot } from './hosted-drains.ts';
import type { Now } from './turns.ts';

/** Tombstones must stay small, so they keep a hash in place of a user's text. */
export const shortHashOf = (text: string): string => createHash('sha256').update(text).digest('base64url').slice(0, 12);

/** Identifies the site of an instance. */
export function siteHashOf(registration: Registration): string | undefined {
  const site = siteOf(registration);
  return site && shortHashOf(site);
}

/**
 * The services of a node get its drain from the node's own instance, and an agent sends its maintenance again. But a service
 * that leaves during a reboot may return after the node's own proof, and still owes its proof then.
 */
function lastingHolders(cause: Tombstone['cause'], isNode: boolean): readonly DrainHolder[] {
  if (cause === 'deregistered') return isNode ? [] : ['node-restart'];
  return isNode ? ['operator', 'node', 'node-restart'] : ['operator', 'node-restart'];
}

/** Among the tokens of nodes, only that of the instance's own node may end the drain that it leaves. */
export function nodeOfRemains({ registration, maintenance }: Instance): Pick<Tombstone, 'node'> {
  const node = maintenance && owningNodeOf(registration);
  if (!node) return {};
  // No node has a longer name than 253 characters, so the rest of such a value decides nothing.
  return { node: node.length > 254 ? copyOf(node.slice(0, 254)) : node };
}

export function remainsOf(
  instance: Instance,
  cause: Tombstone['cause'],
  reason?: string,
): Pick<Tombstone, 'drain' | 'kept'> {
  const { registration, maintenance } = instance;
  if (!maintenance) return {};
  const { environment } = registration.metadata;
  const metadata = environment ? { environment } : {};
  const settings = drainAfterRemoval(maintenance);
  const place = settings?.run && siteHashOf(registration);
  const drain = settings && { drain: { settings, metadata, ...(place && { place }) } };
  const hosted = registration.compat?.consul.hosted;
  // A client of Consul's API sends no lease id, so nothing would show that the same process has returned.
  if (registration.compat && !hosted) return { ...drain };

  const isNode = isNodeInstance(registration);
  // An agent gives a reason if a process has ended. As after an expiry, nobody has withdrawn the service, and it may return.
  const lasting = lastingHolders(hosted && reason && !isNode ? 'expired' : cause, isNode);
  const holders = holdersOf(maintenance).filter(
    (each) => lasting.includes(each) && !holdersOf(settings).includes(each),
  );
  const dropsWeight =
    cause !== 'expired' || maintenance.weight === (withWeightOf(registration, undefined)?.weight ?? defaultWeight);
  if (holders.length === 0 && dropsWeight) return { ...drain };
  const held = heldOnlyBy({ ...maintenance, weight: defaultWeight, ...(drain && { note: undefined }) }, holders);
  const kept = {
    metadata,
    ...(held && { settings: held }),
    ...(!dropsWeight && { weight: maintenance.weight }),
    ...(isNode && hosted?.claim !== undefined && { claim: hosted.claim }),
  };
  return { ...drain, kept };
}

/**
 * Returns the settings of an instance that registers after its removal.
 * @param own the settings from the registration and from the instance's node
 * @param leaseId the last lease id that the client has sent
 */
export function withRemains(
  own: Instance['maintenance'],
  tombstone: Tombstone | undefined,
  { compat }: Registration,
  leaseId: number | undefined,
  now: Now,
): Instance['maintenance'] {
  if (!tombstone) return own;
  const { drain, kept } = tombstone;
  // The id of a host agent's instance belongs to its node.
  const isSame = leaseId === tombstone.leaseId || compat?.consul.hosted !== undefined;
  if (!kept || !isSame) return withDrain(own, drain?.settings);
  const weighted = kept.weight ? storedMaintenance({ ...(own ?? inService), weight: kept.weight }) : own;
  const holders = holdersOf(kept.settings).filter((each) => !holdersOf(own).includes(each));
  const held = afterBoot(kept.settings && heldOnlyBy(kept.settings, holders), now);
  return withDrain(withDrain(weighted, held), drain?.settings);
}

/** A registration takes or discards what a removed instance has left, so it needs the rights for that environment. */
export function protectedRemainsOf(tombstone: Tombstone | undefined, has: Capabilities): Tombstone['drain' | 'kept'] {
  return has.keptDrains ? (tombstone?.drain ?? tombstone?.kept) : undefined;
}
