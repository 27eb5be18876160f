import { inFairOrder } from '../../shared/base/fair-order.ts';
import {
  type CallingService,
  type CallReport,
  type CallReports,
  callerShortages,
  callFailures,
  currentMs,
  type FailingPeriod,
  hasMostlyFailed,
  isAlarming,
  type PeriodKind,
  type StoredCallReport,
} from '../../shared/model/causes/call-reports.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { FailingPeriods } from './failing-periods.ts';

const keptMs = 3_600_000;
const sweepEveryMs = 60_000;

/** A full record drops many call reports at once, because the choice takes a pass over all of them. */
const maxReports = 8_000;
const keptWhenFull = 7_000;

/** A report to the other members must fit into one window of HTTP/2, or it would delay the messages of Raft. */
const maxGossipBytes = 56 * 1024;

/** A report to another member can get lost, so its first entries are repeated while there is room. */
const sendings = 3;
const maxRepeated = 50;

/** Smaller differences between the members' clocks are not corrected, so that all members show the same times. */
const clockStepMs = 2_000;

/** Says whose share of the record a report uses. */
export interface ReportSender {
  /** The client as the limits for each client count it. */
  readonly client: string;
  /** The client behind a proxy that is not trusted. It can be forged, so it only divides the share of `client`. */
  readonly sender: string;
}

/** A call report as members keep and exchange it. An empty text stands for an absent one. */
export interface GossipedCallReport
  extends ReportSender,
    Pick<StoredCallReport, 'address' | 'name' | 'id' | 'calls' | 'failures' | 'atMs' | 'sinceMs' | 'reportedMs'>,
    Pick<StoredCallReport, 'laterAttempts' | 'laterFirstAttempts'> {
  readonly callerName: string;
  readonly callerId: string;
  readonly environment: string;
  readonly leaseId: number;
  readonly failure: string;
  readonly unsent?: number;
  readonly shortage?: string;
  readonly firstAttempts?: number | undefined;
  readonly firstFailures?: number | undefined;
  readonly mixedFailures?: boolean | undefined;
}

/** Each member finds the environment of the called instance in its own catalog. */
type KeptCallReport = GossipedCallReport & Pick<StoredCallReport, 'calledIn'>;

type FindInstance = (name: string, id: string) => InstanceHeader | null | undefined;

const shares = ['client', 'sender', 'callerName', 'name'] as const;

/** The order in which one sender's gossip is sent. A change is the beginning or the end of an alarm. */
const ranks = { change: 0, failure: 1, other: 2, repetition: 3 } as const;

type Index = Map<string, Set<KeptCallReport>>;

/** Remembers what callers have reported to this member, and what the other members have passed on. */
export class CallReportStore implements CallReports {
  readonly #all = new Map<string, KeptCallReport>();
  readonly #byService: Index = new Map();
  /** The key is the id of the caller, which callers of several services can share. */
  readonly #byCaller: Index = new Map();
  /** The rank of each call report that this member has yet to send, with the longest waiting first. */
  readonly #gossip = new Map<KeptCallReport, number>();
  readonly #periods = new FailingPeriods();
  readonly #find: FindInstance;
  #sweptMs = 0;

  constructor(find: FindInstance = () => undefined) {
    this.#find = find;
  }

