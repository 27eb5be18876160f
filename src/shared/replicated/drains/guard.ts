/**
 * The one rule that decides whether a drain leaves a service enough instances (docs/restart.md). The state machine applies
 * it to instances, and the reports apply it to records.
 */

import { conditionOfAny, standingOf } from '../conditions.ts';
import { areOneService, meantByName } from '../consul/spellings.ts';
import type { Capabilities } from '../feature-levels.ts';
import { type InstanceHeader, type RegistrationHeader, unpackRegistration } from '../instance-header.ts';
import { labelById } from '../nodes/instance-names.ts';
import { isNodeInstance, nodeNameOf } from '../nodes/nodes.ts';
import { assumedEnvironment, type Environment, type InstanceRecord } from '../records.ts';
import { minimumIn, minUpOf } from './min-up.ts';
import { chooseId, findRepeatedProcesses, rankOf } from './processes.ts';
import { type Server, serversOf, workersOfAll } from './servers.ts';

/** A header without `consul_name` counts as spelled like its native name. */
export type SpelledHeader = InstanceHeader & Pick<InstanceRecord, 'consul_name'>;

export type AnyInstance = SpelledHeader | InstanceRecord;

/** Each list of a `Shortfall` names at most this many instances. */
export const maxNamedInstances = 10;

/** A longer label is omitted, because the details of an error must fit into the trailers of gRPC. */
const maxLabelCharacters = 80;

/** No watch reports the heartbeat with which a replaced instance counts again, so a waiting drain asks this often. */
const replacedRetrySeconds = 2;

/**
 * What leaves with a drain. The state machine knows servers from feature level 14 on, and processes from level 15 on. With
 * `ids`, a process counts once too, but only its given ids leave.
 */
export type DrainedUnit = 'processes' | 'ids' | 'servers' | 'registrations';

/** An instance is `replaced` if it has sent no heartbeat since another one took its address. */
export type WhyNotCounted = 'draining' | 'warning' | 'unhealthy' | 'unknown' | 'replaced';

export interface UncountedInstance {
  readonly id: string;
  readonly why: WhyNotCounted;
  /** When the instance got into this state, in RFC 3339 format. It is absent if the instance does not show that. */
  readonly since?: string | undefined;
}

/** These details of the error `too_few_instances` say why a drain is refused. Their lists are sorted by id. */
export interface Shortfall {
  readonly service: string;
  readonly environment: Environment;
  readonly min_up: number;
  /** The number of the service's local instances in the environment, including those that were to be drained. */
  readonly instances: number;
  /** True if a process has several ids, and absent otherwise. All numbers and lists have only one id of each process. */
  readonly has_earlier_ids?: boolean;
  /** True if several workers of one server would leave together, and absent otherwise. */
  readonly has_workers?: boolean;
  /** The ids of the instances that would remain up. */
  readonly counting: readonly string[];
  readonly counting_total: number;
  /** The other instances, without those that were to be drained. */
  readonly not_counting: readonly UncountedInstance[];
  readonly not_counting_total: number;
  /** True if the drain would be refused even if all other instances were up. */
  readonly impossible: boolean;
  /** Names such as "web on h1" for the ids of host agents' instances. */
  readonly labels?: Readonly<Record<string, string>>;
  /** If this is present, the cause is not the minimum: another run has been restarting this instance since that time. */
  readonly running?: { readonly id: string; readonly since: string };
  /** The instance to restart, if it has failed too recently for its restart to pass as a repair. */
  readonly failing?: { readonly id: string; readonly since: string };
  /** After so many seconds, the drain may succeed although no instance has changed. */
  readonly retry_in?: number;
}

/** Returns the environment for which an instance counts in minimums and verdicts. */
export function environmentOf(instance: AnyInstance): Environment {
  return registrationOf(instance).metadata.environment ?? assumedEnvironment;
}

/**
 * Returns the greatest minimum that the local instances in an environment declare, or 0 if none declares one.
 * @param instances the instances of one service
 */
export function minimumOf(instances: Iterable<AnyInstance>, environment: Environment): number {
  let minimum = 0;
  for (const instance of instances) {
    const declared = minUpOf(registrationOf(instance).metadata) ?? 0;
    if (declared > minimum && isLocalIn(instance, environment)) minimum = declared;
  }
  return minimum;
}

/**
 * Returns why an instance does not count towards the minimum, or `null` if it counts. A presumed instance is `unknown`. An
 * instance with a warning does not count, because Consul's `?passing` omits it.
 */
