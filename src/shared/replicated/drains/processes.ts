/**
 * Says which ids are one process, and which id stands for it. A program that takes a new id at each start and never
 * deregisters leaves its earlier ids behind. They never expire, and the new process passes their checks. So the ids that
 * nothing tells apart are one process: they count once, and they drain together. The state machine uses these rules, so a
 * change needs a feature level.
 */

import { type Check, isProbed } from '../checks/checks.ts';
import { standingOf } from '../conditions.ts';
import { consulNameOf } from '../consul/spellings.ts';
import { unpackRegistration } from '../instance-header.ts';
import { checkTargetsKey, replacingTargets, sameTargets } from '../nodes/hosted-checks.ts';
import { keysFromDefaults } from '../nodes/service-defaults.ts';
import type { InstanceRecord, Registration } from '../records.ts';
import { addressOf, siteOf } from './addresses.ts';
import { isHosted, type Listed, locatedOf, serverOf } from './servers.ts';

/** Identifies the process of an instance that has a node, and sends no heartbeats of its own. The text can have secrets. */
export function processOf(registration: Registration): string | undefined {
  const evidence = canHaveOtherIds(registration) ? evidenceOf(registration) : undefined;
  const site = evidence && siteOf(registration);
  return site && JSON.stringify([consulNameOf(registration), site, evidence, labelsOf(registration)]);
}

function canHaveOtherIds(registration: Registration): boolean {
  return registration.compat !== undefined && !registration.source && serverOf(registration) === undefined;
}

/** Returns what shows that a process runs: the node that has registered it, and the targets of its checks. */
function evidenceOf({ compat, checks = [], metadata }: Registration): unknown[] | undefined {
  const node = compat?.consul.agent.toLowerCase();
  // An operator writes the services of an external node, so none of them is the earlier id of a program.
  if (!compat || !node || compat.consul.external) return undefined;
  if (!compat.consul.hosted)
    return checks.every(isProbed) ? [node, [...new Set(checks.map(describeTarget))].sort()] : undefined;
  // The program or its container engine renews a TTL check, which so belongs to one process.
  const hasOwnHeartbeats = compat.consul.checks.some(({ kind, ofNode }) => kind === 'ttl' && !ofNode);
  return hasOwnHeartbeats ? undefined : [node, ownTargetsOf({ metadata })];
}

/** Returns the target of a check with its header `Host`, by which a proxy can choose between processes. */
export function describeTarget({ target, headers = {} }: Pick<Check, 'target' | 'headers'>): string {
  const [, host] = Object.entries(headers).find(([name]) => name.toLowerCase() === 'host') ?? [];
  return host === undefined ? target : `${target} ${host.toLowerCase()}`;
}

/** Returns the hash by which a host agent has told an id from others at its address, if there is one. */
export function ownTargetsOf({ metadata }: Pick<Registration, 'metadata'>): unknown {
  const targets = metadata[checkTargetsKey];
  return targets === sameTargets || targets === replacingTargets ? undefined : targets;
}

/** These keys of the metadata describe a release or are Manifest's own, so they can differ between the ids of one process. */
const keysOfRelease = /^(version|min_up|dependencies|environment|tags|manifest_.*)$/;

/** Returns the tags and the `Meta`, by which a caller or a proxy can choose between processes at one address. */
function labelsOf({ metadata }: Registration): unknown {
  const defaults = keysFromDefaults({ metadata });
  const keys = Object.keys(metadata).filter((key) => !keysOfRelease.test(key) && !defaults.includes(key));
  const tags = (metadata.tags ?? []).filter((tag) => !tag.startsWith('version='));
  return [tags.sort(), keys.sort().map((key) => [key, metadata[key]])];
}

/**
 * Returns whether somebody has compared the checks of this id with those of the others. Ids with the same `processOf` are one process
 * only if that is true for one of them, because the members do not see a host agent's targets.
 */
export function isCompared(own: Registration | InstanceRecord): boolean {
  return !isHosted(own) || own.metadata[checkTargetsKey] !== undefined;
}

/** Whether `isNextId` can be true for a registration. A host agent marks each id but the first one at an address. */
export const mayBeNextId = (own: Registration): boolean => canHaveOtherIds(own) && isCompared(own);

/** Whether a new id continues the process of an earlier id at its site. With `one_id_per_address`, every new id does. */
export function isNextId(own: Registration, earlier: Registration): boolean {
  if (own.metadata[checkTargetsKey] === replacingTargets) return earlier.compat?.consul.hosted !== undefined;
  const process = processOf(own);
  return process !== undefined && process === processOf(earlier);
}

/** Grouping the ids of a larger service after each of its changes would block the member, so its reports count ids. */
export const maxGroupedIds = 2_000;

/**
 * Returns the ids of each process that has several. It parses only the registrations that share an address.
 * @param instances the instances of one service, or the records of any services
 */
export function findRepeatedProcesses<Each extends Listed>(instances: readonly Each[]): Each[][] {
  const keyOf = (each: Listed) =>
    'registration' in each ? processOf(unpackRegistration(each.registration)) : each.process;
  const describe = (each: Listed) => ('registration' in each ? unpackRegistration(each.registration) : each);
  return findEqual(instances, sharedAddressOf)
    .flatMap((atAddress) => findEqual(atAddress, keyOf))
    .filter((ids) => ids.some((each) => isCompared(describe(each))));
}

/** Returns the address that all ids of a process have, without parsing the registration. Only permanent instances have one. */
export function sharedAddressOf(listed: Listed): string | undefined {
  return ('registration' in listed ? listed.registration : listed).permanent ? addressOf(locatedOf(listed)) : undefined;
}

/** Returns the groups of at least two items that have the same key. */
function findEqual<Item>(items: readonly Item[], keyOf: (item: Item) => string | undefined): Item[][] {
  return [...Map.groupBy(items, keyOf)].flatMap(([key, group]) =>
    key !== undefined && group.length > 1 ? [group] : [],
  );
}

/** Returns 2 for an id that counts towards a minimum, 1 for any other id that gets traffic, and otherwise 0. */
export function rankOf(listed: Listed): number {
  const { serves, countsTowardsMinimum } = standingOf(listed);
  return Number(serves) + Number(countsTowardsMinimum);
}

/** Returns the id that stands for a process: among those with the highest rank, the one with the newest lease. */
export function chooseId<Each extends Listed>(ids: readonly Each[], rank: (id: Each) => number = rankOf): Each {
  const leaseOf = (each: Listed): number => ('registration' in each ? each.leaseId : each.lease_id);
  return ids.reduce((best, each) => ((rank(each) - rank(best) || leaseOf(each) - leaseOf(best)) > 0 ? each : best));
}

/** Maps each id that does not count to the id that stands for its process. */
export function findStandIns<Each extends Listed>(processes: readonly (readonly Each[])[]): Map<Each, Each> {
  const standIns = new Map<Each, Each>();
  for (const ids of processes) {
    const chosen = chooseId(ids);
    for (const each of ids) if (each !== chosen) standIns.set(each, chosen);
  }
  return standIns;
}

export function oneOfEachProcess(records: readonly InstanceRecord[]): InstanceRecord[] {
  const standIns = findStandIns(findRepeatedProcesses(records));
  return records.filter((record) => !standIns.has(record));
}

/** Returns the other listed ids of the process of `own`, which need not be listed. */
export function otherIdsOf(own: InstanceRecord, listed: readonly InstanceRecord[]): InstanceRecord[] {
  const others = listed.filter((each) => own.process && each.process === own.process && each.id !== own.id);
  return [own, ...others].some(isCompared) ? others : [];
}
