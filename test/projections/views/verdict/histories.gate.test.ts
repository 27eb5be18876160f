import { expect, test } from 'vitest';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { timeLimit } from '../../../background/time-limit.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { readsOf, reporters, whyOf } from './reporters.ts';
import { environments, type Place, refusedFrom, type Step, services, steps, World } from './world.ts';

const seeds = Array.from({ length: Number(process.env.VERDICT_SEEDS ?? 4) }, (_, index) => index + 1);
const stepsOfSeed = 40;

/** Instances start more often than they fail, so that most steps meet a service that is up. */
const names = [...Object.keys(steps), ...Array<string>(5).fill('register')] as (keyof typeof steps)[];

const verdictAt = (world: World, service: string, environment?: string) =>
  inOneGo(findingVerdict(world.records, service, environment));

async function expectAgreement(world: World, story: string): Promise<void> {
  const reads = readsOf(world);
  for (const service of services) {
    for (const environment of [undefined, ...environments]) {
      const question = { ...reads, service, environment, verdict: verdictAt(world, service, environment) };
      for (const [name, report] of Object.entries(reporters)) {
        const answer = await report(question);
        if (answer) expect(answer[0], `${name} on ${service} in ${environment} after ${story}`).toEqual(answer[1]);
      }
    }
  }
}

/** A failure must have a cause. A cause must be the true one, or a guess that `why` calls likely. */
async function expectTrueCause(world: World, place: Place, name: keyof typeof steps, story: string): Promise<void> {
  const { cause, summary } = await whyOf(world, place.service, place.environment);
  const step: Step = steps[name];
  const message = `"${summary}" after ${story}`;
  if (cause === 'release' || cause === 'dependency') expect(summary, message).toContain('likely');
  else if (cause !== undefined || step.fails) expect(cause, message).toBe(step.cause);
  if (name !== 'refuse heartbeats') return;
  expect(cause, message).not.toBe('release');
  expect(summary, message).toContain(refusedFrom);
}

test.each(seeds)(
  'all reporters agree, and why states no wrong cause, in the history of seed %i',
  async (seed) => {
    let state = seed * 7_919;
    const pick = <T>(items: readonly T[]): T => {
      state = (state * 48_271) % 2_147_483_647;
      return items[Math.floor((state / 2_147_483_647) * items.length)] as T;
    };
    const world = new World();
    const places = services.flatMap((service) => environments.map((environment) => ({ service, environment })));
    for (const place of places) await world.launch(place, '1.0.0');
    const grownAtMs = new Map<string, number>();
    const taken: string[] = [];
    while (taken.length < stepsOfSeed) {
      const name = pick(names);
      const step: Step = steps[name];
      const place = { service: pick(step.of ?? services), environment: pick(environments) };
      const target = pick(world.servingAt(place))?.registration.id;
      if (step.of && !target) continue;
      world.wait(pick([70, 200]));
      taken.push(`${name} (${place.service}, ${place.environment})`);
      const story = taken.join(', ');
      const wereUp = places.filter((each) => verdictAt(world, each.service, each.environment).state === 'up');
      const wereFailing = places.filter((each) =>
        ['down', 'degraded'].includes(verdictAt(world, each.service, each.environment).state),
      );
      const check = async () => {
        for (const each of name === 'restart the registry' ? wereFailing : [])
          expect(verdictAt(world, each.service, each.environment).needs_attention, story).toBe(true);
        await expectAgreement(world, story);
        for (const each of wereUp) {
          const verdict = verdictAt(world, each.service, each.environment);
          if (!verdict.needs_attention) continue;
          expect(step.cause, `${each.service} is ${verdict.state} after the harmless end of ${story}`).toBeDefined();
          await expectTrueCause(world, each, name, story);
        }
      };
      const [before, startMs] = [world.servingAt(place).length, world.wallMs];
      await step.take(world, place, `${place.service}/${target}`, check);
      await check();
      const verdict = verdictAt(world, place.service, place.environment);
      expect(verdict.serving, story).toBe(world.servingAt(place).length);
      if (verdict.serving > before) grownAtMs.set(JSON.stringify(place), world.wallMs);
      if (!step.fails || verdict.needs_attention) continue;
      // Only within ten minutes of a scale-out is it enough to mention a failure.
      expect(startMs - (grownAtMs.get(JSON.stringify(place)) ?? 0), story).toBeLessThan(600_000);
      expect((await whyOf(world, place.service, place.environment)).summary, story).toContain(`instance ${target}`);
    }
  },
  timeLimit(120_000),
);
