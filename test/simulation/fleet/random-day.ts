/** Lets a seed choose a fleet and its day. No event knows of another one, so they overlap by chance. */

import type { SimulatedRandom } from '../random.ts';
import { type Day, type Health, hostNames, parseDay } from './day.ts';
import { withContainers } from './random-containers.ts';
import { withQuietLosses } from './random-losses.ts';
import { randomLongWait, randomRestarts } from './random-restarts.ts';
import { withWitnesses } from './random-witnesses.ts';
import { withWrongResponses } from './random-wrong-responses.ts';

/** Returns the text of a day. */
export function randomDay(random: SimulatedRandom): string {
  const plain = plainDay(random);
  const waits = random.fork('waits');
  if (waits.integer(8) === 0) return randomLongWait(waits);
  const day = waits.chance(0.5) ? withLongCuts(plain) : plain;
  const whole = withQuietLosses(random.fork('losses'), day);
  const witnesses = random.fork('witnesses');
  const witnessed = witnesses.chance(0.5) ? withWitnesses(witnesses, whole) : whole;
  const calls = random.fork('calls');
  return calls.chance(0.5) ? withWrongResponses(calls, witnessed) : witnessed;
}

/** Lets the longest cuts outlast an expiry and the minute after which a restart can pass as a repair. */
function withLongCuts(day: string): string {
  const longer = day.replace(/( cut \S+ for=)80/g, (_line, start) => `${start}135`);
  return longer === day ? day : longer.replace(/\d+(?=s end)/, (end) => String(Number(end) + 55));
}

/** Returns a day without long waits, and without the additions of `random-losses.ts`. */
export function plainDay(random: SimulatedRandom): string {
  const lines = randomFleet(random);
  const fleet = parseDay([...lines, '0s end'].join('\n'));
  let second = 30;
  for (let left = 3 + random.integer(7); left > 0; left--) {
    lines.push(`${second}s ${randomEvent(random, fleet)}`);
    second += 1 + random.integer(random.pick([3, 20, 60]));
  }
  // Some days last until every alert has had the time to fire.
  lines.push(`${second + random.pick([60, 60, 90, 200])}s end`);
  const day = random.integer(5) === 2 ? randomRestarts(random) : withMassSilence(random, lines, fleet).join('\n');
  return random.fork('docker').integer(5) === 0 ? withContainers(random, day) : day;
}

/** Half of the fleets that are large enough get a grace, and half of them a cut of all hosts beside another event. */
function withMassSilence(
  random: SimulatedRandom,
  lines: readonly string[],
  { hosts, services }: Day,
): readonly string[] {
  if (hosts.length < 5) return lines;
  const day = lines.with(0, lines[0] + random.pick([' grace=0', ' grace=0', ' grace=40', '']));
  const at = 1 + services.length + random.integer(3);
  const cut = `${Number.parseInt(day[at] ?? '', 10)}s cut ${hosts} for=${random.pick([25, 45, 80])}`;
  return random.chance(0.5) ? day.toSpliced(at, 0, cut) : day;
}

function randomFleet(random: SimulatedRandom): string[] {
  const hosts = hostNames(3 + random.integer(4));
  const [db, web] = ['db', 'web'].map((name) => name + random.pick(['', '.production']));
  const labels = random.pick([[web], [db, web], [db, web], ['web.production', 'web.staging']]);
  const services = labels.map((label) => {
    const health = random.pick<Health>(['agent', 'agent', 'heartbeats', 'probes', 'both']);
    const on = someOf(random, hosts);
    const keepsItself = health === 'heartbeats' || health === 'both';
    const options = [
      on.length > 1 && random.chance(0.5) && `min_up=${random.pick([1, on.length - 1, on.length - 1])}`,
      keepsItself && random.chance(0.5) && 'ids=new',
      health === 'heartbeats' && random.chance(0.3) && 'leader=yes',
      label === web && labels.includes(db) && random.chance(0.6) && `needs=${db}`,
    ];
    return [`service ${label} health=${health} on=${on}`, ...options.filter(Boolean)].join(' ');
  });
  return [`fleet members=${random.pick([1, 1, 3])} hosts=${hosts.length}`, ...services];
}

function someOf(random: SimulatedRandom, hosts: readonly string[]): string[] {
  return random.shuffled(hosts).slice(random.integer(hosts.length)).sort();
}

function randomEvent(random: SimulatedRandom, { hosts, services, members }: Day): string {
  const service = random.pick(services);
  const spare = hosts.filter((each) => !service.hosts.includes(each));
  const host = random.pick(random.chance(0.8) ? service.hosts : hosts);
  const one = `${service.label} ${host}`;
  const some = `${service.label} ${someOf(random, service.hosts)}`;
  const all = `${service.label} ${service.hosts}`;
  const any = random.pick([one, one, some]);
  const awhile = ` for=${random.pick([3, 10, 25, 45, 80])}`;
  const lasting = random.pick([awhile, '']);
  const start = ` start=${random.pick([1, 1, 8, 50])}`;
  const program = random.pick([
    start,
    start,
    start,
    ' start=never',
    ' start=never',
    ` lives=${random.pick([0, 3, 25])}`,
  ]);
  const habit = random.pick([
    '',
    '',
    ' then=hint',
    ` interrupt=${random.integer(20)}`,
    ` repeat=${random.integer(20)}`,
  ]);
  const ofProcess = [
    `crash ${any}${lasting}`,
    `kill ${any}${lasting}`,
    `hang ${any}${lasting}`,
    `crash-loop ${one} lives=${random.pick([5, 30, 70])}`,
    `fail-probe ${some}`,
    `warn ${some}${lasting}`,
  ];
  const ofHost = [
    `power-off ${host}${lasting}`,
    `kill-agent ${host}${lasting}`,
    `move ${host}${awhile}`,
    `cut ${random.pick([[host], someOf(random, hosts), hosts])}${awhile}`,
  ];
  const ofOperator = [
    `deploy ${some}${program} every=${random.pick([0, 5, 15])}`,
    `roll-out ${all}${program}${habit}`,
    `reboot ${someOf(random, hosts)}`,
    `add ${service.label} ${spare.length > 0 ? someOf(random, spare) : host}${program}`,
    `remove ${any}`,
    `drain ${any}${lasting}`,
    `maintain ${any}${lasting}`,
  ];
  const ofRegistry = [
    `kill-members ${1 + random.integer(members)}${awhile}`,
    `kill-members ${members} for=3`,
    `slow-disk${awhile}`,
  ];
  return random.pick([...ofProcess, ...ofProcess, ...ofHost, ...ofOperator, ...ofOperator, ...ofRegistry]);
}