export function whyNotCounted(instance: AnyInstance): WhyNotCounted | null {
  const { countsTowardsMinimum, serves, hasFailed } = standingOf(instance);
  if (countsTowardsMinimum) return null;
  if (conditionOfAny(instance).drain) return 'draining';
  if (hasFailed) return 'unhealthy';
  return serves && !instance.presumed ? 'warning' : 'unknown';
}

/**
 * Returns whether the drain of this instance can be refused. An instance that drains already, has failed or has never passed
 * its checks can always be drained. Other `unknown` instances and those with a warning do not count, but they still get
 * traffic. If they could always be drained, all drains would pass after a restart of the registry.
 */
export function isGuarded(instance: AnyInstance): boolean {
  const { health, drain } = conditionOfAny(instance);
  return drain === null && !standingOf(instance).hasFailed && health !== 'unchecked';
}

/**
 * Returns why these instances must not be drained together, or `null` if they may.
 * @param instances all instances of one service. Copies from other regions are ignored.
 * @param ids the instances to drain. The other workers of their servers leave with them.
 * @param requested the `min_up` of the request
 * @param has the capabilities of the cluster. Only the state machine passes them.
 */
export function shortfallOf(
  instances: readonly AnyInstance[],
  ids: readonly string[],
  requested = 0,
  unit: DrainedUnit = 'processes',
  has?: Capabilities,
): Shortfall | null {
  const drained = new Set(ids);
  const local = instances.filter(isLocal);
  const named = local.filter((each) => drained.has(registrationOf(each).id));
  const guarded = [...named, ...(unit !== 'registrations' ? workersOfAll(named, local) : [])].filter(isGuarded);
  for (const spelling of [...new Set(guarded.map(({ consul_name }) => consul_name))].sort()) {
    const alike = guarded.filter(({ consul_name }) => consul_name === spelling);
    for (const environment of [...new Set(alike.map(environmentOf))].sort()) {
      const first = alike.find((each) => environmentOf(each) === environment);
      if (!first || Math.max(requested, minimumOf(local, environment)) === 0) continue;
      const count = countOf(unpackRegistration(registrationOf(first)), local, ids, requested, unit, has);
      if (count.counting_total < count.min_up) return count;
    }
  }
  return null;
}

/**
 * Returns the instances with the spelling of `subject`, which alone declare its minimum. If the subject is not listed and
 * states no spelling, it is taken for an instance of the service that its native name means.
 */
export function spelledLike<T extends AnyInstance>(
  subject: Pick<InstanceRecord, 'name' | 'id' | 'consul_name'>,
  instances: readonly T[],
): readonly T[] {
  const { name, id } = subject;
  const known =
    instances.find((each) => isLocal(each) && registrationOf(each).id === id) ?? (subject.consul_name && subject);
  if (!known) return meantByName(instances);
  return instances.filter(({ consul_name = name }) => consul_name === (known.consul_name ?? name));
}

/** Describes what a drain would leave in the environment of `subject`. The other parameters are those of `shortfallOf`. */
export function countOf(
  subject: Pick<InstanceRecord, 'name' | 'id' | 'metadata' | 'consul_name'>,
  listed: readonly AnyInstance[],
  ids: readonly string[],
  requested = 0,
  unit: DrainedUnit = 'processes',
  has?: Capabilities,
): Shortfall {
  const environment = subject.metadata.environment ?? assumedEnvironment;
  const alike = spelledLike(subject, listed);
  const minimum = Math.max(minimumIn(environment, requested), minimumOf(alike, environment));
  const instances = unit !== 'registrations' && countTogether(listed, environment, requested) ? listed : alike;
  const local = instances.filter((each) => isLocalIn(each, environment));
  const all: readonly Unit[] =
    unit !== 'registrations' ? serversOf(local) : local.map((each) => ({ instances: [each] }));
  const repeated = unit === 'processes' || unit === 'ids' ? findRepeatedProcesses(local) : [];
  const ofProcesses = repeated.map((process) => process.map((each) => registrationOf(each).id));
  const given = new Set(ids);
  const leaving = unit === 'ids' ? [] : ofProcesses.filter((each) => each.some((id) => given.has(id)));
  const drained = new Set([...ids, ...leaving.flat()]);
  const leaves = (server: Unit): boolean => server.instances.some((each) => drained.has(registrationOf(each).id));
  const others = onePerProcess(all.filter((server) => !leaves(server)).flatMap(judged), repeated, has);
  const counting = others.filter(({ why }) => why === null);
  const uncounted = others.filter(({ why }) => why !== null);
  const [firstCounting, firstUncounted] = [firstById(counting), firstById(uncounted)];
  const named = [...firstCounting, ...firstUncounted].map(({ instance }) => registrationOf(instance));
  const labels = [subject, ...named.map(unpackRegistration)]
    .map((each) => [each.id, isNodeInstance(each) ? `node ${nodeNameOf(each)}` : labelById(each)] as const)
    .filter(([id, label]) => id !== label && label.length <= maxLabelCharacters);
  return {
    service: subject.name,
    environment,
    min_up: minimum,
    instances: local.length - repeated.flat().length + repeated.length,
    ...(repeated.length > 0 && { has_earlier_ids: true }),
    ...(all.some((server) => server.instances.length > 1 && leaves(server)) && { has_workers: true }),
    counting: firstCounting.map(({ id }) => id),
    counting_total: counting.length,
    not_counting: firstUncounted.map(asUncounted),
    not_counting_total: uncounted.length,
    impossible: others.length < minimum,
    ...(labels.length > 0 && { labels: Object.fromEntries(labels) }),
    ...(uncounted.some(({ why }) => why === 'replaced') && { retry_in: replacedRetrySeconds }),
  };
}

