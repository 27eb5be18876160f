/** Decides which parts of its saved state an agent can still trust when it starts. */

import type { HostNode } from '../../shared/model/nodes/node-records.ts';
import { nodeCriticalSeconds, nodeHeartbeatSeconds } from '../../shared/model/nodes/node-times.ts';
import { readReason, writeReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { plainReasons } from '../containers/states.ts';
import { noCurrentResult, type SavedResult, subjectOf } from './check-runner.ts';
import { isEngineCheck, type OwnedCheck } from './definitions.ts';
import type { Inventory } from './inventory.ts';
import { comesFrom } from './origins.ts';
import type { SavedInstance } from './slot.ts';
import type { Opened, Saved } from './store.ts';

/** After a stop of this length, the members may have taken the node's services out of lookups. */
const longStopMs = (nodeCriticalSeconds - nodeHeartbeatSeconds) * 1_000;

/** Returns the saved address, unless the state was copied from another agent on the same kernel. */
export function formerAddress(opened: Opened | null): string | undefined {
  return opened?.isCopy && opened.isSameBoot ? undefined : opened?.saved.node.address;
}

/** Containers share the boot id of their kernel, so an equal boot id does not show that this machine saved the state. */
export function canBeClone({ saved, isCopy }: Opened, { name, address }: HostNode): boolean {
  // The state that is taken over from Consul has no instances.
  if (saved.instances.length === 0) return false;
  return saved.node.address === address ? isCopy === true && saved.node.name !== name : isCopy !== false;
}

/** Returns the instances with which the registrar starts. */
export function firstInstances(
  saved: Saved | undefined,
  inventory: Inventory,
  keepsLeases: boolean,
  followsContainers = false,
): readonly SavedInstance[] {
  const instances = new Map(
    saved?.instances.map((each) => [each.key, keepsLeases ? each : { ...each, target: undefined }]),
  );
  for (const { id: key, token } of inventory.record.services) instances.set(key, { ...instances.get(key), key, token });
  const reason = followsContainers ? plainReasons.gone : plainReasons.disabled;
  for (const former of saved?.inventory.services ?? []) {
    const { id: key, body: service } = former;
    if (comesFrom('container', former) && !inventory.service(key))
      instances.set(key, { ...instances.get(key), key, endings: [{ service, reason }] });
  }
  return [...instances.values()];
}

/** Says in the reason of an unreported stop that the host has rebooted since, so that the registry awaits the instance. */
export function withBootInReason(reason: string): string {
  return readReason(reason)?.kind === 'stopped' ? writeReason({ kind: 'stopped-before-boot' }) : reason;
}

export function withBootInEndings(instance: SavedInstance): SavedInstance {
  const endings = instance.endings?.map((each) => ({ ...each, reason: withBootInReason(each.reason) }));
  return endings ? { ...instance, endings } : instance;
}

/**
 * After a short stop, all results count, and each TTL begins again because its program could not report. After a long
 * stop, only failures count, and the reports whose TTL has not expired.
 */
export function currentResults(opened: Opened, checks: readonly OwnedCheck[]): readonly SavedResult[] {
  const { saved, stoppedMs = 0, ageMs: sinceSaveMs = 0 } = opened;
  if (stoppedMs < longStopMs) return saved.results.map((result) => ({ ...result, ageMs: 0 }));
  const results = new Map(saved.results.map((result) => [result.subject, result]));
  return checks.flatMap((check): SavedResult[] => {
    const subject = subjectOf(check);
    const result = results.get(subject);
    if ((result?.status ?? check.initialStatus) === 'critical') return result ? [{ ...result, ageMs: 0 }] : [];
    const ageMs = (result?.ageMs ?? 0) + sinceSaveMs;
    const isCurrent = result && check.kind === 'ttl' && !isEngineCheck(check) && ageMs < check.options.timeout * 1_000;
    return [isCurrent ? { ...result, ageMs } : { subject, ...noCurrentResult, hasPassed: result?.hasPassed }];
  });
}
