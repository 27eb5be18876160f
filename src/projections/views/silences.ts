/** Finds the instances that fell silent together, so that the reports can name their one cause. */

import { type Sliced, slice } from '../../shared/base/slices.ts';
import { counted } from '../../shared/base/text/formats.ts';
import { leadingNames } from '../../shared/base/top-n.ts';
import { lastingSilenceIn } from '../../shared/model/causes/disturbances.ts';
import type { Silence } from '../../shared/model/overview.ts';
import type { ClusterEvent } from '../../shared/replicated/causes/cluster-events.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import { silentSince } from '../../shared/replicated/nodes/nodes.ts';
import { nodesIn } from '../../state/registry/catalog/node-instances.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { lastFailedCheckOf, unhealthySince } from '../roster/failures.ts';
import { removalOf } from './service-past.ts';
import { groupingSilent, isSilentSince, type SilentGroup, summarizing } from './silent-groups.ts';
import { covering } from './subject.ts';
import type { Records } from './verdict/index.ts';
import { recentFailuresIn } from './verdict/shortage.ts';
import { tallying } from './verdict/tally.ts';
import { listOf } from './why/sentences.ts';

/** A large registry records a mass silence up to this long after its first instance has become unhealthy. */
const recordingMs = 15_000;

const maxSilences = 10;
const maxNames = 100;
const maxNamedHosts = 5;

export function* findingSilences(records: Records): Sliced<readonly Silence[]> {
  const { clusterEvents = [], nowMs } = records;
  const mass = lastingSilenceIn(clusterEvents);
  const failed = yield* findingSilent(records);
  const isOfMass = (instance: Instance): boolean =>
    !!mass && unhealthySince(instance) >= Date.parse(mass.at) - recordingMs && isSilentSince(instance, mass.at);
  const silences = mass ? [yield* describingMass(records, mass, failed.filter(isOfMass))] : [];
  const groups = yield* groupingSilent(mass ? failed.filter((each) => !isOfMass(each)) : failed);
  for (const group of groups.sort((one, other) => other.instances.length - one.instances.length)) {
    // The problem of a single node says as much.
    if (group.hosts.length === 1 && group.nodes.size === 1) continue;
    if (silences.push(yield* describingGroup(group, nowMs)) === maxSilences) break;
  }
  return silences;
}

function* findingSilent({ catalog, rosters, history, environment }: Records): Sliced<Instance[]> {
  const covers = covering(environment);
  const failed: Instance[] = [];
  for (const name of new Set([...Array.from(catalog.unhealthy, (each) => each.name), ...rosters.notableServices()])) {
    const service = catalog.service(name);
    const tallies = [...(yield* tallying(service))];
    const ids = tallies.flatMap(([each, { unhealthy }]) => (covers(each) ? unhealthy : []));
    const expired = recentFailuresIn(rosters.of(name)).expired.filter(
      ({ of }) => of.fate === 'expired' && covers(of.environment),
    );
    for (const each of [...ids, ...expired]) {
      if (slice.isOver()) yield;
      const instance = typeof each === 'string' ? service?.find(each) : removalOf(each.of, history)?.instance;
      if (instance && !instance.registration.source && !instance.maintenance?.draining && !lastFailedCheckOf(instance))
        failed.push(instance);
    }
    if (slice.isOver()) yield;
  }
  return failed;
}

function* describingMass({ catalog }: Records, mass: ClusterEvent, failed: Instance[]): Sliced<Silence> {
  const { text, at } = mass;
  const group = yield* summarizing(failed);
  const nodes = new Set(group.nodes);
  for (const { node, instance } of nodesIn(catalog)) {
    if (slice.isOver()) yield;
    if ((silentSince(instance) ?? 0) >= Date.parse(at) - recordingMs && isSilentSince(instance, at)) nodes.add(node);
  }
  return silenceOf(text, at, { ...group, nodes });
}

function* describingGroup(group: SilentGroup, nowMs: number): Sliced<Silence> {
  const { instances, services, hosts } = group;
  let sinceMs = nowMs;
  for (const instance of instances) {
    if (slice.isOver()) yield;
    sinceMs = Math.min(sinceMs, unhealthySince(instance));
  }
  const where =
    hosts.includes(undefined) || hosts.length > maxNamedHosts ? '' : ` on ${listOf(hosts.map(String).sort())}`;
  const suspect =
    where && hosts.length === 1 ? 'that host' : 'what they share, such as the network, a proxy or a certificate';
  const text = `${instances.length} instances of ${counted(services.size, 'service')}${where} fell silent together. Check ${suspect}.`;
  return silenceOf(text, formatTimestamp(Math.round(sinceMs)), group);
}

function silenceOf(text: string, since: string, { instances, services, nodes }: SilentGroup): Silence {
  return {
    text,
    since,
    instances: instances.length,
    services: leadingNames([...services], maxNames),
    ...(nodes.size > 0 && { silent_nodes: leadingNames([...nodes], maxNames) }),
  };
}
