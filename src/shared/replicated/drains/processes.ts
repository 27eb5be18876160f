/**
 * A program that takes a new id at each start and never deregisters leaves its earlier ids behind. They never expire, and the
 * new process passes their checks. So the ids that nothing tells apart are one process: they count once towards a minimum,
 * and they drain together. The state machine uses this rule, so a change needs a feature level.
 */

import { type Check, isProbed } from '../checks/checks.ts';
import { consulNameOf } from '../consul/spellings.ts';
import { unpackRegistration } from '../instance-header.ts';
import { checkTargetsKey, replacingTargets, sameTargets, ttlCheckTimeout } from '../nodes/hosted-checks.ts';
import { agentCheckId, nodeNameOf } from '../nodes/nodes.ts';
import { isDefaultCheck, keysFromDefaults } from '../nodes/service-defaults.ts';
import type { InstanceRecord, Registration } from '../records.ts';
import { addressOf, siteOf } from './addresses.ts';
import { type Listed, locatedOf, serverOf } from './servers.ts';

type Described = Registration | InstanceRecord;

/** What shows that a process runs: the node that has registered it, and the targets of its checks. */
type Evidence = readonly [node: string, targets: unknown];

/**
 * Identifies the process of an instance that has a node, and sends no heartbeats of its own. A record shows less than a
 * registration, so the result for a record can be `undefined` although the registry knows the process.
 */
export function processOf(instance: Described): string | undefined {
  if (instance.source || serverOf(instance) !== undefined) return undefined;
  const isRecord = 'lease_id' in instance;
  const evidence = isRecord ? evidenceInRecord(instance) : evidenceInRegistration(instance);
  const site = evidence && siteOf(instance);
  if (!site) return undefined;
  return JSON.stringify([isRecord ? instance.consul_name : consulNameOf(instance), site, evidence, labelsOf(instance)]);
}

/** These keys of the metadata describe a release or are Manifest's own, so they can differ between the ids of one process. */
const keysOfRelease = /^(version|min_up|dependencies|environment|tags|manifest_.*)$/;

/** Returns the tags and the `Meta`, by which a caller or a proxy can choose between processes at one address. */
function labelsOf({ metadata }: Described): unknown {
  const defaults = keysFromDefaults({ metadata });
  const keys = Object.keys(metadata).filter((key) => !keysOfRelease.test(key) && !defaults.includes(key));
  const tags = (metadata.tags ?? []).filter((tag) => !tag.startsWith('version='));
  return [tags.sort(), keys.sort().map((key) => [key, metadata[key]])];
}

/** Returns the hash by which a host agent has told an id from others at its address, if there is one. */
export function ownTargetsOf({ metadata }: Pick<Described, 'metadata'>): unknown {
  const targets = metadata[checkTargetsKey];
  return targets === sameTargets || targets === replacingTargets ? undefined : targets;
}

/**
 * Returns whether somebody has compared the checks of this id with those of the others. Ids with the same `processOf` are one process
 * only if that is true for one of them, because the members do not see a host agent's targets.
 */
export function isCompared(instance: Described): boolean {
  const isHosted = 'lease_id' in instance || instance.compat?.consul.hosted !== undefined;
  return !isHosted || instance.metadata[checkTargetsKey] !== undefined;
}

/** Whether `isNextId` can be true for a registration. A host agent marks each id but the first one at an address. */
export function mayBeNextId(own: Registration): boolean {
  return own.compat !== undefined && isCompared(own) && serverOf(own) === undefined;
}

/** Whether a new id continues the process of an earlier id at its site. With `one_id_per_address`, every new id does. */
export function isNextId(own: Registration, earlier: Registration): boolean {
  if (own.metadata[checkTargetsKey] === replacingTargets) return earlier.compat?.consul.hosted !== undefined;
  const process = processOf(own);
  return process !== undefined && process === processOf(earlier);
}

/** Returns the target of a check with its header `Host`, by which a proxy can choose between processes. */
export function describeTarget({ target, headers = {} }: Pick<Check, 'target' | 'headers'>): string {
  const [, host] = Object.entries(headers).find(([name]) => name.toLowerCase() === 'host') ?? [];
  return host === undefined ? target : `${target} ${host.toLowerCase()}`;
}

function evidenceInRegistration({ compat, checks = [], metadata }: Registration): Evidence | undefined {
  const node = compat?.consul.agent.toLowerCase();
  // An operator writes the services of an external node, so none of them is the earlier id of a program.
  if (!compat || !node || compat.consul.external) return undefined;
  if (!compat.consul.hosted)
    return checks.every(isProbed) ? [node, [...new Set(checks.map(describeTarget))].sort()] : undefined;
  // The program or its container engine renews a TTL check, which so belongs to one process.
  const hasOwnHeartbeats = compat.consul.checks.some(({ kind, ofNode }) => kind === 'ttl' && !ofNode);
  return hasOwnHeartbeats ? undefined : [node, ownTargetsOf({ metadata })];
}

/** A record names only the node of a host agent. It hides the kinds of the agent's checks, but a TTL check has a fixed timeout. */
function evidenceInRecord(record: InstanceRecord): Evidence | undefined {
  const [ofAgent, ...reported] = record.checks ?? [];
  const node = ofAgent?.id === agentCheckId ? nodeNameOf(record) : undefined;
  const mayHaveTtlCheck = reported.some(
    (check) => check.timeout === ttlCheckTimeout && !check.of_node && !isDefaultCheck(check),
  );
  return node === undefined || mayHaveTtlCheck ? undefined : [node, ownTargetsOf(record)];
}

/** Returns the other listed ids that certainly belong to the process of `own`, which need not be listed. */
export function otherIdsOf(own: InstanceRecord, listed: readonly InstanceRecord[]): InstanceRecord[] {
  const process = processOf(own);
  const others = listed.filter((each) => process && each.id !== own.id && processOf(each) === process);
  return [own, ...others].some(isCompared) ? others : [];
}

const isPermanent = (listed: Listed): boolean =>
  ('registration' in listed ? listed.registration : listed).permanent === true;

const describe = (listed: Listed): Described =>
  'registration' in listed ? unpackRegistration(listed.registration) : listed;

/** Grouping the ids of a larger service after each of its changes would block the member, so its reports count ids. */
export const maxGroupedIds = 2_000;

/** Returns the instances of each process that has several ids. It parses only the registrations that share an address. */
export function findRepeatedProcesses<Each extends Listed>(instances: readonly Each[]): Each[][] {
  // Every instance from Consul's API is permanent.
  const candidates = instances.filter(isPermanent);
  return findEqual(candidates, (each) => addressOf(locatedOf(each))).flatMap((atAddress) =>
    findEqual(atAddress, (each) => processOf(describe(each))).filter((ids) => ids.map(describe).some(isCompared)),
  );
}

/** Returns the groups of at least two items that have the same key. */
function findEqual<Item>(items: readonly Item[], keyOf: (item: Item) => string | undefined): Item[][] {
  const byKey = new Map<string, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (key !== undefined && !byKey.get(key)?.push(item)) byKey.set(key, [item]);
  }
  return [...byKey.values()].filter((group) => group.length > 1);
}
