/** Writes days of programs that know nothing of Manifest, with and without the defaults of their host agents. */

import type { SimulatedRandom } from '../random.ts';
import { hostNames, inOrder } from './day.ts';

const kinds = [
  'health=agent unchanged=none',
  'health=agent unchanged=none one_id=yes',
  'health=agent unchanged=none balancer=yes',
  'health=agent unchanged=own',
  'health=agent unchanged=own one_id=yes',
  'health=agent unchanged=own balancer=yes',
  'health=agent unchanged=default',
  'health=agent unchanged=default one_id=yes',
  'health=probes unchanged=none',
  'health=probes unchanged=own',
  'health=probes unchanged=own balancer=yes',
];

/** The rule for earlier ids must not change how these servers count. */
const neighbours = ['health=heartbeats workers=2 ids=new', 'health=agent balancer=yes', 'health=probes balancer=yes'];

/** Processes leave their ids behind, and then meet drains, maintenances and a rollout. */
export function randomUnchanged(random: SimulatedRandom): string {
  const hosts = hostNames(random.pick([1, 2, 2, 2, 3, 3]));
  const kind = random.pick(kinds);
  const minUp = random.pick([1, Math.max(1, hosts.length - 1), Math.max(1, hosts.length - 1), hosts.length]);
  const replace = () => `${random.pick(['kill', 'kill', 'crash'])} web ${random.pick(hosts)} for=1`;
  const drains = random
    .shuffled(hosts)
    .slice(random.integer(2))
    .map((host, at) => `${50 + at * random.integer(3)}s ${random.pick(['drain', 'maintain'])} web ${host} for=10`);
  const rolloutSecond = 70 + random.integer(5);
  const habit = random.pick(['', '', ` repeat=${random.integer(20)}`, ' takes=5']);
  // A repeated command restarts each host twice.
  const waitSeconds = (habit.includes('repeat') ? 60 : 35) * hosts.length;
  // Without a check, the proof of a restart is only an open port. A release that crashes later has one too, and the port of a
  // load balancer is always open.
  const bad = kind.includes('none') ? 'start=never' : random.pick(['start=never', 'lives=3']);
  const chosen = random.pick(['start=1', 'start=1', 'start=1', 'start=8', bad]);
  const program = kind.includes('none balancer') ? 'start=1' : chosen;
  const neighbour = hosts.length > 1 && random.chance(0.3) && random.pick(neighbours);
  const further = [
    `28s ${replace()}`,
    `${52 + random.integer(6)}s ${replace()}`,
    `${rolloutSecond - 3 - random.integer(4)}s ${replace()}`,
    `${rolloutSecond + random.integer(20)}s ${random.pick([`kill-agent ${random.pick(hosts)} for=3`, 'kill-members 1 for=3'])}`,
  ].filter(() => random.chance(0.3));
  const ofNeighbour = [`service api ${neighbour} on=${hosts} min_up=1`, `22s roll-out api ${hosts} wait=45`];
  return inOrder([
    `fleet members=${random.pick([1, 1, 1, 3])} hosts=${hosts.length}`,
    `service web ${kind} on=${hosts} min_up=${minUp}`,
    ...(neighbour ? ofNeighbour : []),
    `25s kill web ${random.shuffled(hosts).slice(random.integer(hosts.length)).sort()} for=1`,
    ...drains,
    ...further,
    `${rolloutSecond}s roll-out web ${hosts} ${program}${habit} wait=${waitSeconds}`,
    `${rolloutSecond + waitSeconds + 5}s end`,
  ]).join('\n');
}

/** Half of the seeds live such a day. */
export function randomUnchangedDay(seed: SimulatedRandom): string | undefined {
  const random = seed.fork('unchanged programs');
  return random.chance(0.5) ? randomUnchanged(random) : undefined;
}
