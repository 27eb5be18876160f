/** A part of promise 3: a drain takes all workers of a server, and all ids of a process, out of the traffic. */

import { expectRefusal } from '../../hosts.ts';
import { reconnectMs } from '../bounds.ts';
import { passingAt } from '../callers.ts';
import type { Fleet } from '../fleet.ts';
import type { Place } from '../truth.ts';

/** @param event says what has just happened to the place */
export async function judgeWorkers({ truth, story, members }: Fleet, place: Place, event: string): Promise<void> {
  if ((place.service.workers === 1 && !place.service.unchanged) || !place.answers) return;
  const member = members.any();
  if (!member || truth.outages.some(({ untilMs }) => untilMs + reconnectMs > truth.nowMs)) return;
  const choice = await passingAt(member, place.service).catch(expectRefusal);
  const hasTraffic = choice?.some((address) => truth.at(address).place === place);
  story.expect('3-worker-keeps-traffic', !hasTraffic, `${event} ${place.label}, which still gets calls`);
}

/** Each member has applied a write after this time. */
const appliedMs = 1_000;

/** Judges a plain drain or a maintenance that the registry has granted, unless its process has ended meanwhile. */
export async function judgeDrainedIds(fleet: Fleet, place: Place): Promise<void> {
  await fleet.sleep(appliedMs);
  if (place.has('drained')) await judgeWorkers(fleet, place, 'an operator has drained');
}
