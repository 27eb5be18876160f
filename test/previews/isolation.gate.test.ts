/** One workload runs twice, with and without previews. No other environment may notice a difference. */

import { expect, test } from 'vitest';
import { electionsAmong, matcherOf, selectorOfName } from '../../src/shared/model/selector/selector.ts';
import { defaultVisibility, isVisible, naming } from '../../src/shared/model/visibility.ts';
import { isPreview } from '../../src/shared/replicated/environment-names.ts';
import { levelFor } from '../../src/shared/replicated/feature-levels.ts';
import type { Instance } from '../../src/shared/replicated/machine.ts';
import { holdersOf } from '../../src/shared/replicated/maintenance.ts';
import { SeededRandom } from '../consensus/transport/random-messages.ts';
import { captureOf, hashOf, instancesIn, throughSnapshot } from '../harness/machine-driver.ts';
import { isLongRun } from '../long-run.ts';
import { actions, Fleet, otherEnvironments, programsOf } from './fleet.ts';
import { readReports } from './reports.ts';

const labelOf = ({ registration: { name, id } }: Instance): string => `${name}/${id}`;

function describeInstance(instance: Instance): string {
  const { registration, status, maintenance, leaderToken, registeredAtMs } = instance;
  const role = leaderToken === undefined ? 'follower' : 'leader';
  const drain = `drained by [${holdersOf(maintenance)}] with the weight ${maintenance?.weight}`;
  return `${labelOf(instance)} in ${registration.metadata.environment} since ${registeredAtMs}: ${status} ${role}, ${drain}`;
}

/** Returns the instances outside the previews, and what the names of DNS, xDS and Consul's API find. */
function observe({ state }: Fleet): unknown {
  const all = instancesIn(captureOf(state));
  const lookups = [undefined, ...otherEnvironments].flatMap((environment) => {
    const instances = all.filter((each) => isVisible(naming(defaultVisibility, [environment]), each.registration));
    const context = { instances, elections: electionsAmong(instances) };
    const names = [environment, environment ? `leader.${environment}` : 'leader'];
    const find = (name?: string) => instances.filter(matcherOf(selectorOfName(name), context)).map(labelOf);
    return names.map((name) => `${name}: ${find(name).sort()}`);
  });
  const others = all.filter(({ registration }) => !isPreview(registration.metadata.environment));
  return { lookups, instances: others.map(describeInstance).sort() };
}

async function compareRuns(seed: number, featureLevel?: number): Promise<void> {
  const random = new SeededRandom(seed);
  const { others, ofPreviews } = programsOf(random);
  const [plain, mixed] = [new Fleet(featureLevel), new Fleet(featureLevel)];
  const log: string[] = [];
  const inBoth = (title: string, step: (fleet: Fleet) => unknown): void => {
    const [wanted, found] = [step(plain), step(mixed)];
    log.push(`${title}: ${wanted}`);
    expect([found, observe(mixed)], log.slice(-25).join('\n')).toEqual([wanted, observe(plain)]);
  };
  for (let count = 0; count < 100; count++) {
    const [program, action] = [random.oneOf(others), random.oneOf(actions)];
    const { name, id, metadata } = program.registration;
    inBoth(`${name}/${id} in ${metadata.environment}, ${action}`, (fleet) => {
      const result = fleet.act(program, action);
      // A confirmation that is not awaited changes nothing, whichever error it gets.
      return action === 'confirm a handover' ? result === 'resigned: true' : result;
    });
    const rivals = ofPreviews.filter(({ registration }) => registration.name === name && registration.id === id);
    for (const preview of [...rivals, ...rivals, random.oneOf(ofPreviews), random.oneOf(ofPreviews)]) {
      const [own, ofPreview] = [preview.registration, random.oneOf(actions)];
      const result = mixed.act(preview, ofPreview);
      if (result !== 'nothing to do') log.push(`  ${own.id} in ${own.metadata.environment}, ${ofPreview}: ${result}`);
    }
    if (count % 4 === 0) {
      const [host, draining, isLimited] = [random.integer(2), random.integer(3) === 0, random.integer(3) > 0];
      const environments = isLimited ? otherEnvironments : undefined;
      inBoth(`drain of host ${host}: ${draining}`, (fleet) => fleet.drainHost(host, draining, environments));
    }
    const seconds = random.oneOf([1, 1, 1, 5, 40]);
    inBoth(`${seconds} s pass`, (fleet) => fleet.wait(seconds));
    if (count % 5 === 0 && featureLevel === undefined)
      expect(await readReports(mixed), log.slice(-25).join('\n')).toEqual(await readReports(plain));
  }
  expect(hashOf(throughSnapshot(mixed.state))).toBe(hashOf(mixed.state));
}

/** Under seed 41, a preview drains with the id of an instance that has just left its host. */
const seeds = isLongRun ? Array.from({ length: 100 }, (_, at) => at + 1) : [1, 2, 3, 4, 41];

test.each(seeds)(
  'previews change no result, lookup, leader, drain or report of other environments, under seed %i',
  async (seed) => {
    await compareRuns(seed);
  },
);

test('the same workloads find the harm that previews do below their feature level', async () => {
  for (const seed of seeds.slice(0, 2))
    await expect(compareRuns(seed, levelFor.yieldingPreviews - 1)).rejects.toThrow('to deeply equal');
});
