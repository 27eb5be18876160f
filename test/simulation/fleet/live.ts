import { electionMs } from './bounds.ts';
import { CallerByName } from './caller-by-name.ts';
import { callersOf } from './callers.ts';
import { type Day, parseDay } from './day.ts';
import { perform } from './events.ts';
import { Fleet } from './fleet.ts';
import { OnCall } from './on-call.ts';
import { Operators } from './operators.ts';
import { judgeAbandoned } from './promises/abandoned-reported.ts';
import { DeadLeave } from './promises/dead-leave.ts';
import { LivingStay } from './promises/living-stay.ts';
import { judgeAgreement } from './promises/members-agree.ts';
import { MinimumKept } from './promises/minimum-kept.ts';
import { judgeAgainstFormerGuard, judgeRollout } from './promises/release-finishes.ts';
import { judgeDrainedIds, judgeWorkers } from './promises/workers-leave.ts';
import type { Story } from './story.ts';
import { startWitness } from './witness.ts';

/** The promises that are judged unless a run names others. */
export const keptPromises: readonly number[] = [1, 2, 3, 4, 5, 6];

const askEveryMs = 1_000;

/** An event comes this long after its second, so that it does not fall between the reads of one look. */
const eventDelayMs = 300;

/** Runs the day with this text, and judges the promises with these numbers. */
export async function live(text: string, promises = keptPromises, withAlerts = promises.includes(4)): Promise<Story> {
  const story = await liveOnce(parseDay(text), promises, withAlerts);
  await judgeAgainstFormerGuard(story, parseDay(text), (day) => liveOnce(day, promises, false));
  return story;
}

async function liveOnce(given: Day, promises: readonly number[], withAlerts: boolean): Promise<Story> {
  const fleet = new Fleet(given);
  const { world, day, story } = fleet;
  const operators = new Operators(fleet);
  const onCall = new OnCall(fleet, promises);
  if ([1, 2, 6].some((promise) => promises.includes(promise))) startCallers(fleet, promises);
  for (const machine of [...fleet.machines, fleet.desk])
    if (day.witnesses.includes(machine.name)) startWitness(fleet, machine, promises.includes(6));
  if (promises.includes(3)) {
    const minimum = new MinimumKept(fleet);
    operators.onStop = (stop) => {
      minimum.judge(stop);
      void judgeWorkers(fleet, stop.place, 'a restart stops');
    };
    operators.onDrain = (place, asked) => {
      minimum.judgeDrain(place, asked);
      if (place.service.unchanged) void judgeDrainedIds(fleet, place);
    };
  }
  if (promises.includes(4)) judgeAgreement(fleet);
  operators.onRollout = (rollout) => {
    if (promises.includes(3)) void judgeRollout(fleet, rollout);
    if (promises.includes(4)) void judgeAbandoned(fleet, rollout);
  };
  world.after(electionMs / 2, () => fleet.start());
  for (const event of day.events) world.after(event.atMs + eventDelayMs, () => perform(fleet, operators, event));
  await world.runUntil(day.endMs + eventDelayMs, () => {});
  if (world.violation) story.expect(world.violation.check, false, world.violation.message);
  if (withAlerts) onCall.reviewAlerts();
  return story;
}

function startCallers(fleet: Fleet, promises: readonly number[]): void {
  // The address of a load balancer does not show which instance a caller has chosen.
  const direct = fleet.day.services.filter(({ isBalanced }) => !isBalanced);
  for (const caller of direct.flatMap((service) => callersOf(fleet, service))) {
    const [dead, living] = [new DeadLeave(fleet, caller), new LivingStay(fleet, caller)];
    let byName: CallerByName | undefined;
    fleet.every(askEveryMs, async () => {
      if (!caller.machine.isOn) living.forget();
      const choice = await caller.ask();
      if (choice && promises.includes(1)) dead.judge(choice);
      if (choice && promises.includes(2)) living.judge(choice);
      const view = caller.view?.();
      if (!choice || !view || !promises.includes(6)) return;
      if (byName?.view !== view) byName = new CallerByName(fleet, caller, view);
      byName.call(choice);
    });
  }
}
