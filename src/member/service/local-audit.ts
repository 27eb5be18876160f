/**
 * The pipeline reports each admin operation to the member's `AuditService`. The member writes a change to the log at
 * once, and counts repeated reads and refusals for 5 s. It repeats a failed `record-audit` command with the same id
 * until the command is applied. The audit is a journal in the replicated state, which ignores an id that it already
 * has.
 */

import { printable } from '../../shared/base/text/printable.ts';
import {
  type AuditEntry,
  type AuditPage,
  type AuditQuery,
  type AuditService,
  auditKeyOf,
} from '../../shared/model/access/audit-service.ts';
import { type AuditNote, type AuditReport, isCombinable } from '../../shared/replicated/access/audit.ts';
import type { RecordAuditCommand } from '../../shared/replicated/machine.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { maxAuditCharacters, type StoredAuditEntry } from '../../state/registry/journal/audit-journal.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { ReplicatedLog } from '../log/replicated-log.ts';
import { AuditQueue, callerKeyOf, kindOf } from './audit-queue.ts';
import type { Readiness } from './readiness.ts';

/** Repeated reads and refusals are counted for this long, and then written together. */
export const gatherMs = 5_000;

/** Within `gatherMs`, at most this many different reads, and as many refusals and deletions, are written at once. */
const maxPromptReports = 10;

/** An operation waits at most this long for its entry, and so does a member that stops. */
export const patienceMs = 2_000;

const retryMs = 500;

const defaultPageSize = 100;

type AuditReadiness = Pick<Readiness, 'isServing' | 'catchUp' | 'timeoutMs'>;

/** Writes the admin operations that this member has served to the replicated audit, and reads the audit. */
export class LocalAudit implements AuditService {
  readonly #context: MemberContext;
  readonly #readiness: AuditReadiness;
  readonly #log: Pick<ReplicatedLog, 'write'>;
  readonly #queue = new AuditQueue();
  /** The keys of the reports that were written at once in the current period of `gatherMs`. */
  readonly #prompt = { reads: new Set<string>(), refusals: new Set<string>(), deletions: new Set<string>() };
  /** The command that is being written. It is repeated unchanged, so that the journal can recognise a copy. */
  #command: RecordAuditCommand | null = null;
  /** The latest round of writing. Rounds run in sequence. */
  #round: Promise<void> = Promise.resolve();
  /** The round that has not begun yet, which all callers share. */
  #nextRound: Promise<void> | null = null;
  #cancelGathering: (() => void) | null = null;
  #cancelRetry: (() => void) | null = null;
  #isStopped = false;

  constructor(context: MemberContext, readiness: AuditReadiness, log: Pick<ReplicatedLog, 'write'>) {
    this.#context = context;
    this.#readiness = readiness;
    this.#log = log;
  }