/** Whether the spellings of a name are one service in an environment, so that all instances count for one minimum. */
function countTogether(listed: readonly AnyInstance[], environment: Environment, requested: number): boolean {
  const local = listed.filter((each) => isLocalIn(each, environment));
  const spellings = [...new Set(local.map(({ consul_name }) => consul_name))];
  if (spellings.length !== 2) return false;
  const groups = spellings.map((spelling) => {
    const alike = local.filter(({ consul_name }) => consul_name === spelling);
    return { spelling, minUp: minimumOf(alike, environment), size: alike.length };
  });
  return areOneService(groups, requested);
}

/** The instances that leave together. */
type Unit = Pick<Server<AnyInstance>, 'instances'> & { readonly isReplaced?: boolean };

/** An instance, and why it does not count. */
interface Judged {
  readonly id: string;
  readonly instance: AnyInstance;
  readonly why: WhyNotCounted | null;
}

function judged({ instances, isReplaced }: Unit): Judged[] {
  return instances.map((instance) => ({
    id: registrationOf(instance).id,
    instance,
    why: whyNotCounted(instance) ?? (isReplaced ? 'replaced' : null),
  }));
}

/** Keeps the id that stands for each of these processes. Older feature levels prefer no id that merely gets traffic. */
function onePerProcess(
  all: readonly Judged[],
  processes: readonly AnyInstance[][],
  has?: Capabilities,
): readonly Judged[] {
  if (processes.length === 0) return all;
  const counting = new Set(all.filter(({ why }) => why === null).map(({ instance }) => instance));
  const isOlderLevel = has && !has.servingIds;
  const rank = (each: AnyInstance): number => (counting.has(each) ? 2 : isOlderLevel ? 0 : Number(rankOf(each) === 1));
  const [repeated, chosen] = [new Set(processes.flat()), new Set(processes.map((ids) => chooseId(ids, rank)))];
  return all.filter(({ instance }) => !repeated.has(instance) || chosen.has(instance));
}

export function registrationOf(instance: AnyInstance): RegistrationHeader {
  return 'registration' in instance ? instance.registration : instance;
}

function isLocal(instance: AnyInstance): boolean {
  return registrationOf(instance).datacenter === undefined;
}

function isLocalIn(instance: AnyInstance, environment: Environment): boolean {
  return isLocal(instance) && environmentOf(instance) === environment;
}

const byId = (one: Judged, other: Judged): number => (one.id < other.id ? -1 : 1);

function firstById(instances: readonly Judged[]): Judged[] {
  return instances.toSorted(byId).slice(0, maxNamedInstances);
}

function asUncounted({ id, instance, why: known }: Judged): UncountedInstance {
  const why = known ?? 'unknown';
  const sinceMs = 'registration' in instance ? beginOf(instance, why) : undefined;
  const since = sinceMs === undefined ? {} : { since: new Date(sinceMs).toISOString() };
  return { id, why, ...since };
}

function beginOf(instance: InstanceHeader, why: WhyNotCounted): number | undefined {
  const { registration, maintenance, checks, lastHeartbeatMs } = instance;
  if (why === 'draining') return maintenance?.drainedAtMs;
  if (why === 'replaced') return undefined;
  if (checks) {
    const times = checks.filter(({ status }) => status === (why === 'unhealthy' ? 'critical' : why));
    return times.length > 0 ? Math.min(...times.map(({ sinceMs }) => sinceMs)) : undefined;
  }
  const hasMissedHeartbeats = instance.status === 'unhealthy' && !registration.source;
  return hasMissedHeartbeats ? lastHeartbeatMs + registration.ttl.unhealthy_after * 1_000 : undefined;
}
