/** Reads what the guard of the registry does not consider: the alarms of callers, and the restarts and failures of other instances. */

import { isBeyondReadLimit } from '../../shared/model/access/limited-reads.ts';
import type { PastChange } from '../../shared/model/history.ts';
import type { ServiceSummary } from '../../shared/model/service.ts';
import {
  countFailing,
  type EnvironmentVerdict,
  type SteadyFailure,
  type VacancyGroup,
  verdictsOf,
} from '../../shared/model/verdict.ts';
import { environmentOf } from '../../shared/replicated/drains/guard.ts';
import { defaultDueMs } from '../../shared/replicated/drains/runs.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { assumedEnvironment, type InstanceRecord } from '../../shared/replicated/records.ts';
import { recordOf, removalsOf } from './succession.ts';
import type { TargetContext } from './target.ts';

/** Repairs that begin within this time run side by side. A restart that still holds its drain afterwards has not succeeded. */
const togetherMs = 30_000;

/** An instance counts as restarted for this long after the end of its drain. */
const restartedMs = 3_600_000;

/** A run that may not read a report, or whose registry has none, relies on the guard of the registry alone. */
function unlessUnreadable(error: unknown): never[] {
  if (error instanceof RegistryError && !error.retryable) return [];
  throw error;
}

const warnedRuns = new WeakSet<TargetContext>();

/** A run reads its first report before it takes its turn, so the warning comes before anything has changed. */
function warnOfLimit(context: TargetContext): void {
  if (warnedRuns.has(context)) return;
  warnedRuns.add(context);
  context.report(
    'warning: this token may not read reports, so the restart respects the minimum, but does not wait for instances whose callers report failed calls. For that, use a token without --read-services',
  );
}

function verdictsFor(record: InstanceRecord, summary: ServiceSummary | undefined): readonly EnvironmentVerdict[] {
  return (summary?.verdict ? verdictsOf(summary.verdict) : []).filter(
    ({ environment = assumedEnvironment }) => environment === environmentOf(record),
  );
}

/** Returns the last removal of each id, with the newest first. */
async function readLatestRemovals(name: string, { client, stopped }: TargetContext): Promise<readonly PastChange[]> {
  const removals: readonly PastChange[] = await removalsOf(client, name, stopped).catch(unlessUnreadable);
  return removals.filter((each, at) => removals.findIndex(({ record }) => record.id === each.record.id) === at);
}

/** Returns the instances that have left a service so recently that a restart may still bring them back. */
export async function readRecentRemovals(name: string, context: TargetContext): Promise<readonly PastChange[]> {
  const removals = await readLatestRemovals(name, context);
  return removals.filter(({ at }) => context.wallMs() - Date.parse(at) < defaultDueMs);
}

/** Returns the changes that have recently begun or ended a drain in a service, with the newest first. */
export async function readDrainChanges(
  name: string,
  withinMs: number,
  { client, wallMs, stopped: signal }: TargetContext,
): Promise<readonly PastChange[]> {
  const since = new Date(wallMs() - withinMs).toISOString();
  const changes = await client
    .history({ services: [name], types: ['updated'], since, limit: 1_000 }, { signal })
    .then((page) => page.changes, unlessUnreadable);
  return changes.filter(({ record }) => record.changed?.includes('draining'));
}

/** Returns the vacancies of the removed instances that have failed or left in a restart, and that nothing has replaced. */
function listLosses(verdicts: readonly EnvironmentVerdict[]): readonly VacancyGroup[] {
  // An instance that leaves during any other drain leaves a planned vacancy.
  return verdicts
    .flatMap(({ vacancies = [] }) => vacancies)
    .filter(({ kind, fate }) => kind !== 'planned' && ['stopped', 'crashed', 'expired'].includes(fate));
}

async function findRemovalsOf(
  groups: readonly VacancyGroup[],
  name: string,
  context: TargetContext,
): Promise<readonly PastChange[]> {
  if (groups.length === 0) return [];
  const latest = await readLatestRemovals(name, context);
  // A group names only its newest instance, so the removals before that one stand for the others.
  return groups.flatMap(({ instance, count }) => {
    const newest = latest.findIndex(({ record }) => record.id === instance);
    return newest < 0 ? [] : latest.slice(newest, newest + count);
  });
}

/** Returns the instances that a service still needs, although it lists them no longer. */
export async function findLostInstances(
  own: InstanceRecord,
  listed: readonly InstanceRecord[],
  context: TargetContext,
): Promise<readonly InstanceRecord[]> {
  const { client, stopped: signal } = context;
  const [summary] = await client.catalog({ services: [own.name] }, { signal }).catch(unlessUnreadable);
  if (summary) {
    const groups = listLosses(verdictsFor(own, summary));
    const known = (await findRemovalsOf(groups, own.name, context)).map(recordOf);
    // The history of a member can lack a removal. Nothing then shows that the instance has run at the address of `own`.
    const unknown = groups
      .flatMap(({ instance }) => instance ?? [])
      .filter((id) => !known.some((each) => each.id === id));
    const metadata = { environment: environmentOf(own) };
    return [...known, ...unknown.map((id) => ({ ...own, id, interfaces: {}, metadata }))];
  }
  // Without a verdict, only the time tells a restart or a failure from a service that has become smaller.
  const removals = (await readRecentRemovals(own.name, context)).filter(
    ({ type, record }) => record.draining || type === 'expired',
  );
  return removals.map(recordOf).filter(({ id }) => !listed.some((each) => each.id === id));
}