  services(): Iterable<string> {
    return [...this.#byService.keys()];
  }

  about(service: string): readonly StoredCallReport[] {
    return Array.from(this.#byService.get(service) ?? [], toStoredReport);
  }

  periodsOf(service: string, kind: PeriodKind): readonly FailingPeriod[] {
    return this.#periods.of(service, kind);
  }

  from({ name, id, environment }: CallingService): readonly StoredCallReport[] {
    return [...(this.#byCaller.get(id) ?? [])]
      .filter((each) => each.callerName === name && each.environment === (environment ?? ''))
      .map(toStoredReport);
  }

  /** Notes a report that this member has received and checked. */
  add({ caller, instances }: CallReport, address: string, nowMs: number, reporter?: ReportSender): void {
    const { client = address, sender = '' } = reporter ?? {};
    const { name: callerName, id: callerId, environment = '' } = caller;
    const origin = { callerName, callerId, environment, address, client, sender };
    const times = { atMs: nowMs, sinceMs: nowMs, reportedMs: nowMs };
    for (const each of instances) {
      const { name, id, lease_id: leaseId, calls, failures, failure = '', unsent = 0, shortage = '' } = each;
      const { first_attempts: firstAttempts, first_failures: firstFailures, mixed_failures: mixedFailures } = each;
      const counts = { calls, failures, failure, unsent, shortage, firstAttempts, firstFailures, mixedFailures };
      const given = { name, id, leaseId, ...origin, ...counts, ...times };
      const key = keyOf(given);
      const before = this.#all.get(key);
      // One report can name two registrations of an id, of which the later one matters.
      if (before?.reportedMs === nowMs && before.leaseId > leaseId) continue;
      const after = before ? joined(before, given) : given;
      const rank = rankOf(before, after, nowMs);
      const kept = this.#put(key, after);
      this.#gossip.set(kept, Math.min(this.#gossip.get(kept) ?? rank, rank));
    }
    this.#tidy(nowMs);
  }

  /** Returns the call reports for this member's next report to the others. Those that do not fit wait for a later one. */
  takeGossip(nowMs: number): readonly GossipedCallReport[] {
    this.#tidy(nowMs);
    const byRank: KeptCallReport[][] = [];
    this.#gossip.forEach((rank, each) => {
      byRank[rank] ??= [];
      byRank[rank].push(each);
    });
    const unsent = inFairOrder(byRank.slice(0, ranks.repetition).flat(), shares);
    const taken: GossipedCallReport[] = [];
    let bytes = 0;
    for (const each of unsent.concat(byRank.slice(ranks.repetition).flat())) {
      bytes += wireBytesOf(each);
      if (bytes > maxGossipBytes) break;
      const { calledIn: _, ...gossiped } = each;
      taken.push(gossiped);
      const next = Math.max(ranks.repetition, (this.#gossip.get(each) ?? 0) + 1);
      if (next < ranks.other + sendings && taken.length <= maxRepeated) this.#gossip.set(each, next);
      else this.#gossip.delete(each);
    }
    return taken;
  }

  /** Notes the gossip of another member, whose clock is ahead of this member's by `aheadMs`. */
  heard(gossip: readonly GossipedCallReport[], nowMs: number, aheadMs = 0): void {
    const shiftMs = Math.trunc(aheadMs / clockStepMs) * clockStepMs;
    for (const each of gossip) {
      const given = shiftMs === 0 ? each : earlierBy(shiftMs, each);
      const isPlausible = given.sinceMs >= 0 && given.sinceMs <= given.atMs && given.atMs <= given.reportedMs;
      if (!isPlausible || given.reportedMs > nowMs + currentMs) continue;
      const key = keyOf(given);
      const known = this.#all.get(key);
      if (!known) this.#put(key, given);
      else this.#put(key, given.reportedMs > known.reportedMs ? joined(known, given) : joined(given, known));
    }
    this.#tidy(nowMs);
  }

  /** Changes a known call report in place. Thousands of new long-lived objects would make V8 enlarge its heap. */
  #put(key: string, heard: GossipedCallReport): KeptCallReport {
    const known = this.#all.get(key);
    const listed = this.#find(heard.name, heard.id);
    // The id can have returned in another environment.
    const isCalled = listed && (listed.leaseId === heard.leaseId || !known);
    const given = toKeptReport(heard, isCalled ? (listed.registration.metadata.environment ?? '') : known?.calledIn);
    if (given.failures > 0 && given.atMs > (known?.atMs ?? -1)) this.#periods.note(toStoredReport(given));
    if (given.reportedMs > (known?.reportedMs ?? -1)) this.#periods.noteLatest(toStoredReport(given));
    if (known) {
      for (const field of Object.keys(given) as (keyof KeptCallReport)[])
        if (known[field] !== given[field]) Reflect.set(known, field, given[field]);
      return known;
    }
    this.#all.set(key, given);
    this.#byService.set(given.name, (this.#byService.get(given.name) ?? new Set<KeptCallReport>()).add(given));
    this.#byCaller.set(given.callerId, (this.#byCaller.get(given.callerId) ?? new Set<KeptCallReport>()).add(given));
    return given;
  }

  #drop(callReport: GossipedCallReport): void {
    this.#all.delete(keyOf(callReport));
    this.#gossip.delete(callReport);
    remove(this.#byService, callReport.name, callReport);
    remove(this.#byCaller, callReport.callerId, callReport);
  }

  #tidy(nowMs: number): void {
    if (Math.abs(nowMs - this.#sweptMs) >= sweepEveryMs) {
      this.#sweptMs = nowMs;
      for (const each of this.#all.values())
        if (nowMs - (each.unsent ? each.reportedMs : each.atMs) >= keptMs) this.#drop(each);
      this.#periods.forgetBefore(nowMs - keptMs);
    }
    if (this.#all.size <= maxReports) return;
    // The longest current failures stay, because an alarm needs the previous report. Of the rest, the latest stay.
    const [failing, rest]: [GossipedCallReport[], GossipedCallReport[]] = [[], []];
    for (const each of this.#all.values())
      (isFailing(each) && nowMs - each.atMs < currentMs ? failing : rest).push(each);
    failing.sort((a, b) => a.sinceMs - b.sinceMs);
    rest.sort((a, b) => b.atMs - a.atMs);
    for (const each of inFairOrder(failing.concat(rest), shares).slice(keptWhenFull)) this.#drop(each);
  }
}

function remove(index: Index, key: string, callReport: GossipedCallReport): void {
  const listed = index.get(key);
  if (listed?.delete(callReport) && listed.size === 0) index.delete(key);
}

function keyOf({ callerName, callerId, environment, name, id }: GossipedCallReport): string {
  return [callerName, callerId, environment, name, id].join('/');
}

function isFailing(callReport: GossipedCallReport): boolean {
  return callReport.reportedMs === callReport.atMs && hasMostlyFailed(callReport);
}

/** Joins two call reports of one caller about one instance. Different members may have received them. */
function joined(earlier: GossipedCallReport, later: GossipedCallReport): GossipedCallReport {
  // The last failure stays as a fact. It raises no alarm, because it no longer counts as repeated.
  const { reportedMs, unsent = 0, shortage = '', calls: laterAttempts, firstAttempts: laterFirstAttempts } = later;
  if (later.failures === 0 && earlier.failures > 0)
    return { ...earlier, sinceMs: earlier.atMs, reportedMs, unsent, shortage, laterAttempts, laterFirstAttempts };
  const isSuccessive = earlier.leaseId === later.leaseId && later.sinceMs - earlier.atMs < currentMs;
  const continues = isSuccessive && isFailing(earlier) && isFailing(later) && earlier.sinceMs < later.sinceMs;
  return continues ? { ...later, sinceMs: earlier.sinceMs } : later;
}

function rankOf(before: GossipedCallReport | undefined, after: GossipedCallReport, nowMs: number): number {
  if (before && isAlarming(toStoredReport(before), nowMs) !== isAlarming(toStoredReport(after), nowMs))
    return ranks.change;
  return isFailing(after) || after.unsent ? ranks.failure : ranks.other;
}

function earlierBy(ms: number, callReport: GossipedCallReport): GossipedCallReport {
  const { atMs, sinceMs, reportedMs } = callReport;
  return { ...callReport, atMs: atMs - ms, sinceMs: sinceMs - ms, reportedMs: reportedMs - ms };
}

const textFields = ['callerName', 'callerId', 'environment', 'address', 'client', 'sender', 'name', 'id'] as const;

/** The numbers, the tags and the kind of failure take about 84 bytes. */
function wireBytesOf(callReport: GossipedCallReport): number {
  return textFields.reduce((sum, field) => sum + callReport[field].length, 84);
}

/**
 * This function lists every field, so that all kept reports have one shape. For a spread with a further field, V8
 * would create a hidden class each time, and that garbage would take several times the memory of the reports.
 */
function toKeptReport(heard: GossipedCallReport, calledIn: KeptCallReport['calledIn']): Required<KeptCallReport> {
  return {
    callerName: heard.callerName,
    callerId: heard.callerId,
    environment: heard.environment,
    address: heard.address,
    client: heard.client,
    sender: heard.sender,
    name: heard.name,
    id: heard.id,
    leaseId: heard.leaseId,
    calledIn,
    calls: heard.calls,
    failures: heard.failures,
    failure: heard.failure,
    unsent: heard.unsent ?? 0,
    shortage: heard.shortage ?? '',
    firstAttempts: heard.firstAttempts,
    firstFailures: heard.firstFailures,
    mixedFailures: heard.mixedFailures,
    laterAttempts: heard.laterAttempts,
    laterFirstAttempts: heard.laterFirstAttempts,
    atMs: heard.atMs,
    sinceMs: heard.sinceMs,
    reportedMs: heard.reportedMs,
  };
}

function toStoredReport(shared: KeptCallReport): StoredCallReport {
  const { callerName, callerId, environment, name, id, leaseId, calls, failures, address, atMs, sinceMs } = shared;
  const caller = { name: callerName, id: callerId, environment: (environment || undefined) as Environment | undefined };
  const failure = callFailures.find((kind) => kind === shared.failure);
  const shortage = callerShortages.find((kind) => kind === shared.shortage);
  const { firstAttempts: first_attempts, firstFailures: first_failures, mixedFailures: mixed_failures } = shared;
  const { unsent, calledIn, reportedMs, laterAttempts, laterFirstAttempts } = shared;
  const counts = { calls, failures, failure, first_attempts, first_failures, mixed_failures, unsent, shortage };
  const later = { reportedMs, laterAttempts, laterFirstAttempts };
  return { caller, name, id, lease_id: leaseId, address, calledIn, atMs, sinceMs, ...counts, ...later };
}