  async record(note: AuditNote, isRead: boolean): Promise<void> {
    if (this.#isStopped) return;
    const report = reportOf(note, isRead, Math.floor(this.#context.facilities.clock.wallMs()));
    this.#queue.add(report);
    if (isCombinable(report) && !this.#isPrompt(report)) return;
    await this.#briefly(this.#write());
  }

  async read({ since, before = Number.POSITIVE_INFINITY, limit = defaultPageSize }: AuditQuery): Promise<AuditPage> {
    await this.#readiness.catchUp({});
    const sinceMs = since === undefined ? 0 : Date.parse(since);
    const selected = this.#context.state.audit.filter(({ number, lastMs }) => number < before && lastMs >= sinceMs);
    const entries = selected.slice(-limit).reverse().map(toEntry);
    return selected.length > limit ? { entries, next: entries.at(-1)?.number } : { entries };
  }

  /** Writes what is still queued, as far as that is possible in a short time. */
  async stop(): Promise<void> {
    if (this.#isStopped) return;
    if (this.#isWaiting) await this.#briefly(this.#write());
    this.#isStopped = true;
    this.#cancelGathering?.();
    this.#cancelRetry?.();
    const entries = this.#queue.size + this.#queue.takeDropped() + (this.#command?.reports.length ?? 0);
    if (entries > 0) this.#warnOfLoss(entries);
  }

  get #isWaiting(): boolean {
    return this.#command !== null || this.#queue.size > 0;
  }

  /** Decides whether a report that can be combined is written at once. Otherwise it is written at the end of the period. */
  #isPrompt(report: AuditReport): boolean {
    this.#cancelGathering ??= this.#context.facilities.clock.after(gatherMs, () => {
      this.#cancelGathering = null;
      for (const keys of Object.values(this.#prompt)) keys.clear();
      void this.#write();
    });
    const { reads, refusals, deletions } = this.#prompt;
    const kind = kindOf(report);
    const keys = kind === 'refusal' ? refusals : kind === 'deletion' ? deletions : reads;
    // A program that deletes many folders causes only one early write in a period.
    const key = kind === 'deletion' ? callerKeyOf(report) : auditKeyOf(report);
    if (keys.has(key) || keys.size >= maxPromptReports) return false;
    keys.add(key);
    return true;
  }

  /** Writes the reports that are queued now. It never rejects, and tries again later after a failure. */
  #write(): Promise<void> {
    this.#nextRound ??= this.#round.then(() => {
      this.#nextRound = null;
      return this.#writeQueued();
    });
    this.#round = this.#nextRound;
    return this.#round;
  }

  async #writeQueued(): Promise<void> {
    const { settings, facilities } = this.#context;
    try {
      // The loop ends although reports keep arriving, or a flood of refusals would write without a pause.
      for (let left = this.#queue.size; this.#command || (left > 0 && this.#queue.size > 0);) {
        if (this.#isStopped || this.#context.failure) return;
        if (!this.#readiness.isServing) return this.#retryLater();
        if (!this.#command) {
          const reports = this.#queue.take();
          left -= reports.length;
          this.#command = { type: 'record-audit', member: settings.nodeId, batch: facilities.random.hex(16), reports };
        }
        await this.#log.write(this.#command, this.#readiness.timeoutMs({}), this.#command.batch);
        this.#command = null;
      }
      const dropped = this.#queue.takeDropped();
      if (dropped > 0) this.#warnOfLoss(dropped);
    } catch (error) {
      facilities.logger.debug({ err: error }, 'could not write the audit yet');
      this.#retryLater();
    }
  }

  #retryLater(): void {
    if (this.#isStopped) return;
    this.#cancelRetry ??= this.#context.facilities.clock.after(retryMs, () => {
      this.#cancelRetry = null;
      void this.#write();
    });
  }

  #briefly(work: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#context.facilities.clock.after(patienceMs, resolve);
      void work.finally(() => {
        cancel();
        resolve();
      });
    });
  }

  #warnOfLoss(entries: number): void {
    this.#context.facilities.logger.warn(
      { entries },
      'some admin operations may be missing from the audit of the cluster; the log of this member has them',
    );
  }
}

function reportOf(note: AuditNote, isRead: boolean, atMs: number): AuditReport {
  const { operation, target, identity, address, result, error } = note;
  return {
    operation: storable(operation),
    ...(target && { target: storable(target) }),
    identity: storable(identity),
    address: storable(address),
    result,
    ...(error && { error: storable(error) }),
    isRead,
    atMs,
    lastMs: atMs,
    count: 1,
  };
}

/** A refused caller chooses some of the texts, and an admin reads them in a terminal. */
function storable(text: string): string {
  return printable(text.slice(0, maxAuditCharacters));
}

function toEntry(stored: StoredAuditEntry): AuditEntry {
  const { number, atMs, member, operation, target, identity, address, result, error, count } = stored;
  return {
    number,
    at: formatTimestamp(atMs),
    member,
    operation,
    ...(target !== undefined && { target }),
    identity,
    address,
    result,
    ...(error !== undefined && { error }),
    count,
  };
}
