/**
 * After a client partition, the agent keeps silent instances in its answers for a while. An answer does not
 * say why it lacks an instance, so the agent reads that in the history.
 */

import type { Facilities } from '../../client/calls/facilities.ts';
import {
  awaitedUntilMs,
  type ClientPartition,
  isLastResortAfter,
  isSilentAfter,
} from '../../shared/model/client-partition.ts';
import { nativeNamesOf } from '../../shared/model/consul/native-names.ts';
import type { HistoryPage, PastChange } from '../../shared/model/history.ts';
import { nodeCriticalSeconds } from '../../shared/model/nodes/node-times.ts';
import type { WatchedRecord } from '../../shared/model/results.ts';
import { readReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { isTakenAsUp } from '../../shared/replicated/conditions.ts';
import type { Reply } from '../forward/member-connection.ts';
import { parseObject } from '../json.ts';
import { joined, type Part, partsOf } from './answer-parts.ts';
import type { Get } from './known-service.ts';
import { type Answer, provisional, serviceOf } from './questions.ts';
import { environmentOfRecord, isReached, type MembersChoice, readChoice, withoutNeighbours } from './reached-parts.ts';
import { trafficLookupOf } from './traffic-lookups.ts';

/** The agent waits no longer than this, whatever the `unhealthy_after` of an instance is. */
const maxWaitMs = 5 * 60_000;

/** Within this time, the lookups that lack the same parts share their further reads. */
const sharedMs = 1_000;

/** The history is read from this long before the cut, because the clocks of the host and the members can differ. */
const clockMarginMs = 10 * 60_000;

const historyBytes = 4 * 1024 * 1024;
const instancesBytes = 16 * 1024 * 1024;

/** Reads from the member that has given the fresh answer, with the token of the question. */
export interface MemberReader {
  readonly token: string | undefined;
  readonly get: Get;
  askAgain(): Promise<Answer | null>;
}

/** What the history says about the instances that have recently left the traffic. */
interface Past extends Readonly<Record<'silent' | 'drained' | 'lastResorts' | 'notUp', readonly WatchedRecord[]>> {
  /** The list has every instance that the history mentions, before and after each change. */
  readonly mentioned: readonly WatchedRecord[];
  /** The history reaches back to this time. That can be after the cut began, for example if the member has loaded a snapshot. */
  readonly beginsWallMs: number;
}

/** The value is `null` if the member has not sent its history. */
type Absent = Past | null;

export class AwaitedParts {
  readonly #facilities: Facilities;
  readonly #wallMs: () => number;
  readonly #latestCut: () => ClientPartition | null;
  readonly #histories = new Map<string, Promise<Absent>>();
  readonly #choices = new Map<string, Promise<MembersChoice | null>>();

  constructor(facilities: Facilities, wallMs: () => number, latestCut: () => ClientPartition | null) {
    this.#facilities = facilities;
    this.#wallMs = wallMs;
    this.#latestCut = latestCut;
  }

  /** Returns the cut through which an answer may have lost instances since a member last confirmed all of it. */
  cutSince(confirmedAtMs: number): ClientPartition | null {
    const cut = this.#latestCut();
    if (!cut || this.#facilities.monotonicMs() >= cut.untilMs + maxWaitMs) return null;
    return confirmedAtMs < agentsDueAtMs(cut) ? cut : null;
  }

  /** Returns the answer for the caller, and whether that answer has parts of the old one. */
  async complete(
    cut: ClientPartition,
    target: string,
    old: Answer & { readonly confirmedAtMs: number },
    first: Answer,
    reader: MemberReader,
  ): Promise<{ readonly answer: Answer; readonly isAwaiting: boolean }> {
    const oldParts = partsOf(target, old);
    const lost = lostOf(oldParts, partsOf(target, first));
    if (lost.length === 0) return { answer: first, isAwaiting: false };
    const absent = await this.#absent(cut, target, lost, reader);
    // An instance that has returned since the first answer is neither in that answer nor silent.
    const fresh = (absent && (await reader.askAgain())) ?? first;
    // The history must have the changes that the answer has missed since the cut began.
    const missedFromWallMs = this.#wallMsAt(Math.max(cut.fromMs, old.confirmedAtMs));
    const hasGap = absent === null || absent.beginsWallMs > missedFromWallMs;
    // An answer from the disk can be older than the part of the cut that this process has seen.
    const isComplete = !hasGap && Number.isFinite(old.confirmedAtMs);
    const past = absent?.mentioned ?? [];
    // The members choose another environment only after a change in a second one, which a complete history shows.
    const isSameChoice = isComplete && new Set(past.map(environmentOfRecord)).size <= 1;
    const choice = isSameChoice ? null : await this.#choice(target, reader);
    const narrowed = (part: Part): Part => (choice ? withoutNeighbours(part, choice, past) : part);
    const freshParts = partsOf(target, fresh).map(narrowed);
    const oldKeys = new Set(oldParts.map(({ key }) => key));
    const hasOnlyOthers = !freshParts.some(({ key }) => oldKeys.has(key));
    // Other instances have taken over, and a former primary must not appear beside its successor. But an instance that
    // drains is only the members' last resort, and gives way to the awaited instances.
    if (hasOnlyOthers && freshParts.some(({ isOf }) => !absent?.drained.some(isOf)))
      return { answer: fresh, isAwaiting: false };
    const nowMs = this.#facilities.monotonicMs();
    const awaited = absent && awaitedOf(absent, freshParts).filter((record) => nowMs < awaitedUntilMs(cut, record));
    const isKept = ({ isOf }: Part): boolean =>
      isComplete || absent?.mentioned.some(isOf) ? Boolean(awaited?.some(isOf)) : nowMs < agentsDueAtMs(cut);
    const silent = lostOf(oldParts, freshParts).map(narrowed).filter(isKept);
    const kept = choice ? silent.filter((part) => isReached(part, choice, past)) : silent;
    if (kept.length === 0) return { answer: fresh, isAwaiting: false };
    const body = joined(target, old, kept, hasOnlyOthers ? [] : freshParts);
    const { 'x-total-count': _, ...headers } = { ...old.headers, ...fresh.headers };
    return { answer: provisional({ status: old.status, headers, body }), isAwaiting: true };
  }

  #absent(cut: ClientPartition, target: string, lost: readonly Part[], reader: MemberReader): Promise<Absent> {
    const asked = serviceOf(target);
    const search = new URLSearchParams({ consistency: 'stale', limit: '1000' });
    for (const name of asked ? nativeNamesOf(asked.service) : []) search.append('service', name);
    const key = `${search} ${reader.token ?? ''} ${lost.map((part) => part.key).sort()}`;
    const cutWallMs = this.#wallMsAt(cut.fromMs);
    search.set('since', new Date(cutWallMs - clockMarginMs).toISOString());
    const read = async () => absentIn(await reader.get(`/v1/history?${search}`, historyBytes), cutWallMs);
    return this.#share(this.#histories, key, read);
  }

  #wallMsAt(monotonicMs: number): number {
    return this.#wallMs() - (this.#facilities.monotonicMs() - monotonicMs);
  }

  async #choice(target: string, { token = '', get }: MemberReader): Promise<MembersChoice | null> {
    const lookup = trafficLookupOf(target);
    return lookup && this.#share(this.#choices, `${target} ${token}`, () => readChoice(lookup, get, instancesBytes));
  }

  #share<T>(readings: Map<string, Promise<T>>, key: string, read: () => Promise<T>): Promise<T> {
    const shared = readings.get(key);
    if (shared) return shared;
    const reading = read();
    readings.set(key, reading);
    this.#facilities.after(sharedMs, () => readings.delete(key));
    return reading;
  }
}

