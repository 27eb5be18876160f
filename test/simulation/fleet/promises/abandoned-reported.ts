/** A part of promise 4: nobody intends the drain that a killed restart leaves behind, so it needs attention. */

import { expectRefusal } from '../../hosts.ts';
import type { Fleet } from '../fleet.ts';
import type { Rollout } from '../operators.ts';
import { readReports } from '../reports.ts';

/** The time for clients to notice the drain, for the command, and for the reports to follow. */
const marginMs = 30_000;

export async function judgeAbandoned(fleet: Fleet, { units, program, habits, isAlone }: Rollout): Promise<void> {
  if (!isAlone || habits.interruptMs === Infinity || habits.repeatMs < Infinity) return;
  const { truth, story, day, members } = fleet;
  const startMs = truth.nowMs;
  await fleet.sleep(habits.interruptMs + habits.waitMs + marginMs);
  const place = units.find((unit) => unit.program === program && unit.place.answers && unit.place.has('drain'))?.place;
  const member = members.any();
  if (!place || !member || day.events.some(({ atMs }) => atMs > startMs && atMs < truth.nowMs)) return;
  const reports = await readReports(member, place.service).catch(expectRefusal);
  const message = `the restart of ${place.label} is overdue, and nothing needs attention`;
  if (reports) story.expect('4-abandoned-restart-unreported', reports.problem !== undefined, message);
}
