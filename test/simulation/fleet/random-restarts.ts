/** A day of planned work on one service with a minimum. Other days seldom have the time for a whole rollout. */

import type { SimulatedRandom } from '../random.ts';
import { type Health, hostNames } from './day.ts';

export function randomRestarts(random: SimulatedRandom): string {
  const hosts = hostNames(random.pick([3, 3, 4]));
  const health = random.pick<Health>(['agent', 'agent', 'heartbeats', 'heartbeats', 'probes', 'both']);
  const maybe = (applies: boolean, option: string) => (applies && random.chance(0.5) ? ` ${option}` : '');
  const ids = maybe(health === 'heartbeats' || health === 'both', 'ids=new');
  const claims = maybe(health === 'heartbeats', 'wrapped=yes') + maybe(health === 'agent', 'status=passing');
  const habit = () =>
    random.pick(['', ' then=hint', ` repeat=${random.integer(30)}`, ` interrupt=${random.integer(20)} repeat=25`]);
  const bad = random.pick(['start=never', 'lives=0', 'lives=3', 'lives=15 stay-up=20']);
  const [trouble, seconds] = random.pick<[string, number]>([
    [`roll-out web ${hosts} ${bad}${claims}${habit()} wait=40`, 150],
    [health === 'agent' ? `reboot web ${hosts} ${bad}${claims} wait=70` : `roll-out web ${hosts} ${bad} wait=70`, 120],
    [`${random.pick(['crash', 'kill', 'hang'])} web ${hosts}`, 30 + random.integer(40)],
    [`deploy web ${hosts} start=never`, 30 + random.integer(40)],
    [`fail-probe web ${hosts}`, 30],
  ]);
  return [
    `fleet members=1 hosts=${hosts.length}`,
    `service web health=${health} on=${hosts} min_up=${random.pick([2, hosts.length - 1])}${ids}`,
    `30s ${trouble}`,
    `${35 + random.integer(25)}s fail-probe web ${hosts.slice(random.integer(3))}`,
    `${30 + seconds}s roll-out web ${hosts} start=${random.pick([1, 1, 15])}${trouble.startsWith('fail') ? claims : ''}${habit()} wait=330`,
    `${365 + seconds}s end`,
  ].join('\n');
}

/** A bad release has stopped at one host. The waiting hosts then fail for longer than an expiry and a further minute. */
export function randomLongWait(random: SimulatedRandom): string {
  const hosts = hostNames(random.pick([3, 4]));
  const health = random.pick<Health>(['agent', 'agent', 'container', 'heartbeats', 'probes', 'both']);
  const isHosted = health === 'agent' || health === 'container';
  const ids = health === 'heartbeats' || health === 'both' ? random.pick(['', ' ids=new']) : '';
  const some = hosts.slice(random.integer(hosts.length));
  const failure = random.pick([
    `cut ${some}`,
    ...(health === 'heartbeats' ? [] : [`crash db ${hosts}`]),
    ...(isHosted ? [`kill-agent ${some}`] : []),
  ]);
  const verb = health === 'agent' ? random.pick(['roll-out', 'reboot']) : 'roll-out';
  return [
    `fleet members=1 hosts=${hosts.length}`,
    `service db health=agent on=${hosts}`,
    `service web health=${health} on=${hosts} min_up=${hosts.length - 1} needs=db${ids}`,
    `30s ${verb} web ${hosts} start=never wait=300`,
    `${32 + random.integer(40)}s ${failure} for=${random.pick([100, 135])}`,
    '250s end',
  ].join('\n');
}
