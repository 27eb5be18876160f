/** Replays the rosters of one service, which alone decide whether and until when it lacked an instance. */

import type { Sliced } from '../../../shared/base/slices.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { findRepeatedProcesses } from '../../../shared/replicated/drains/processes.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { isRemoval } from '../../roster/observations.ts';
import type { Replay } from '../../roster/replay.ts';
import type { Roster } from '../../roster/roster.ts';
import type { Covers } from '../subject.ts';
import { findingShortage, type Shortage } from '../verdict/shortage.ts';
import { maxGroupedIds } from '../verdict/surplus-ids.ts';
import { emptyTally } from '../verdict/tally.ts';
import type { Moment } from './losses.ts';

/** The known past of one service. */
export interface ServicePast {
  readonly service: string;
  /** Consecutive events of the service, oldest first. They are complete up to `untilMs`. */
  readonly events: readonly RegistryEvent[];
  readonly untilMs: number;
  /** The instances that were listed before the first of the events. */
  readonly initial: readonly Instance[];
  /** The number of further instances that were listed then. They have no event here, and count as serving. */
  readonly unseen: number;
  /** The boots of nodes and the uses of `expect` change a roster too. */
  readonly boots: readonly RegistryEvent[];
  readonly expectations: readonly ClusterEvent[];
}

/** Feeds the rosters. It pauses after each change, even after one that only the time has made. */
export function* stepsOf(replay: Replay, past: ServicePast): Iterable<Moment> {
  const { service, events, boots, expectations, untilMs } = past;
  const { rosters } = replay;
  const stated = expectations.map((each) => ({ ...each, atMs: Date.parse(each.at) }));
  const inputs = [...events, ...boots, ...stated].sort((one, other) => one.revision - other.revision);
  let { atMs, revision } = inputs[0] ?? { atMs: untilMs, revision: 0 };
  // Ageing visits every vacancy, so a roster with thousands of them ages less often.
  const dueMs = () =>
    Math.min(
      ...rosters.of(service).map((each) => Math.max(each.dueMs, atMs + Math.max(1_000, 10 * each.vacancies.size))),
    );
  for (const input of [...inputs, undefined]) {
    while (dueMs() <= (input?.atMs ?? untilMs)) {
      atMs = dueMs();
      rosters.pass(atMs);
      yield { atMs, revision };
    }
    if (!input) return;
    ({ atMs, revision } = input);
    if ('instance' in input) replay.take(input);
    else rosters.expect(service, input.environment as Environment, input.count ?? 0, input);
    yield 'instance' in input && input.instance.registration.name === service ? input : { atMs, revision };
  }
}

export type Census = Pick<Shortage, 'vacancies' | 'alarming' | 'usual'> & { readonly serving: number };

/** Reads the rosters as the verdict does. `serving` is the number of serving instances in the covered environments. */
export function* counting(rosters: readonly Roster[], covers: Covers, serving: number, unseen = 0): Sliced<Census> {
  let census: Census = { serving, usual: serving, vacancies: [], alarming: [] };
  for (const roster of rosters) {
    const tally = { ...emptyTally(), serving: Math.min(serving, roster.serving + unseen) };
    const { vacancies, alarming, usual } = yield* findingShortage(roster, tally, covers, 0);
    census = {
      serving,
      usual: census.usual + Math.max(0, usual - tally.serving),
      vacancies: census.vacancies.concat(vacancies),
      alarming: census.alarming.concat(alarming),
    };
  }
  return census;
}

/** Returns the counts of a timeline's census in processes, of which one can have had several ids at that revision. */
export function countProcessesAt(
  { initial, events }: ServicePast,
  revision: number,
  { census, covers }: { readonly census: Census; readonly covers: Covers },
): Pick<Census, 'serving' | 'usual'> {
  const listed = new Map(initial.map((each) => [each.registration.id, each]));
  for (const event of events.filter((each) => each.revision <= revision)) {
    if (isRemoval(event)) listed.delete(event.instance.registration.id);
    else listed.set(event.instance.registration.id, event.instance);
  }
  const own = [...listed.values()].filter(({ registration }) => covers(registration.metadata.environment));
  const vacant = new Set(census.vacancies.map(({ of }) => of.id));
  let { serving, usual } = census;
  for (const ids of own.length <= maxGroupedIds ? findRepeatedProcesses(own) : []) {
    const servingIds = ids.filter((each) => isServing(each)).length;
    serving -= Math.max(0, servingIds - 1);
    usual -= Math.max(0, servingIds + ids.filter(({ registration }) => vacant.has(registration.id)).length - 1);
  }
  return { serving, usual: Math.max(serving, usual) };
}