function awaitedOf({ silent, drained, lastResorts, notUp }: Past, fresh: readonly Part[]): readonly WatchedRecord[] {
  const isOut = ({ isOf }: Part): boolean => notUp.some(isOf) || drained.some(isOf);
  return lastResorts.length > 0 && fresh.every(isOut) ? [...silent, ...lastResorts] : silent;
}

/** Returns when the agents of the other hosts have had their time to return. */
function agentsDueAtMs({ untilMs }: ClientPartition): number {
  return untilMs + nodeCriticalSeconds * 1_000;
}

/** Returns the old parts that are missing or different. */
function lostOf(old: readonly Part[], fresh: readonly Part[]): Part[] {
  const texts = new Map(fresh.map(({ key, content }) => [key, JSON.stringify(content)]));
  return old.filter(({ key, content }) => texts.get(key) !== JSON.stringify(content));
}

function absentIn(reply: Reply | null, cutWallMs: number): Absent {
  const { changes, searched_back_to = '' }: Partial<HistoryPage> = reply?.status === 200 ? parseObject(reply.body) : {};
  if (!changes) return null;
  const latest = new Map<string, PastChange>();
  for (const change of changes.toReversed()) latest.set(`${change.record.name}/${change.record.id}`, change);
  const recordsOf = (fits: (change: PastChange) => boolean) =>
    [...latest.values()].filter(fits).map(({ record }) => record);
  // If the registry itself was down, no network was cut, and a source has a better reason to call an instance unhealthy.
  const wasDown = changes.some(
    ({ at, reason }) => Date.parse(at) > cutWallMs && readReason(reason)?.kind === 'registry-restarted',
  );
  return {
    beginsWallMs: Date.parse(searched_back_to),
    mentioned: changes.flatMap(({ record, before }) => [record, { ...record, ...before }]),
    silent: recordsOf((change) => isSilentAfter(change) && !change.record.draining),
    lastResorts: wasDown ? [] : recordsOf(isLastResortAfter),
    notUp: recordsOf(({ type, record }) => !isTakenAsUp(record) && type !== 'deregistered' && type !== 'expired'),
    drained: recordsOf(({ type, record }) => record.draining === true && type !== 'deregistered' && type !== 'expired'),
  };
}