export interface KnownFailure {
  readonly record: InstanceRecord;
  readonly at: string;
}

/** The state of a service in the environment of one instance. */
export class ServiceReport {
  /** The ids of the instances with an alarm from callers. */
  readonly failing: readonly string[];
  /** The number of further such instances, which the verdict does not name. */
  readonly unnamedFailing: number;
  /** Callers report only failures, so the registry otherwise knows them only from their declared dependencies. */
  readonly hasDependents: boolean;
  readonly #name: string;
  readonly #verdicts: readonly EnvironmentVerdict[];
  readonly #context: TargetContext;

  static async about(record: InstanceRecord, context: TargetContext): Promise<ServiceReport> {
    const { client, stopped: signal } = context;
    const [summary] = await client.catalog({ services: [record.name] }, { signal }).catch((error: unknown) => {
      if (isBeyondReadLimit(error)) warnOfLimit(context);
      return unlessUnreadable(error);
    });
    const verdicts = verdictsFor(record, summary);
    return new ServiceReport(record.name, verdicts, (summary?.dependents ?? 0) > 0, context);
  }

  private constructor(
    name: string,
    verdicts: readonly EnvironmentVerdict[],
    hasDependents: boolean,
    context: TargetContext,
  ) {
    this.#name = name;
    this.#verdicts = verdicts;
    this.#context = context;
    this.failing = verdicts.flatMap(({ failing_calls }) => failing_calls?.instances ?? []);
    const total = verdicts.reduce((sum, each) => sum + countFailing(each), 0);
    this.unnamedFailing = Math.max(0, total - this.failing.length);
    this.hasDependents = hasDependents;
  }

  /** Returns whether calls to an instance fail. If about half of them do, the alarm comes and goes by chance. */
  failsCalls(id: string): boolean {
    return this.failing.includes(id) || this.#intermittent.some(({ instance }) => instance === id);
  }

  get #intermittent(): readonly SteadyFailure[] {
    return this.#verdicts.flatMap(({ failing_calls }) => failing_calls?.intermittent ?? []);
  }

  /** Returns the failures that count towards flapping, each with the latest record of its instance. */
  async recentFailures(listed: readonly InstanceRecord[]): Promise<readonly KnownFailure[]> {
    const failures = this.#verdicts.flatMap(({ recent_failures = [] }) => recent_failures);
    const areListed = failures.every(({ instance }) => listed.some(({ id }) => id === instance));
    const known = areListed
      ? listed
      : [...listed, ...(await readLatestRemovals(this.#name, this.#context)).map(recordOf)];
    return failures.flatMap(({ instance, at }) => {
      const record = known.find(({ id }) => id === instance);
      return record ? { record, at } : [];
    });
  }

  /** Returns the ids that have deregistered themselves outside a drain since a time. */
  async departuresSince(at: string): Promise<readonly InstanceRecord[]> {
    const removals = await readLatestRemovals(this.#name, this.#context);
    return removals
      .filter((each) => each.type === 'deregistered' && !each.reason && !each.record.draining && each.at > at)
      .map(recordOf);
  }

  /** Returns whether the site of an instance failed its callers before a time already, and no more often since. */
  hasFailedSince(id: string, at: string): boolean {
    const steady = this.#verdicts.flatMap(({ failing_calls }) => failing_calls?.steady ?? []);
    return [...steady, ...this.#intermittent].some(
      ({ instance, since }) => instance === id && Date.parse(since) < Date.parse(at),
    );
  }

  /** Returns since when a restart has kept an instance drained. */
  restartingSince(id: string): string | undefined {
    const drained = this.#verdicts.flatMap((verdict) => verdict.drained ?? []);
    return drained.find((each) => each.id === id && each.restart)?.since ?? undefined;
  }

  /** Returns for how long the responding member has been running. A start erases its alarms. */
  async memberUptimeMs(): Promise<number> {
    const { client, stopped: signal } = this.#context;
    const [health] = await client.calls.health({ signal }).then((report) => [report], unlessUnreadable);
    return (health?.uptime_seconds ?? Number.POSITIVE_INFINITY) * 1_000;
  }

  /** Returns the changes that have ended drains, oldest first. */
  async returns(): Promise<readonly PastChange[]> {
    const changes = await readDrainChanges(this.#name, restartedMs, this.#context);
    return changes.filter(({ record }) => !record.draining).toReversed();
  }

  /** Returns the name of an instance that a restart has left drained, even if that instance is no longer listed. */
  async leftDrained(): Promise<string | undefined> {
    const { wallMs } = this.#context;
    const listed = this.#verdicts
      .flatMap(({ drained = [] }) => drained)
      .find(({ restart, since }) => restart && (!since || wallMs() - Date.parse(since) >= togetherMs));
    if (listed) return listed.label;
    const vacating = await findRemovalsOf(listLosses(this.#verdicts), this.#name, this.#context);
    return vacating.find(({ record }) => record.draining)?.record.id;
  }
}
