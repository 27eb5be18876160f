/** A part of promise 3: a restart takes all workers of a server out of the traffic before it stops them. */

import { expectRefusal } from '../../hosts.ts';
import { reconnectMs } from '../bounds.ts';
import { passingAt } from '../callers.ts';
import type { Fleet } from '../fleet.ts';
import type { Stop } from '../operators.ts';

export async function judgeWorkers({ truth, story, members }: Fleet, { place }: Stop): Promise<void> {
  if (place.service.workers === 1 || !place.answers) return;
  const member = members.any();
  if (!member || truth.outages.some(({ untilMs }) => untilMs + reconnectMs > truth.nowMs)) return;
  const choice = await passingAt(member, place.service).catch(expectRefusal);
  const hasTraffic = choice?.some((address) => truth.at(address).place === place);
  story.expect('3-worker-keeps-traffic', !hasTraffic, `a restart stops ${place.label}, whose workers still get calls`);
}
