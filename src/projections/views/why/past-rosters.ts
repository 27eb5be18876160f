/** Replays the rosters of one service, which alone decide whether and until when it lacked an instance. */

import type { Sliced } from '../../../shared/base/slices.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import { standingOf } from '../../../shared/replicated/conditions.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { isTerminating } from '../../roster/observations.ts';
import type { Replay } from '../../roster/replay.ts';
import type { Roster } from '../../roster/roster.ts';
import type { PastListing } from '../past-listing.ts';
import type { Covers } from '../subject.ts';
import { findingShortage, type Shortage } from '../verdict/shortage.ts';
import { emptyTally, type Tally } from '../verdict/tally.ts';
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

/** What a replay knows about the instances of a service at one time. */
interface Listed {
  readonly covers: Covers;
  /** The number of serving ids in the covered environments. It includes `unseen`. */
  readonly serving: number;
  readonly unseen: number;
  readonly listing: PastListing | undefined;
  readonly atMs: number;
}

/** Reads the rosters as the verdict does, and so counts processes. */
export function* counting(rosters: readonly Roster[], listed: Listed): Sliced<Census> {
  const { covers, unseen, atMs } = listed;
  const listing = listed.listing?.hasEarlierIds ? listed.listing : undefined;
  const serving = listed.serving - (listing?.countRepeats(covers) ?? 0);
  let census: Census = { serving, usual: serving, vacancies: [], alarming: [] };
  for (const roster of rosters) {
    // A crash loop keeps its roster busy without a vacancy, and each reading would visit all ids of its process.
    if (roster.isAtRest || (roster.vacancies.size + roster.notes.size === 0 && !listing?.draining)) continue;
    const coversOwn: Covers = (each) => covers(each) && (each ?? assumedEnvironment) === roster.environment;
    const ids = Math.min(listed.serving, roster.serving + unseen);
    const tally = listing ? tallyOf(listing, coversOwn) : { ...emptyTally(), serving: ids };
    const { vacancies, alarming, usual } = yield* findingShortage(roster, tally, coversOwn, atMs, listing);
    census = {
      serving,
      usual: census.usual + Math.max(0, usual - tally.serving + tally.repeats),
      vacancies: census.vacancies.concat(vacancies),
      alarming: census.alarming.concat(alarming),
    };
  }
  return census;
}

/** Returns the part of a tally that `findingShortage` reads. */
function tallyOf(listing: PastListing, covers: Covers): Tally {
  const tally = { ...emptyTally(), repeats: listing.countRepeats(covers) };
  for (const instance of listing.headers()) {
    if (!covers(instance.registration.metadata.environment)) continue;
    const { serves, hasFailed } = standingOf(instance);
    if (serves) tally.serving++;
    else if (hasFailed && !isTerminating(instance)) tally.unhealthy.push(instance.registration.id);
  }
  return tally;
}
