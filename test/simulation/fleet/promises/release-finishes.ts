/** The other half of promise 3: the guard lets a good release finish, and lets it repair a failed service. */

import { lowestRunningLevel } from '../../../../src/member/context/running-level.ts';
import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import { reconnectMs, tracesAt } from '../bounds.ts';
import type { Day, DayEvent } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { raisedMs } from '../hearing.ts';
import { quickRebootMs } from '../machine.ts';
import type { Rollout } from '../operators.ts';
import type { Story } from '../story.ts';
import { isBad, type Place, type SpellKind, silences, type Truth } from '../truth.ts';

/** No release cures these. */
const hindrances: readonly SpellKind[] = [...silences, 'engine', 'power', 'moved', 'dependency', 'warning'];

/** A rollout must finish in spite of these events. */
const harmless: readonly string[] = ['fail-probe', 'kill-worker', 'lose-events', 'break-events'];

/** A `deploy` goes from host to host, so it can overwrite the release of a later rollout of the same service. */
function lastStepMs({ atMs, verb, words, options }: DayEvent, label: string): number {
  // The commands of a rollout end with their host.
  if (verb === 'reboot-without') return atMs + quickRebootMs;
  const pauses = verb === 'deploy' && words[0] === label ? (words.at(-1) ?? '').split(',').length - 1 : 0;
  return atMs + pauses * Number(options.every ?? 0) * 1_000;
}

/** Until its alarm has come, an outage of calls that no release cures looks like the doing of the rollout. */
function hasBegunInOutage(truth: Truth, places: readonly Place[], startMs: number): boolean {
  const behind = places.flatMap(({ hiddenFaults }) =>
    hiddenFaults.filter(({ kind }) => kind === 'database' || kind === 'provider'),
  );
  const ofCallers = truth.callerFaults.filter(({ to }) =>
    places.some(({ service }) => (to ?? service.label) === service.label),
  );
  const lasting = [...behind, ...ofCallers].filter(({ untilMs }) => untilMs > startMs);
  return lasting.length > 0 && lasting.every(({ fromMs }) => fromMs > startMs - raisedMs);
}

/** Judges a rollout when its commands have ended, or when the time that the operator allows for it is over. */
export async function judgeRollout(fleet: Fleet, { units, program, habits, isAlone, ended }: Rollout): Promise<void> {
  const { truth, story, day } = fleet;
  const places = units.map(({ place }) => place);
  const service = places[0]?.service;
  const isGivenUp = habits.interruptMs < Infinity && habits.repeatMs === Infinity;
  if (!service || isBad(program) || isGivenUp || !isAlone) return;
  if ((places.length - 1) * service.workers < service.minUp) return;
  const startMs = truth.nowMs;
  const check = places.some(({ answers }) => answers) ? '3-good-release-stalls' : '3-repair-needs-force';
  const haveSucceeded = await Promise.race([ended, fleet.sleep(habits.waitMs).then(() => false)]);
  story.rollouts.set(startMs, haveSucceeded);
  const isDisturbed =
    day.events.some(
      (each) => lastStepMs(each, service.label) > startMs && each.atMs < truth.nowMs && !harmless.includes(each.verb),
    ) ||
    truth.outages.some(({ untilMs }) => untilMs + reconnectMs > startMs) ||
    places.some((place) => tracesAt(truth, place, startMs).some((kind) => hindrances.includes(kind)));
  if (isDisturbed || hasBegunInOutage(truth, places, startMs)) return;
  const done = units.filter((unit) => unit.program === program && unit.place.answers).length;
  const commands = haveSucceeded ? 'all commands have succeeded' : 'a command has failed or still waits';
  story.expect(
    check,
    haveSucceeded && done === units.length,
    `${done} of ${units.length} hosts serve the good release, and ${commands}`,
  );
}

/**
 * No disturbance excuses a rollout that the guard of the oldest supported release would have let finish without breaking the minimum.
 * @param live runs the day again
 */
export async function judgeAgainstFormerGuard(
  story: Story,
  day: Day,
  live: (day: Day) => Promise<Story>,
): Promise<void> {
  const stalled = [...story.rollouts].filter(([, hasSucceeded]) => !hasSucceeded);
  if (stalled.length === 0 || day.featureLevel !== undefined || lowestRunningLevel === latestLevel) return;
  const { rollouts, breaches } = await live({ ...day, featureLevel: lowestRunningLevel });
  const wasSafe = !breaches.some(({ check }) => check.endsWith('-below-minimum') && !check.includes('drain'));
  for (const [atMs] of stalled) {
    const message = `the rollout of ${Math.floor(atMs / 1_000)}s does not finish, although it does at level ${lowestRunningLevel}`;
    story.expect('3-finished-formerly', !(wasSafe && rollouts.get(atMs)), message);
  }
}
