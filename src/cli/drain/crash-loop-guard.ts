/**
 * Holds a restart back for a process that keeps failing. A drained process gets no request, so a release that crashes under
 * requests passes its proof. Between two crashes it is up, and the guard of the registry counts it.
 */

import { flappingFailures } from '../../shared/model/verdict.ts';
import { shortFailureMs } from '../../shared/replicated/drains/runs.ts';
import { serverOf } from '../../shared/replicated/drains/servers.ts';
import { instanceLabel } from '../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { Ages } from './ages.ts';
import { countWithout, hasRoom, lookSeconds } from './caller-guard.ts';
import { sendsOwnHeartbeats } from './evidence.ts';
import { HeldBack, TooEarly } from './held-back.ts';
import { isSameServer } from './minimum.ts';
import type { KnownFailure, ServiceReport } from './service-report.ts';
import { recordOf } from './succession.ts';
import type { TargetContext, TargetReading } from './target.ts';

/** After a first or second failure, a restarted process gets this long to show whether it fails again. */
const settlingMs = 30_000;

/** The recent failures of one process, whatever ids it has had. The times are oldest first. */
interface FailingProcess {
  readonly record: InstanceRecord;
  readonly times: readonly string[];
  /** Whether a drain of the process has ended in the last hour. The failures before that end are then omitted. */
  readonly isRestarted: boolean;
}

const isLoop = ({ times }: FailingProcess): boolean => times.length >= flappingFailures;

const latestOf = ({ times }: FailingProcess): string => times.at(-1) ?? '';

/** A failure can be recorded this long after the next id of its process has registered. */
const lateMs = 5_000;

/** Whether another id was running already when the instance of a failure gave its last sign of life. */
function hasRunBeside({ record, at }: KnownFailure, other: InstanceRecord): boolean {
  const lastSign = sendsOwnHeartbeats(record) && record.last_heartbeat < at ? record.last_heartbeat : at;
  return other.id !== record.id && Date.parse(other.registered_at) < Date.parse(lastSign) - lateMs;
}

/** One failure of a server fails all its workers and earlier ids. Returns the last time of each such round. */
function timesOfRounds(failures: readonly KnownFailure[]): string[] {
  const rounds: KnownFailure[][] = [];
  for (const failure of failures.toSorted((one, other) => Date.parse(one.at) - Date.parse(other.at))) {
    const round = rounds.at(-1);
    if (round?.every((each) => hasRunBeside(each, failure.record))) round.push(failure);
    else rounds.push([failure]);
  }
  return rounds.flatMap((round) => round.at(-1)?.at ?? []);
}

async function groupByProcess(failures: readonly KnownFailure[], report: ServiceReport): Promise<FailingProcess[]> {
  const returns = await report.returns();
  const records = failures.map(({ record }) => record);
  const groups = Map.groupBy(failures, ({ record }) => records.find((each) => isSameServer(each, record)) ?? record);
  const processes = [...groups].map(async ([record, own]) => {
    const returnedAt = returns.findLast((each) => isSameServer(recordOf(each), record))?.at;
    const times = timesOfRounds(own.filter(({ at }) => at > (returnedAt ?? '')));
    if (times.length === 0 || (returnedAt && (await recyclesWorkers(own, returnedAt, report)))) return [];
    return [{ record, times, isRestarted: returnedAt !== undefined }];
  });
  return (await Promise.all(processes)).flat();
}

/** The start of an unmarked worker counts as a restart until the next one deregisters, so a busy pool always has one. */
async function recyclesWorkers(
  failures: readonly KnownFailure[],
  since: string,
  report: ServiceReport,
): Promise<boolean> {
  const only = failures.length === 1 ? failures[0]?.record : undefined;
  if (!only?.process) return false;
  return (await report.departuresSince(since)).some(({ id, process }) => process === only.process && id !== only.id);
}

export class CrashLoopGuard {
  readonly #ages: Ages;
  /** Whether the instance of the run needed a repair at the first look. Planned work never becomes a repair. */
  #beganBroken: boolean | undefined;

  constructor(context: TargetContext) {
    this.#ages = new Ages(context);
  }

  /** @throws HeldBack if the run must not stop an instance that is in use */
  async guard(seen: TargetReading, report: ServiceReport): Promise<void> {
    const failures = await report.recentFailures(seen.instances);
    const all = failures.length > 0 ? await groupByProcess(failures, report) : [];
    const stopped = [seen.record, ...seen.instances.filter(({ id }) => seen.ids.includes(id))];
    const own = all.filter(({ record }) => stopped.some((each) => isSameServer(each, record)));
    const others = all.filter((each) => !own.includes(each));
    if (this.#isRepair(own, others)) return;

    const count = { ...countWithout(seen, [], seen.minUp), retry_in: lookSeconds };
    const released = others.find((each) => each.isRestarted && isLoop(each));
    if (released) throw new HeldBack(count, describeLoop(released));

    // A server keeps serving while it replaces a worker, and the guard counts its workers one by one.
    const single = others.filter(({ record }) => serverOf(record) === undefined);
    const looping = single.filter((each) => isLoop(each) && this.#calmMsOf(each) < shortFailureMs);
    const ids = seen.instances.flatMap((each) =>
      looping.some(({ record }) => isSameServer(each, record)) ? each.id : [],
    );
    const rest = { ...countWithout(seen, ids, seen.minUp), retry_in: lookSeconds };
    if (looping[0] && !hasRoom(rest)) throw new HeldBack(rest, describeLoop(looping[0]));

    const unsettled = others.find((each) => each.isRestarted && this.#calmMsOf(each) < settlingMs);
    if (!unsettled) return;
    const label = instanceLabel(unsettled.record);
    throw new TooEarly(
      count,
      `${label} has failed after its restart, so it must first stay up for ${settlingMs / 1_000} s.`,
    );
  }

  /**
   * A rollback must reach each process that a bad release has reached, even if the failures of several processes share one
   * series. Failures that have ended long before those of a peer make no repair.
   */
  #isRepair(own: readonly FailingProcess[], others: readonly FailingProcess[]): boolean {
    const broken = own.filter((each) => each.isRestarted || isLoop(each));
    this.#beganBroken ??= broken.length > 0;
    const isCurrent = (process: FailingProcess): boolean =>
      (process.isRestarted && isLoop(process)) ||
      others.every((other) => Date.parse(latestOf(other)) - Date.parse(latestOf(process)) < shortFailureMs);
    return this.#beganBroken && broken.some(isCurrent);
  }

  #calmMsOf(process: FailingProcess): number {
    return this.#ages.msSince(latestOf(process));
  }
}

function describeLoop({ record, isRestarted }: FailingProcess): string {
  const since = isRestarted ? ' since its restart' : '';
  return `${instanceLabel(record)} keeps failing${since}. Repair that instance first, or add --force.`;
}
