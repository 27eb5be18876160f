/** Decides which minimum a restart keeps, and which instances count towards it. */

import { formatList } from '../../shared/base/text/formats.ts';
import {
  findSiblings,
  impliedMinimum,
  mayImplyMinimum,
  runsElsewhere,
} from '../../shared/model/drains/implied-minimum.ts';
import { sharesAddress } from '../../shared/replicated/drains/addresses.ts';
import { isGuarded, whyNotCounted } from '../../shared/replicated/drains/guard.ts';
import { apartFrom } from '../../shared/replicated/drains/servers.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { countWithout, hasRoom } from './caller-guard.ts';
import { sendsOwnHeartbeats } from './evidence.ts';
import { addressIf } from './ports.ts';
import { haveOwnHosts } from './second-id.ts';
import { findLostInstances } from './service-report.ts';
import type { Sighting, TargetContext, TargetReading } from './target.ts';
import { probeUnchecked } from './unchecked-instances.ts';

const namesOf = (instances: readonly InstanceRecord[]): string => formatList(instances.map(instanceLabel), { most: 3 });

/** Returns whether two ids at one address are two processes, as behind a load balancer. */
function runsBeside(own: InstanceRecord, other: InstanceRecord): boolean {
  return sendsOwnHeartbeats(other) ? sharesAddress(own, [other]) : haveOwnHosts(own, other);
}

/** Returns whether two records, which can be from different times, stand for one server or for its successor. */
export function isSameServer(one: InstanceRecord, other: InstanceRecord): boolean {
  if (one.id === other.id || apartFrom(one, [other]).length === 0) return true;
  return !runsElsewhere(one, other) && !runsBeside(one, other);
}

/** Returns the other processes that give the restart of an instance the implied minimum. */
export function findPeers({ record, instances, ids }: Sighting): InstanceRecord[] {
  const siblings = apartFrom(record, findSiblings(record, instances, [record.id, ...ids]));
  return siblings.filter((each) => runsElsewhere(record, each) || runsBeside(record, each));
}

/** Adds the minimum to what a run has read, and corrects the instances by what only the run can find out. */
export async function judgeMinimum(seen: Sighting, context: TargetContext): Promise<TargetReading> {
  const { force, min_up: requested } = context.request;
  const unchanged = { ...seen, minUp: requested, minUpOfRequest: requested, warnings: [] };
  if (force) return unchanged;
  const stated = countWithout(seen, [], requested).min_up;
  const lost = stated === 0 ? await findLostPeers(seen, context) : [];
  if (stated === 0 && lost.length === 0 && findPeers(seen).length === 0) return unchanged;

  const minUp = stated || impliedMinimum;
  const others = seen.instances.filter(({ id }) => !seen.ids.includes(id));
  const { dead, unclear } = await probeUnchecked(seen.record, others, context);
  const probed = seen.instances.map((each) => (dead.includes(each) ? { ...each, status: 'unhealthy' as const } : each));
  const instances = stated > 0 ? probed : probed.map(withoutWarning);
  const count = (listed: readonly InstanceRecord[], ignored: readonly InstanceRecord[] = []) =>
    countWithout(
      { ...seen, instances: listed },
      ignored.map(({ id }) => id),
      minUp,
    );

  // The registry counts the dead instances, so the request raises the minimum by their number.
  const countedDead = count(seen.instances).counting_total - count(probed).counting_total;
  const restsOnWarnings = hasRoom(count(instances)) && !hasRoom(count(probed));
  const isWaived = stated === 0 && (restsOnWarnings || (await hasEnded(seen, context)));
  const isRaised = stated === 0 || countedDead > 0;
  const restsOnUnclear = isGuarded(seen.record) && unclear.length > 0 && !hasRoom(count(instances, unclear));
  return {
    ...seen,
    instances,
    minUp,
    minUpOfRequest: isWaived ? 0 : isRaised ? minUp + countedDead : requested,
    ...(isRaised && { explanation: explain(dead, lost, stated === 0) }),
    warnings: restsOnUnclear ? [describeUnclear(seen.record)] : [],
  };
}

/** Returns the peers that have failed or are restarting, if the service lists no other peer. */
export async function findLostPeers(seen: Sighting, context: TargetContext): Promise<readonly InstanceRecord[]> {
  if (!mayImplyMinimum(seen.record, seen.instances) || findPeers(seen).length > 0) return [];
  const lost = await findLostInstances(seen.record, seen.instances, context);
  return findPeers({ ...seen, instances: [...seen.instances, ...lost] });
}

/** A standby often has a warning by design, and a full disk gives one to all instances. Neither may block every restart. */
function withoutWarning(record: InstanceRecord): InstanceRecord {
  if (whyNotCounted(record) !== 'warning') return record;
  const checks = record.checks?.map((check) =>
    check.status === 'warning' ? { ...check, status: 'passing' as const } : check,
  );
  return { ...record, warning: undefined, checks };
}

/** The repair of an instance that has failed and has closed its port need not wait for its recovery. */
export async function hasEnded({ record, instances }: Sighting, { refuses }: TargetContext): Promise<boolean> {
  const hasFailed = !instances.some((each) => each.id === record.id && isGuarded({ ...each, draining: undefined }));
  return hasFailed && (await addressIf(record, refuses)) !== null;
}

function explain(dead: readonly InstanceRecord[], lost: readonly InstanceRecord[], isImplied: boolean): string {
  return [
    dead.length > 0 && `Nothing checks ${namesOf(dead)}, and no process answers there.`,
    lost.length > 0 &&
      `${namesOf(lost)} ${lost.length === 1 ? 'has' : 'have'} left without a replacement. If that is intended, lower the usual number with "chora-manifest expect".`,
    isImplied && 'A restart keeps one instance up, unless the service declares min_up: 0.',
  ]
    .filter(Boolean)
    .join(' ');
}

function describeUnclear({ name }: InstanceRecord): string {
  return `the minimum of ${name} rests on instances that are not checked, and a probe cannot show whether their processes still run. Give them a check, for example with service_defaults at the host agent`;
}
