import { inFairOrder } from '../../shared/base/fair-order.ts';
import { append } from '../../shared/base/groups.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import type { InstanceCalls } from '../../shared/model/causes/call-reports.ts';
import {
  type CallingService,
  type CallReport,
  type CallReports,
  currentMs,
  type FailingPeriod,
  hasMostlyFailed,
  isAlarming,
  type PeriodKind,
  type StoredCallReport,
} from '../../shared/model/causes/call-reports.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import { FailingPeriods } from './failing-periods.ts';
import {
  type GossipedCallReport,
  gossipOf,
  type Intern,
  KeptCallReport,
  type ReportSender,
} from './kept-call-report.ts';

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

/** Most texts of a report are those of the reports just before it, so a small cache finds them. */
const maxInternedTexts = 512;

interface CheckedCallReport extends CallReport {
  readonly instances: readonly (InstanceCalls & Pick<GossipedCallReport, 'isCrossing'>)[];
}

type FindInstance = (name: string, id: string) => InstanceHeader | null | undefined;

const shares = ['client', 'sender', 'callerName', 'name'] as const;

/** The order in which one sender's gossip is sent. A change is the beginning or the end of an alarm. */
const ranks = { change: 0, failure: 1, other: 2, repetition: 3 } as const;

/** Most lists are short, and a set would take several times their memory. */
type Index = Map<string, KeptCallReport[]>;

/** Remembers what callers have reported to this member, and what the other members have passed on. */
export class CallReportStore implements CallReports {
  readonly #all = new Map<string, KeptCallReport>();
  readonly #byService: Index = new Map();
  /** The key is the id of the caller, which callers of several services can share. */
  readonly #byCaller: Index = new Map();
  /** The call reports that this member has yet to send, with the longest waiting first. */
  #gossip: KeptCallReport[] = [];
  readonly #texts = new RecentMap<string, string>(maxInternedTexts);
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
    return (this.#byService.get(service) ?? []).filter((each) => !each.isCrossing).map((each) => each.toStored());
  }

