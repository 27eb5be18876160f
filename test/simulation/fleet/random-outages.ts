/** Writes days in which calls fail for a reason that the called service does not show, and in which people react. */

import type { SimulatedRandom } from '../random.ts';
import { type Health, hostNames, inOrder } from './day.ts';

const healths: readonly Health[] = ['agent', 'container', 'heartbeats', 'heartbeats', 'probes', 'both'];

/** The services shop and admin call pay, which uses a database or a provider. A program at the desk may call all of them. */
export function randomOutage(random: SimulatedRandom): string {
  const hosts = hostNames(4);
  const ofPay = hosts.slice(random.pick([1, 1, 2]));
  const some = () => random.shuffled(ofPay).slice(random.integer(ofPay.length)).sort();
  const lacksFiles = random.fork('files').chance(0.1);
  const trouble = lacksFiles
    ? 'no-files h1'
    : random.pick([
        'provider-fails',
        'provider-fails',
        `${random.pick(['crash', 'kill'])} db h4`,
        'firewall h1 to=pay',
        `bad-url h1 to=pay${random.pick(['', ' share=67'])}`,
        `answer-${random.pick([500, 503])} pay ${random.pick([ofPay, some()])} share=${random.pick([20, 33, 33, 67])}`,
        `restart pay ${random.pick([ofPay, some()])} answers=500`,
      ]);
  const uses = trouble.includes(' db ') ? 'db' : 'provider';
  const health = random.pick(healths);
  const ids = (health === 'heartbeats' || health === 'both') && random.chance(0.5) ? ' ids=new' : '';
  const beganSecond = 40 + random.integer(20);
  const change = random.pick([
    `deploy pay ${ofPay} every=${random.pick([0, 5])}`,
    `roll-out pay ${ofPay} wait=170`,
    `restart pay ${some()}`,
    'deploy shop h1',
    'add pay h1',
  ]);
  const changeSecond = beganSecond + random.pick([3, 15, 35, 50]) + random.integer(10);
  const hasChange = random.chance(0.75);
  const isLong = hasChange && change.startsWith('roll-out');
  const calls = `calls=pay${random.pick(['', ' declares=yes', ' declares=yes'])}`;
  return inOrder([
    `fleet members=1 hosts=4${random.pick(['', ' witnesses=desk'])}`,
    `service shop health=${random.pick(healths)} on=h1 ${calls}`,
    ...(random.chance(0.6) ? [`service admin health=heartbeats on=h2 ${calls}`] : []),
    `service pay health=${health} on=${ofPay} min_up=${ofPay.length - 1} uses=${uses}${ids}`,
    ...(uses === 'db' ? [`service db health=${random.pick(healths)} on=h4`] : []),
    `${beganSecond}s ${trouble}${trouble.startsWith('restart') ? '' : random.pick(['', '', '', ' for=70'])}`,
    ...(hasChange ? [`${changeSecond}s ${change}`] : []),
    `${changeSecond + (isLong ? 175 : 65)}s end`,
  ]).join('\n');
}
