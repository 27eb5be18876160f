/** An old id without heartbeats never expires, because its checks reach the new process. That process then has two ids. */

import { formatList } from '../../shared/base/text/formats.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import { isProbed, needsHeartbeats } from '../../shared/replicated/checks/checks.ts';
import { maxNamedInstances } from '../../shared/replicated/drains/guard.ts';
import { otherIdsOf, ownTargetsOf } from '../../shared/replicated/drains/processes.ts';
import { apartFrom, serverOf } from '../../shared/replicated/drains/servers.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import { agentCheckId } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { isAtSiteOf, newestOf } from './succession.ts';
import type { DrainRequest } from './target.ts';

const labelOf = ({ name, id }: InstanceRecord): string => `${name}/${id}`;

function probedHostsOf({ checks = [] }: InstanceRecord): readonly (string | undefined)[] {
  return checks.filter(isProbed).map(({ target }) => endpointOf(target)?.host);
}

function hasOwnHost(one: InstanceRecord, other: InstanceRecord): boolean {
  return probedHostsOf(one).some((host) => !probedHostsOf(other).includes(host));
}

/** Peers behind a load balancer can be probed at their own hosts. */
export function haveOwnHosts(one: InstanceRecord, other: InstanceRecord): boolean {
  return hasOwnHost(one, other) && hasOwnHost(other, one);
}

/** Heartbeats or a source would remove an old id. */
function mayBeOneProcess(older: InstanceRecord, newer: InstanceRecord): boolean {
  if (needsHeartbeats(older) || older.source || !isAtSiteOf(older, newer)) return false;
  return !haveOwnHosts(older, newer);
}

/** A host agent keeps an earlier id with a TTL check too, although the registry does not take that for the same process. */
function mayHaveOtherIds(record: InstanceRecord): boolean {
  return (
    record.process !== undefined || (record.checks?.[0]?.id === agentCheckId && !record.source && !serverOf(record))
  );
}

/** Works like `otherIdsOf`, and adds the ids that differ only in what a release can change, such as their tags or `Meta`. */
export function findLookalikes(own: InstanceRecord, instances: readonly InstanceRecord[]): InstanceRecord[] {
  if (!mayHaveOtherIds(own)) return [];
  const atSite = instances.filter((each) => each.id !== own.id && mayHaveOtherIds(each) && isAtSiteOf(own, each));
  return atSite.filter((each) => ownTargetsOf(each) === ownTargetsOf(own) && !haveOwnHosts(own, each));
}

const byAge = (one: InstanceRecord, other: InstanceRecord): readonly [older: InstanceRecord, newer: InstanceRecord] =>
  one.lease_id < other.lease_id ? [one, other] : [other, one];

/** Returns another id under which the process of `own` may keep its traffic. That id may also be a peer. */
function findSecondId(own: InstanceRecord, instances: readonly InstanceRecord[]): InstanceRecord | undefined {
  return apartFrom(own, instances).find(
    (other) => other.id !== own.id && !other.draining && mayBeOneProcess(...byAge(own, other)),
  );
}

const secondIdText = (own: InstanceRecord, other: InstanceRecord): string =>
  `${labelOf(other)} has the same address as ${labelOf(own)} and is not drained`;

export function findLookalikeInUse(
  own: InstanceRecord,
  instances: readonly InstanceRecord[],
): InstanceRecord | undefined {
  return newestOf(findLookalikes(own, instances).filter(({ draining }) => !draining));
}

/** Returns a warning if the drain of a restart has left an id in use that may belong to the same process. */
export function describeIdInUse(own: InstanceRecord, instances: readonly InstanceRecord[]): readonly string[] {
  const other = findLookalikeInUse(own, instances);
  if (!other) return [];
  return [
    `${secondIdText(own, other)}. If both ids are one process, it keeps its traffic and counts twice. Then give the host agent one_id_per_address`,
  ];
}

/** Returns the warning for a plain drain that has left a second id in use or covers further ids, and otherwise `null`. */
export function secondIdWarningOf(own: InstanceRecord, instances: readonly InstanceRecord[]): string | null {
  const other = findSecondId(own, instances) ?? findLookalikeInUse(own, instances);
  return other
    ? `${secondIdText(own, other)}. If both ids are one process, drain that id too`
    : describeSharedDrain(own, instances);
}

function describeSharedDrain(own: InstanceRecord, instances: readonly InstanceRecord[]): string | null {
  const labels = otherIdsOf(own, instances)
    .filter(({ draining }) => draining)
    .map(labelOf);
  if (labels.length === 0) return null;
  return `other ids at the address of ${labelOf(own)} are draining too: ${formatList(labels, { most: maxNamedInstances })}`;
}

/** @throws CommandError if the process of `own` may keep its traffic under another id */
export function refuseSecondId(own: InstanceRecord, instances: readonly InstanceRecord[], request: DrainRequest): void {
  const other = request.force ? undefined : findSecondId(own, instances);
  if (!other) return;
  const [older, newer] = byAge(own, other);
  throw new CommandError(
    `${secondIdText(own, other)}, so the command may stop a process that has traffic`,
    exitCodes.tooFewInstances,
    `if both ids are one process, run "chora-manifest deregister ${shellWord(labelOf(older))}", and restart it with the id ${newer.id}. If they are two processes, give each one heartbeats or a check of its own host, or add --force, which also ignores min_up`,
  );
}
