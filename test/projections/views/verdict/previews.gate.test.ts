import { expect, test } from 'vitest';
import { findingServiceStates } from '../../../../src/projections/views/verdict/service-states.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { serves, verdictFor, withoutPreviews } from '../../../../src/shared/model/verdict.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { isLongRun } from '../../../long-run.ts';
import { readsOf } from './reporters.ts';
import { environments, type Step, services, steps, World } from './world.ts';

const preview = 'pr-12-on-staging';
const verdictOf = (world: World, service: string, environment?: string) =>
  inOneGo(findingVerdict(world.records, service, environment));

/** Returns all that can raise an alarm, and the graph. */
function alarmsOf(world: World) {
  const { overview, graphIn } = readsOf(world);
  const { problems, service_notes, vanished_services, minimum_notes, drained_instances, silences, instances_lost } =
    overview;
  return {
    problems: problems.map(({ facts: _facts, ...problem }) => problem),
    graphs: environments.map((environment) => graphIn(environment)),
    notes: [service_notes, vanished_services, minimum_notes].map((notes) => notes?.map(({ service }) => service)),
    others: { drained_instances, silences, instances_lost },
    series: inOneGo(findingServiceStates(world.records)).services.toSorted((a, b) =>
      a.service.localeCompare(b.service),
    ),
    verdicts: services.map((service) =>
      environments.map((environment) => ({ environment, ...verdictOf(world, service, environment) })),
    ),
  };
}

function changePreview(world: World, random: SeededRandom): void {
  const [service, number] = [random.oneOf([...services, 'web', 'new']), random.integer(2)];
  const [id, environment] = [`p${number}${random.integer(2)}`, `pr-${number}-on-staging` as const];
  const instance = `${service}/${id}`;
  if (!world.state.catalog.find(service, id)) {
    const dependencies = service === 'web' ? ['db', 'absent'] : [];
    world.start(instance, { environment, dependencies, min_up: random.integer(3) });
  } else world[random.oneOf(['crash', 'stop', 'lapse', 'drain'] as const)](instance);
}

test.each(isLongRun ? [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12] : [1, 2])(
  'previews change no alarm, no series and no other verdict, under seed %i',
  async (seed) => {
    const random = new SeededRandom(seed);
    const [plain, mixed] = [new World(), new World()];
    const names = [...Object.keys(steps), ...Array<string>(5).fill('register')] as [keyof typeof steps];
    const taken: string[] = [];
    while (taken.length < 40) {
      const name = random.oneOf(names);
      const step: Step = steps[name];
      const place = {
        service: random.oneOf((step.of ?? services) as typeof services),
        environment: random.oneOf(environments),
      };
      const target = plain.servingAt(place)[0]?.registration.id;
      // A rollout takes its version from the revision, in which the two worlds differ.
      if ((step.of && !target) || name === 'roll out a version') continue;
      taken.push(`${name} (${place.service}, ${place.environment})`);
      for (const world of [plain, mixed]) {
        world.wait(70);
        await step.take(world, place, `${place.service}/${target}`, async () => {});
      }
      for (let count = 0; count < 3; count++) changePreview(mixed, random);
      expect(alarmsOf(mixed), taken.join(', ')).toEqual(alarmsOf(plain));
    }
  },
);

test('a broken preview has a true verdict that ranks last, and keeps it for an hour after its end', async () => {
  const world = new World();
  world.start('mail/base', { environment: 'staging' });
  world.start('mail/own', { environment: preview });
  world.wait(40, 'mail/own');
  world.lapse('mail/own');
  const down = { state: 'down', needs_attention: false, environment: preview, failed: 1 };
  expect(verdictOf(world, 'mail')).toMatchObject({ state: 'up', environment: 'staging', others: [down] });
  expect(await world.why('mail', { environment: preview })).toMatchObject({
    verdict: down,
    summary: expect.stringMatching(/^mail .*down in pr-12-on-staging.*own/s),
  });
  expect((await world.why('mail')).cause).toBeUndefined();
  world.lapse('mail/own', 'removed');
  expect(verdictOf(world, 'mail', preview)).toMatchObject({
    state: 'down',
    needs_attention: false,
    environment: preview,
  });
  world.wait(3_602);
  expect(verdictOf(world, 'mail', preview)).toEqual({ ...verdictOf(world, 'mail'), environment: 'staging' });
  expect(await world.why('mail', { environment: preview })).toMatchObject({
    cause: 'heartbeats',
    summary: expect.stringMatching(/^mail lost its last instance in pr-12-on-staging .* mail is up in staging\b/),
  });
  expect((await world.why('mail')).cause).toBeUndefined();
});

test.each([undefined, 'staging'] as const)('an outage in %s names no loss of a preview', async (environment) => {
  const world = new World();
  world.start('mail/a', environment && { environment });
  world.start('other/own', { environment: preview });
  world.start('shop/own', { environment: preview, dependencies: ['mail'] });
  world.wait(100);
  for (const instance of ['other/own', 'mail/a', 'shop/own']) world.crash(instance);
  const explanation = await world.why('mail');
  expect(explanation).toMatchObject({ cause: 'crash', affected: [] });
  expect(JSON.stringify(explanation)).not.toMatch(/other|shop/);
});

test('a preview does not change how the verdict on instances without an environment is named', () => {
  const world = new World();
  world.start('mail/a');
  world.crash('mail/a');
  const before = verdictOf(world, 'mail');
  world.start('mail/own', { environment: preview });
  expect(withoutPreviews(verdictOf(world, 'mail'))).toEqual(before);
});

test('why finds a past outage of a separate environment beside a healthy staging', async () => {
  const world = new World();
  world.start('mail/base', { environment: 'staging' });
  world.start('mail/qa', { environment: 'staging-qa' });
  world.wait(100);
  world.crash('mail/qa');
  world.wait(10);
  const at = world.now;
  world.wait(100);
  world.start('mail/qa', { environment: 'staging-qa' });
  world.wait(100);
  expect(await world.why('mail', { at })).toMatchObject({
    cause: 'crash',
    summary: expect.stringContaining('in staging-qa'),
  });
});

test.each([
  [undefined, 'staging', true],
  [undefined, 'staging-qa', false],
  [undefined, preview, false],
  ['staging', preview, false],
  [preview, 'staging', true],
  [preview, 'production', false],
  [preview, undefined, false],
] as const)('a dependent in %s is served by a dependency in %s: %s', (caller, called, isServed) => {
  const world = new World();
  world.start('shop', { ...(caller && { environment: caller }), dependencies: ['mail'] });
  world.start('mail', called && { environment: called });
  expect(serves(verdictFor(verdictOf(world, 'shop'), verdictOf(world, 'mail')))).toBe(isServed);
});
