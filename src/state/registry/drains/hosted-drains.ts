/** What a registration by a host agent does to the drain of its node, and to the results of the checks. */

import { isPartOfNode } from '../../../shared/replicated/consul/compat.ts';
import { holdMsOf, isSilentFor, resumedHoldMsOf, vouchedMsOf } from '../../../shared/replicated/drains/proof.ts';
import { defaultDueMs } from '../../../shared/replicated/drains/runs.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { holdersOf, storedMaintenance } from '../../../shared/replicated/maintenance.ts';
import { claimOf } from '../../../shared/replicated/nodes/name-claims.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { anyNodeNamed } from '../catalog/node-instances.ts';
import { instanceOf } from '../catalog/packed-registration.ts';
import { withWeightOf } from '../maintenance-changes.ts';
import type { Tombstones } from '../memories.ts';
import { yieldsToNode } from '../yielding-previews.ts';
import { heldOnlyBy, withDrain, without } from './holders.ts';
import type { Now } from './turns.ts';

/** A check that runs rarely, and that has passed since the boot, keeps its instance drained for at most this time. */
const maxHoldMs = 300_000;

/** Whether the agent has registered the listed instance in another boot of its machine, or on another machine. */
export function isOfOtherBoot(listed: Instance, registration: Registration): boolean {
  return isOtherClaim(claimOf(listed.registration), registration);
}

function isOtherClaim(earlier: string | undefined, registration: Registration): boolean {
  const claim = claimOf(registration);
  return earlier !== undefined && claim !== undefined && earlier !== claim;
}

/**
 * Returns the maintenance settings after a registration through Consul's API. The proof of a node's restart begins with the
 * next boot, in the log entry that also discards the old results. A new instance of a drained node gets the drain of the
 * node, even if the node has expired.
 */
export function maintenanceAfterRegistration(
  registration: Registration,
  before: Instance | undefined,
  catalog: ReadonlyCatalog,
  tombstones: Pick<Tombstones, 'ofNode'>,
  now: Now,
): Instance['maintenance'] {
  const own = withWeightOf(registration, before);
  if (before) return isOfOtherBoot(before, registration) ? afterBoot(own, now) : own;
  const consul = registration.compat?.consul;
  if (!consul || !isPartOfNode(registration)) return own;
  const node = listedNode(consul.agent, catalog) ?? tombstones.ofNode(consul.agent)?.kept;
  const drain = isOtherClaim(node?.claim, registration) ? afterBoot(node?.settings, now) : node?.settings;
  // The restart of a node waits for no preview, and its token may lack the right to end the drain of one.
  const joinsRestart = !yieldsToNode(registration, now.has);
  // The agent sends its own maintenance with each instance, so that is not copied.
  const ofNode = holdersOf(drain).filter((each) => each === 'node' || (each === 'node-restart' && joinsRestart));
  return withDrain(own, drain && heldOnlyBy(drain, ofNode));
}

/** Returns whether an instance has registered on a drained node, and still has the drain that it took from that node. */
export function hasDrainFromNode({ maintenance, registeredAtMs }: Instance): boolean {
  return holdersOf(maintenance).includes('node') && registeredAtMs >= (maintenance?.drainedAtMs ?? 0);
}

/** Returns the settings with which the drain of a node's restart only waits for its proof. */
export function afterBoot(stored: Instance['maintenance'], { has, wallMs }: Now): Instance['maintenance'] {
  if (!stored || !has.restartRuns) return without(stored, 'node-restart');
  const startedAtMs = stored.drainedAtMs ?? wallMs;
  const run = stored.nodeRun ?? {
    id: '',
    startedAtMs,
    dueAtMs: startedAtMs + defaultDueMs,
    aliveUntilMs: 0,
    holdMs: 0,
  };
  return storedMaintenance({ ...stored, nodeRun: { ...run, hasBooted: true } });
}

/**
 * Returns whether an instance has stayed up for long enough since the boot of its node. The members decide this, because a
 * reboot ends the command that began it. The checks of the node must pass too, but they observe no service, so an hourly
 * check of a disk does not lengthen the time.
 */
export function hasProvedBoot({ registration, maintenance, status, checks = [] }: Instance, { leaseMs }: Now): boolean {
  if (!maintenance?.nodeRun?.hasBooted || status !== 'up') return false;
  const holdMs = Math.max(maintenance.nodeRun.holdMs, checksHoldMsOf(registration));
  return checks.every(({ sinceLeaseMs }) => leaseMs - sinceLeaseMs >= holdMs);
}

/**
 * Returns the check states with which the proof of a boot omits the time before a late heartbeat of the agent. After a
 * silence, the checks also get the time to notice a failure again. The result is `undefined` if nothing changes.
 * @param before the instance before the heartbeat
 */
export function checksAfterLateHeartbeat(before: InstanceHeader, { has, leaseMs }: Now): Instance['checks'] {
  const { maintenance, status, checks = [], leaseRenewedAtMs } = before;
  if (!has.observedBoots || !maintenance?.nodeRun?.hasBooted || status !== 'up') return undefined;
  const [gapMs, intervalMs] = [leaseMs - leaseRenewedAtMs, before.registration.ttl.heartbeat_interval * 1_000];
  const lateMs = gapMs - vouchedMsOf(gapMs, intervalMs);
  if (lateMs <= 0) return undefined;
  const checksHoldMs = checksHoldMsOf(instanceOf(before).registration);
  const resumedSinceMs = leaseMs - Math.max(maintenance.nodeRun.holdMs, checksHoldMs) + resumedHoldMsOf(checksHoldMs);
  const postponed = (sinceMs: number): number =>
    isSilentFor(gapMs, intervalMs) ? Math.max(sinceMs + gapMs, resumedSinceMs) : sinceMs + lateMs;
  // No check of an instance that is up has failed, so only the proof reads these times.
  return checks.map((state) => ({ ...state, sinceLeaseMs: Math.min(leaseMs, postponed(state.sinceLeaseMs)) }));
}

function checksHoldMsOf(registration: Registration): number {
  const times = (registration.checks ?? []).map((check, at) => {
    const given = registration.compat?.consul.checks[at];
    if (given?.ofNode) return 0;
    const ownMs = holdMsOf({ ttl: registration.ttl, checks: [check] });
    // An agent probes at once after a boot, but only the whole TTL shows whether an initial status was true.
    return given?.kind === 'ttl' && given.status !== 'critical' ? ownMs : Math.min(ownMs, maxHoldMs);
  });
  return Math.max(0, ...times);
}

function listedNode(
  name: string,
  catalog: ReadonlyCatalog,
): { readonly settings: Instance['maintenance']; readonly claim: string | undefined } | undefined {
  const node = anyNodeNamed(catalog, name);
  return node && { settings: node.maintenance, claim: claimOf(node.registration) };
}