  crossingTo(service: string): readonly StoredCallReport[] {
    return (this.#byService.get(service) ?? []).filter((each) => each.isCrossing).map((each) => each.toStored());
  }

  periodsOf(service: string, kind: PeriodKind): readonly FailingPeriod[] {
    return this.#periods.of(service, kind);
  }

  from({ name, id, environment }: CallingService): readonly StoredCallReport[] {
    return (this.#byCaller.get(id) ?? [])
      .filter((each) => each.callerName === name && each.environment === (environment ?? ''))
      .map((each) => each.toStored());
  }

  /** Notes a report that this member has received and checked. */
  add({ caller, instances }: CheckedCallReport, address: string, nowMs: number, reporter?: ReportSender): void {
    const { client = address, sender = '' } = reporter ?? {};
    const { name: callerName, id: callerId, environment = '' } = caller;
    for (const each of instances) {
      const given: GossipedCallReport = {
        callerName,
        callerId,
        environment,
        address,
        client,
        sender,
        name: each.name,
        id: each.id,
        leaseId: each.lease_id,
        calls: each.calls,
        failures: each.failures,
        failure: each.failure ?? '',
        unsent: each.unsent ?? 0,
        shortage: each.shortage ?? '',
        firstAttempts: each.first_attempts,
        firstFailures: each.first_failures,
        mixedFailures: each.mixed_failures,
        leadMs: each.first_failure_age_ms && Math.min(each.first_failure_age_ms, currentMs),
        isCrossing: each.isCrossing,
        atMs: nowMs,
        sinceMs: nowMs,
        reportedMs: nowMs,
      };
      const key = keyOf(given);
      const known = this.#all.get(key);
      // One report can name two registrations of an id, of which the later one matters.
      if (known?.reportedMs === nowMs && known.leaseId > given.leaseId) continue;
      const wasAlarming = known && isAlarming(known.toStored(), nowMs);
      const kept = known ?? this.#create(key, given);
      const isChange = isAlarming(this.#update(kept, known ? joined(known, given) : given), nowMs) !== wasAlarming;
      const rank = known && isChange ? ranks.change : isFailing(kept) || kept.unsent ? ranks.failure : ranks.other;
      if (kept.rank === undefined) this.#gossip.push(kept);
      kept.rank = Math.min(kept.rank ?? rank, rank);
    }
    this.#tidy(nowMs);
  }

  /** Returns the call reports for this member's next report to the others. Those that do not fit wait for a later one. */
  takeGossip(nowMs: number): readonly GossipedCallReport[] {
    this.#tidy(nowMs);
    const byRank: KeptCallReport[][] = [];
    for (const each of this.#gossip) {
      const { rank = 0 } = each;
      byRank[rank] ??= [];
      byRank[rank].push(each);
    }
    const unsent = inFairOrder(byRank.slice(0, ranks.repetition).flat(), shares);
    const taken: GossipedCallReport[] = [];
    let bytes = 0;
    for (const each of unsent.concat(byRank.slice(ranks.repetition).flat())) {
      bytes += wireBytesOf(each);
      if (bytes > maxGossipBytes) break;
      taken.push(gossipOf(each));
      const next = Math.max(ranks.repetition, (each.rank ?? 0) + 1);
      each.rank = next < ranks.other + sendings && taken.length <= maxRepeated ? next : undefined;
    }
    this.#gossip = this.#gossip.filter(({ rank }) => rank !== undefined);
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
      if (!known) this.#update(this.#create(key, given), given);
      else this.#update(known, given.reportedMs > known.reportedMs ? joined(known, given) : joined(given, known));
    }
    this.#tidy(nowMs);
  }

  readonly #intern: Intern = (text) => {
    const known = this.#texts.get(text);
    if (known === undefined) this.#texts.set(text, text);
    return known ?? text;
  };

  #create(key: string, heard: GossipedCallReport): KeptCallReport {
    const kept = new KeptCallReport(heard, this.#intern);
    this.#all.set(key, kept);
    append(this.#byService, kept.name, kept);
    append(this.#byCaller, kept.callerId, kept);
    return kept;
  }

  #update(kept: KeptCallReport, heard: GossipedCallReport): StoredCallReport {
    const { atMs, reportedMs } = kept;
    const listed = this.#find(heard.name, heard.id);
    // The id can have returned in another environment.
    if (listed && (listed.leaseId === heard.leaseId || reportedMs < 0))
      kept.calledIn = listed.registration.metadata.environment ?? '';
    kept.update(heard, this.#intern);
    const stored = kept.toStored();
    if (kept.isCrossing) return stored;
    if (kept.failures > 0 && kept.atMs > atMs) this.#periods.note(stored);
    if (kept.reportedMs > reportedMs) this.#periods.noteLatest(stored);
    return stored;
  }

  #drop(callReports: readonly KeptCallReport[]): void {
    if (callReports.length === 0) return;
    const dropped = new Set(callReports);
    const stays = (each: KeptCallReport): boolean => !dropped.has(each);
    for (const each of dropped) this.#all.delete(keyOf(each));
    this.#gossip = this.#gossip.filter(stays);
    prune(
      this.#byService,
      callReports.map(({ name }) => name),
      stays,
    );
    prune(
      this.#byCaller,
      callReports.map(({ callerId }) => callerId),
      stays,
    );
  }

  #tidy(nowMs: number): void {
    if (Math.abs(nowMs - this.#sweptMs) >= sweepEveryMs) {
      this.#sweptMs = nowMs;
      const isOld = (each: KeptCallReport) => nowMs - (each.unsent ? each.reportedMs : each.atMs) >= keptMs;
      this.#drop([...this.#all.values()].filter(isOld));
      this.#periods.forgetBefore(nowMs - keptMs);
    }
    if (this.#all.size <= maxReports) return;
    // The longest current failures stay, because an alarm needs the previous report. Of the rest, the latest stay.
    const [failing, rest]: [KeptCallReport[], KeptCallReport[]] = [[], []];
    for (const each of this.#all.values())
      (isFailing(each) && nowMs - each.atMs < currentMs ? failing : rest).push(each);
    failing.sort((a, b) => a.sinceMs - b.sinceMs);
    rest.sort((a, b) => b.atMs - a.atMs);
    this.#drop(inFairOrder(failing.concat(rest), shares).slice(keptWhenFull));
  }
}

function prune(index: Index, keys: readonly string[], stays: (each: KeptCallReport) => boolean): void {
  for (const key of new Set(keys)) {
    const rest = index.get(key)?.filter(stays) ?? [];
    if (rest.length > 0) index.set(key, rest);
    else index.delete(key);
  }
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
    return Object.assign(gossipOf(earlier), {
      sinceMs: earlier.atMs,
      leadMs: undefined,
      reportedMs,
      unsent,
      shortage,
      laterAttempts,
      laterFirstAttempts,
    });
  const isSuccessive = earlier.leaseId === later.leaseId && later.sinceMs - earlier.atMs < currentMs;
  const continues = isSuccessive && isFailing(earlier) && isFailing(later) && earlier.sinceMs < later.sinceMs;
  return continues ? Object.assign(gossipOf(later), { sinceMs: earlier.sinceMs, leadMs: earlier.leadMs }) : later;
}

function earlierBy(ms: number, callReport: GossipedCallReport): GossipedCallReport {
  const { atMs, sinceMs, reportedMs } = callReport;
  return { ...callReport, atMs: atMs - ms, sinceMs: sinceMs - ms, reportedMs: reportedMs - ms };
}

const textFields = ['callerName', 'callerId', 'environment', 'address', 'client', 'sender', 'name', 'id'] as const;

/** The numbers, the tags and the kind of failure take about 90 bytes. */
function wireBytesOf(callReport: GossipedCallReport): number {
  return textFields.reduce((sum, field) => sum + callReport[field].length, 90);
}
