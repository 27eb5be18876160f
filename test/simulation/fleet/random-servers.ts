/** Writes days in which a registration is not one server: workers, dead ids, and instances behind a load balancer. */

import type { SimulatedRandom } from '../random.ts';
import { hostNames, inOrder } from './day.ts';

/** Plain drains and a rollout meet processes that have just been replaced. */
export function randomServers(random: SimulatedRandom): string {
  const hosts = hostNames(random.pick([2, 3, 3, 4]));
  const ownHealth = `health=${random.pick(['heartbeats', 'heartbeats', 'both'])}`;
  const kind = random.pick([
    `${ownHealth} workers=${random.pick([2, 2, 3])} ids=new`,
    `${ownHealth} workers=2${random.pick(['', ' ids=new'])}${random.pick(['', ' primary=stays'])}`,
    `${ownHealth} ids=new serve=yes`,
    `health=${random.pick(['heartbeats', 'heartbeats', 'both', 'probes', 'agent'])} balancer=yes`,
  ]);
  // Most minimums leave room for exactly one server, and some for none.
  const workers = Number(/workers=(\d)/.exec(kind)?.[1] ?? 1);
  const spareOne = (hosts.length - 1) * workers;
  const minUp = random.pick([1, spareOne, spareOne - workers + 1, Math.max(workers + 1, spareOne)]);
  const replace = () => {
    const verb = kind.includes('workers')
      ? random.pick(['kill-worker', 'kill'])
      : random.pick(['kill', 'kill', 'crash']);
    return `${verb} web ${random.pick(hosts)}${verb === 'kill-worker' ? '' : ' for=1'}`;
  };
  const drainSecond = 33 + random.integer(8);
  const drains = random
    .shuffled(hosts)
    .slice(random.integer(2))
    .map((host, at) => `${drainSecond + at * random.integer(3)}s drain web ${host} for=${random.pick([10, 30])}`);
  const rolloutSecond = 85 + random.integer(10);
  const habit = random.pick(['', '', ` repeat=${random.integer(20)}`, ' takes=5']);
  // A repeated command restarts each host twice.
  const waitSeconds = (habit.includes('repeat') ? 60 : 45) * hosts.length;
  const program = random.pick(['start=1', 'start=1', 'start=1', 'start=8', 'start=never', 'lives=3']);
  const further = [
    `${drainSecond + 3}s ${replace()}`,
    `${rolloutSecond - 3 - random.integer(8)}s ${replace()}`,
    kind.includes('workers') ? `${rolloutSecond + random.integer(30)}s kill-worker web ${random.pick(hosts)}` : '',
  ].filter((line) => line && random.chance(0.5));
  return inOrder([
    `fleet members=${random.pick([1, 1, 1, 3])} hosts=${hosts.length}`,
    `service web ${kind} on=${hosts} min_up=${minUp}`,
    `30s ${replace()}`,
    ...drains,
    ...further,
    `${rolloutSecond}s roll-out web ${hosts} ${program}${habit} wait=${waitSeconds}`,
    `${rolloutSecond + waitSeconds + 5}s end`,
  ]).join('\n');
}
