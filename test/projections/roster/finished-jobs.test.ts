import { expect, test } from 'vitest';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { isLongRun } from '../../long-run.ts';
import type { Act, Profile } from './days.ts';
import { Stage, service } from './stage.ts';

const verbs = ['ready', 'stop', 'crash', 'fail', 'die', 'drain', 'host-up'] as const;

/** Each life has two instances. Any two things happen to the first one, and then both finish. */
function* lives(pauseSeconds: number): Generator<Act[]> {
  for (const first of verbs) {
    for (const second of verbs) {
      const steps = ['host-down a', 'ready a', 'ready b', `${first} a`, `${second} a`, 'finish a', 'finish b'];
      yield steps.map((step, index) => {
        const [verb, id] = step.split(' ') as [Act['verb'], string];
        return { at: index * pauseSeconds, verb, id, host: '10.0.0.1', version: '1.0.0' };
      });
    }
  }
}

function playIfPossible(stage: Stage, act: Act, profile: Profile) {
  stage.goTo(act.at);
  if (/^(ready|host)/.test(act.verb) || stage.state.catalog.find(service, act.id)) stage.play(act, profile);
}

function overviewOf({ state, history }: Stage, rosters: Stage['state']['rosters']) {
  return inOneGo(makingOverview(state.catalog, state.position, history.recent, { rosters })).value;
}

const profiles: Profile[] = [false, true].flatMap((hasCheck) =>
  [0, 1].map((minUp) => ({ hasCheck, minUp, removesDead: true })),
);

const pausesSeconds = isLongRun ? [5, 100, 1_000] : [100];

test('an overview that skips finished jobs equals one that judges them', () => {
  let skipped = 0;
  for (const profile of profiles) {
    for (const acts of pausesSeconds.flatMap((pauseSeconds) => [...lives(pauseSeconds)])) {
      const stage = new Stage();
      const { rosters } = stage.state;
      const all = () => rosters.unsettledServices();
      const judgingAll = {
        of: (name: string) => rosters.of(name),
        unsettledServices: all,
        notableServices: all,
        lost: rosters.lost,
        keptNames: rosters.keptNames,
        lastAddresses: rosters.lastAddresses,
      };
      for (const act of acts) playIfPossible(stage, act, profile);
      for (const seconds of [1, 700]) {
        stage.wait(seconds);
        skipped += all().size - rosters.notableServices().size;
        expect(overviewOf(stage, rosters), JSON.stringify({ profile, acts })).toEqual(overviewOf(stage, judgingAll));
      }
    }
  }
  expect(skipped).toBeGreaterThan(0);
});
