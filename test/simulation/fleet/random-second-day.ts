/** Writes days in which services call each other, and days that a failed restart or a scale-out makes hard to judge. */

import type { SimulatedRandom } from '../random.ts';
import { type Health, hostNames, inOrder } from './day.ts';

const healths: readonly Health[] = ['agent', 'container', 'heartbeats', 'probes', 'both'];

/** A fourth of the seeds live a second day. */
export function randomSecondDay(seed: SimulatedRandom): string | undefined {
  const random = seed.fork('second day');
  const kinds = [randomChain, randomChain, randomChain, randomFailingRelease, randomRepeatedJob, randomPeak];
  return random.chance(0.25) ? random.pick(kinds)(random) : undefined;
}

/** Returns a day with a chain of three services, in which calls fail behind passing probes. */
function randomChain(random: SimulatedRandom): string {
  const hosts = hostNames(3);
  const some = () => random.shuffled(hosts).slice(random.integer(hosts.length)).sort();
  const names = ['shop', 'orders', 'stock'];
  const services = names.map((name, at) => {
    const calls = names[at + 1] ? ` calls=${names[at + 1]}` : '';
    return `service ${name} health=${random.pick(healths)} on=${hosts.slice(random.integer(2))}${calls}`;
  });
  const events = Array.from({ length: 1 + random.integer(3) }, () => {
    const target = `${random.pick([...names, 'stock'])} ${random.pick([hosts, hosts, some()])}`;
    const event = random.pick([
      `answer-503 ${target}`,
      `answer-500 ${target}`,
      `wrong-port ${target}`,
      `deploy ${target} answers=${random.pick([500, 503])} every=5`,
      `deploy ${target} answers=503`,
      `deploy ${target} every=5`,
      `${random.pick(['crash', 'hang'])} ${target}`,
      `firewall ${random.pick(hosts)}`,
    ]);
    return `${30 + random.integer(60)}s ${event}${random.pick(['', '', ' for=45'])}`;
  });
  return inOrder(['fleet members=1 hosts=3 witnesses=desk', ...services, ...events, '190s end']).join('\n');
}

/** Returns a day in which a safe restart installs a release that fails only its calls, and a second one repairs that. */
function randomFailingRelease(random: SimulatedRandom): string {
  const hosts = hostNames(random.pick([3, 4]));
  return [
    `fleet members=1 hosts=${hosts.length} witnesses=desk`,
    `service web health=${random.pick(healths)} on=${hosts} min_up=${hosts.length - 1}`,
    `30s roll-out web ${hosts} answers=${random.pick([500, 503])} start=${random.pick([1, 15, 60])} wait=150`,
    `260s roll-out web ${hosts} wait=200`,
    '465s end',
  ].join('\n');
}

/** Returns a day in which a job repeats a release that has failed at one host, while a shared dependency fails. */
function randomRepeatedJob(random: SimulatedRandom): string {
  const hosts = hostNames(3);
  const health = random.pick(healths.filter((each) => each !== 'heartbeats'));
  return inOrder([
    'fleet members=1 hosts=3',
    'service db health=agent on=h1',
    `service web health=${health} on=${hosts} min_up=2 needs=db`,
    `30s roll-out web ${hosts} start=never wait=30`,
    `${70 + random.integer(20)}s crash db h1 for=110`,
    `${80 + random.integer(30)}s roll-out web ${hosts} start=never wait=120`,
    '240s end',
  ]).join('\n');
}

/** Returns a day in which instances fail or stop soon after a scale-out. */
function randomPeak(random: SimulatedRandom): string {
  const hosts = hostNames(6);
  const lost = random.shuffled(hosts).slice(1 + random.integer(4));
  return [
    'fleet members=1 hosts=6',
    `service web health=${random.pick(healths)} on=h1,h2`,
    `${random.pick([30, 90])}s add web ${hosts.slice(2)}`,
    `125s ${random.pick(['crash', 'crash', 'kill', 'stop'])} web ${lost.sort()}`,
    '190s end',
  ].join('\n');
}
