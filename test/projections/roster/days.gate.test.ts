import { expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { captureOf, throughSnapshot } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { dayOf, type Truth } from './days.ts';
import { Stage, service } from './stage.ts';

function* minutesOf(seed: number, pace = 1): Generator<{ stage: Stage; truth: Truth }> {
  const { profile, acts, minutes } = dayOf(seed, pace);
  const stage = new Stage();
  let played = 0;
  for (const [minute, truth] of minutes.entries()) {
    const at = (minute + 1) * 60;
    for (let act = acts[played]; act && act.at <= at; act = acts[++played]) stage.play(act, profile);
    stage.goTo(at);
    if (at - (acts[played - 1]?.at ?? 0) <= 120) stage.beatAll();
    yield { stage, truth };
  }
}

test('on 200 generated days, the alarm disagrees with the truth only within the stated limits', {
  timeout: timeLimit(300_000),
}, () => {
  const minutes = { hidden: 0, ofFailure: 0, falseAlarms: 0, ofCalm: 0 };
  for (let seed = 900_000; seed < 900_200; seed++) {
    for (const { stage, truth } of minutesOf(seed)) {
      const alarms = stage.verdict().needs_attention;
      if (truth.demand === 'alarm') minutes.ofFailure++;
      if (truth.demand === 'calm') minutes.ofCalm++;
      if (truth.demand === 'alarm' && !alarms) minutes.hidden++;
      if (truth.demand === 'calm' && alarms) minutes.falseAlarms++;
    }
  }
  // docs/internals/roster.md has these figures. A change of a rule must not make them worse.
  expect(minutes).toEqual({ hidden: 813, ofFailure: 11_523, falseAlarms: 1_785, ofCalm: 75_993 });
});

test('on generated days, the median answer of why has at most 35 words', { timeout: timeLimit(300_000) }, async () => {
  const lengths: number[] = [];
  for (let seed = 900_000; seed < 900_200; seed += 16) {
    let minute = 0;
    for (const { stage } of minutesOf(seed))
      if (++minute % 29 === 0) lengths.push((await stage.why(service)).summary.split(' ').length);
  }
  expect(lengths.sort((one, other) => one - other)[lengths.length >> 1]).toBeLessThanOrEqual(35);
});

test('a member that restarts from a snapshot every minute has the rosters of one that never restarts', {
  timeout: timeLimit(300_000),
}, () => {
  for (let seed = 950_000; seed < (isLongRun ? 950_008 : 950_002); seed++) {
    const restarting = minutesOf(seed, 3);
    for (const { stage } of minutesOf(seed, 3)) {
      const other: Stage = restarting.next().value.stage;
      expect(JSON.stringify(captureOf(other.state).rosters), `seed ${seed}`).toBe(
        JSON.stringify(captureOf(stage.state).rosters),
      );
      Object.assign(other, { state: throughSnapshot(other.state) });
    }
  }
});
