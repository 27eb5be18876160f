/** One day runs twice, with and without the other environments. The reports on an environment must not show a difference. */

import { expect, test } from 'vitest';
import type { Member } from '../../../src/member/member.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../random.ts';
import { inOrder, parseDay } from './day.ts';
import { perform } from './events.ts';
import { Fleet } from './fleet.ts';
import { Operators } from './operators.ts';

const preview = 'pr-7-on-staging';
const names = ['shop', 'web', 'db'];
const faults = ['crash', 'kill', 'stop', 'remove', 'drain', 'answer-503', 'deploy', 'hang'];

/** The other environments shift each message by some milliseconds. So an event has this time to settle before a look. */
const roundSeconds = 60;
const rounds = 3;

/** Each environment has a chain of calls. Only the other environments declare the first link, so that no graph is equal. */
function servicesIn(suffix: string, isOwn: boolean): string[] {
  return [
    `service db${suffix} health=heartbeats on=h1,h2`,
    `service web${suffix} health=probes on=h1,h2 calls=db${suffix} declares=yes`,
    `service shop${suffix} health=heartbeats on=h3 calls=web${suffix}${isOwn ? '' : ' declares=yes'}`,
  ];
}

function eventsIn(suffix: string, random: SimulatedRandom): string[] {
  return Array.from({ length: rounds }, (_, round) => {
    const [fault, name, end] = [random.pick(faults), random.pick(names), random.pick(['', ' for=70'])];
    // The order of simultaneous events would depend on the network.
    const several = random.pick([
      ['h1', 'h3'],
      ['h1', 'h2', 'h3'],
    ]);
    // A program without an environment calls staging once production has lost a service, so production keeps an instance.
    const hosts = suffix ? several : ['h1'];
    return hosts.map((host, at) => `${30 + round * roundSeconds + 2 * at}s ${fault} ${name}${suffix} ${host}${end}`);
  }).flat();
}

async function readAll({ registry }: Member, environment: string): Promise<unknown> {
  // This field marks the problems of the other environments.
  const { environments: _, ...overview } = (await registry.overview({ environment })).value;
  const { changes } = (await registry.history({ environment, services: names })).value;
  const reports = {
    overview,
    graph: (await registry.dependencies({ environment })).value,
    catalog: (await registry.catalog({ environment })).value,
    timeline: changes.map(({ type, record }) => `${record.id} ${type} ${record.status}`).sort(),
    metrics: names.map(async (name) =>
      (await registry.serviceStates())?.services.find(
        (each) => each.service === name && each.environment === environment,
      ),
    ),
    why: await Promise.all(names.map(async (service) => (await registry.why({ service, environment })).value)),
  };
  return withoutTiming({ ...reports, metrics: await Promise.all(reports.metrics) });
}

/** The times differ by milliseconds, and so do the numbers  of calls in one report, and the order of its facts. */
function withoutTiming(reports: unknown): unknown {
  const kept = (key: string, value: unknown): unknown => {
    if (['calls', 'failures', 'parts', 'up_history'].includes(key)) return undefined;
    if (key === 'facts' && Array.isArray(value)) return value.map(({ text }) => kept('text', text)).sort();
    if (typeof value !== 'string') return value;
    return value.replace(/\d{4}-[\d-]+T[\d:.]+Z/g, 'TIME').replace(/\d+( of \d+| or more) (call|attempt)s?/g, 'CALLS');
  };
  return JSON.parse(JSON.stringify(reports, kept));
}

async function lookAllDay(lines: readonly string[], environment: string): Promise<unknown[]> {
  const endSeconds = 30 + rounds * roundSeconds;
  const fleet = new Fleet(parseDay(inOrder(['fleet members=1 hosts=3', ...lines, `${endSeconds}s end`]).join('\n')));
  const [{ world, day, members }, operators] = [fleet, new Operators(fleet)];
  const looks: unknown[] = [];
  world.after(1_000, () => fleet.start());
  for (const event of day.events) world.after(event.atMs, () => perform(fleet, operators, event));
  for (let round = 1; round <= rounds; round++)
    world.after((25 + round * roundSeconds) * 1_000, async () =>
      looks.push(await readAll(members.any() as Member, environment)),
    );
  await world.runUntil(day.endMs, () => {});
  return looks;
}

const seeds = Array.from({ length: isLongRun ? 12 : 2 }, (_, at) => at + 1);

const cases = [
  { environment: 'production', own: '.production', others: ['.staging', `.${preview}`] },
  { environment: 'production', own: '', others: ['.staging', `.${preview}`] },
  { environment: 'staging', own: '.staging', others: ['.production', `.${preview}`] },
];

test.each(cases.flatMap((each) => seeds.map((seed) => ({ ...each, seed }))))(
  'the reports on $environment (label $own) stay the same whatever happens in $others, under seed $seed',
  async ({ environment, own, others, seed }) => {
    const random = new SimulatedRandom(`environments ${own} ${seed}`);
    const alone = [...servicesIn(own, true), ...eventsIn(own, random)];
    const mixed = [...alone, ...others.flatMap((each) => [...servicesIn(each, false), ...eventsIn(each, random)])];
    const expected = await lookAllDay(alone, environment);
    expect(expected).toHaveLength(rounds);
    expect(await lookAllDay(mixed, environment), mixed.join('\n')).toEqual(expected);
  },
);
