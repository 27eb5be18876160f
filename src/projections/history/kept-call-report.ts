import { callerShortages, callFailures, type StoredCallReport } from '../../shared/model/causes/call-reports.ts';
import type { Environment } from '../../shared/replicated/records.ts';

/** Says whose share of the record a report uses. */
export interface ReportSender {
  /** The client as the limits for each client count it. */
  readonly client: string;
  /** The client behind a proxy that is not trusted. It can be forged, so it only divides the share of `client`. */
  readonly sender: string;
}

/** A call report as members exchange it. An empty text stands for an absent one. */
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
  /** How long before `sinceMs` the first call failed. */
  readonly leadMs?: number | undefined;
  /** True if the calls have crossed the boundary of an environment. */
  readonly isCrossing?: boolean | undefined;
}

/** Returns an equal text that other reports may already hold. */
export type Intern = (text: string) => string;

/**
 * The latest call report of one caller about one instance. Thousands of them change in every round of reports, and whatever
 * they refer to reaches V8's old generation. So a report changes in place, and shares its texts with the others. The methods
 * list every field, because a spread would create several times as much garbage.
 */
export class KeptCallReport implements GossipedCallReport {
  readonly callerName: string;
  readonly callerId: string;
  readonly environment: string;
  readonly name: string;
  readonly id: string;
  address = '';
  client = '';
  sender = '';
  leaseId = 0;
  calls = 0;
  failures = 0;
  failure = '';
  unsent = 0;
  shortage = '';
  firstAttempts: number | undefined;
  firstFailures: number | undefined;
  mixedFailures: boolean | undefined;
  leadMs: number | undefined;
  isCrossing: boolean | undefined;
  laterAttempts: number | undefined;
  laterFirstAttempts: number | undefined;
  atMs = -1;
  sinceMs = -1;
  reportedMs = -1;
  /** Each member finds the environment of the called instance in its own catalog. */
  calledIn: string | undefined;
  /** The rank in this member's gossip, while the report has yet to be sent. */
  rank: number | undefined;

  /** The report has no counts and no times before its first `update`. */
  constructor(heard: GossipedCallReport, intern: Intern) {
    this.callerName = intern(heard.callerName);
    this.callerId = intern(heard.callerId);
    this.environment = intern(heard.environment);
    this.name = intern(heard.name);
    this.id = intern(heard.id);
  }

  update(heard: GossipedCallReport, intern: Intern): void {
    if (heard.address !== this.address) this.address = intern(heard.address);
    if (heard.client !== this.client) this.client = intern(heard.client);
    if (heard.sender !== this.sender) this.sender = intern(heard.sender);
    if (heard.failure !== this.failure) this.failure = intern(heard.failure);
    this.shortage = heard.shortage ? intern(heard.shortage) : '';
    this.leaseId = heard.leaseId;
    this.calls = heard.calls;
    this.failures = heard.failures;
    this.unsent = heard.unsent ?? 0;
    this.firstAttempts = heard.firstAttempts;
    this.firstFailures = heard.firstFailures;
    this.mixedFailures = heard.mixedFailures;
    this.leadMs = heard.leadMs;
    this.isCrossing = heard.isCrossing;
    this.laterAttempts = heard.laterAttempts;
    this.laterFirstAttempts = heard.laterFirstAttempts;
    this.atMs = heard.atMs;
    this.sinceMs = heard.sinceMs;
    this.reportedMs = heard.reportedMs;
  }

  toStored(): StoredCallReport {
    const environment = (this.environment || undefined) as Environment | undefined;
    return {
      caller: { name: this.callerName, id: this.callerId, environment },
      name: this.name,
      id: this.id,
      lease_id: this.leaseId,
      address: this.address,
      calledIn: this.calledIn,
      atMs: this.atMs,
      sinceMs: this.sinceMs,
      firstFailureMs: this.sinceMs - (this.leadMs ?? 0),
      calls: this.calls,
      failures: this.failures,
      failure: callFailures.find((kind) => kind === this.failure),
      first_attempts: this.firstAttempts,
      first_failures: this.firstFailures,
      mixed_failures: this.mixedFailures,
      unsent: this.unsent,
      shortage: callerShortages.find((kind) => kind === this.shortage),
      reportedMs: this.reportedMs,
      laterAttempts: this.laterAttempts,
      laterFirstAttempts: this.laterFirstAttempts,
    };
  }
}

/** Returns a copy with the same shape as all other copies, and with none of the fields that stay in a member. */
export function gossipOf(report: GossipedCallReport): GossipedCallReport {
  return {
    callerName: report.callerName,
    callerId: report.callerId,
    environment: report.environment,
    address: report.address,
    client: report.client,
    sender: report.sender,
    name: report.name,
    id: report.id,
    leaseId: report.leaseId,
    calls: report.calls,
    failures: report.failures,
    failure: report.failure,
    unsent: report.unsent ?? 0,
    shortage: report.shortage ?? '',
    firstAttempts: report.firstAttempts,
    firstFailures: report.firstFailures,
    mixedFailures: report.mixedFailures,
    leadMs: report.leadMs,
    isCrossing: report.isCrossing,
    laterAttempts: report.laterAttempts,
    laterFirstAttempts: report.laterFirstAttempts,
    atMs: report.atMs,
    sinceMs: report.sinceMs,
    reportedMs: report.reportedMs,
  };
}
