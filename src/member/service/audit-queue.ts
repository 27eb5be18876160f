import { auditKeyOf } from '../../shared/model/access/audit-service.ts';
import { type AuditReport, folderDeletion, isCombinable, isOfClient } from '../../shared/replicated/access/audit.ts';
import { combinedForMs, maxReportsPerAuditCommand } from '../../state/registry/journal/audit-journal.ts';

/** Each kind of report has its own limit, so that refusals and reads cannot take the room of changes. */
export const queueLimits = {
  change: 1_000,
  failure: 200,
  read: 200,
  refusal: 50,
  revocation: 200,
  deletion: 200,
} as const;

/** One caller can have this many different deleted folders in the queue. Its further deletions are only counted. */
export const foldersPerCaller = 20;

type Kind = keyof typeof queueLimits;

/** Stands for the caller or the target of reports that were too many to list. No token can have this name. */
export const various = '(various)';

export function callerKeyOf({ identity, address }: AuditReport): string {
  return `${address} ${identity}`;
}

export function kindOf({ result, isRead, operation }: AuditReport): Kind {
  if (result === 'refused') return 'refusal';
  if (isOfClient({ operation })) return operation === folderDeletion ? 'deletion' : 'revocation';
  if (isRead) return 'read';
  return result === 'done' ? 'change' : 'failure';
}

interface Slot {
  report: AuditReport;
}

/** The reports of one member that are not in the replicated log yet, in the order of their arrival. */
export class AuditQueue {
  readonly #slots: Slot[] = [];
  /** The latest slot for each key of a report that can be combined. */
  readonly #byKey = new Map<string, Slot>();
  readonly #sizes: Record<Kind, number> = { change: 0, failure: 0, read: 0, refusal: 0, revocation: 0, deletion: 0 };
  #dropped = 0;

  get size(): number {
    return this.#slots.length;
  }

  add(report: AuditReport): void {
    if (this.#combine(report, combinedForMs)) return;
    const kind = kindOf(report);
    const hasRoom = this.#sizes[kind] < queueLimits[kind];
    if (kind === 'deletion' && (!hasRoom || this.#deletionsOf(report) >= foldersPerCaller)) {
      const summary = { ...report, target: various };
      if (this.#combine(summary, combinedForMs)) return;
      const kept = hasRoom ? summary : { ...summary, identity: various, address: various };
      if (!this.#combine(kept, Number.POSITIVE_INFINITY)) this.#push(kept);
    } else if (hasRoom) this.#push(report);
    else if (kind === 'refusal') {
      // The number of operations bounds the number of these summaries.
      const { target: _target, error: _error, ...rest } = report;
      const summary = { ...rest, identity: various, address: various };
      if (!this.#combine(summary, Number.POSITIVE_INFINITY)) this.#push(summary);
    } else this.#dropped++;
  }

  /** Removes and returns the oldest reports, as many as fit into one command. */
  take(): readonly AuditReport[] {
    return this.#slots.splice(0, maxReportsPerAuditCommand).map((slot) => {
      const key = auditKeyOf(slot.report);
      if (this.#byKey.get(key) === slot) this.#byKey.delete(key);
      this.#sizes[kindOf(slot.report)]--;
      return slot.report;
    });
  }

  /** Returns how many reports found no room since the last call. */
  takeDropped(): number {
    const dropped = this.#dropped;
    this.#dropped = 0;
    return dropped;
  }

  #deletionsOf({ identity, address }: AuditReport): number {
    const isOfCaller = ({ report }: Slot) =>
      report.operation === folderDeletion && report.identity === identity && report.address === address;
    return this.#slots.filter(isOfCaller).length;
  }

  #combine(report: AuditReport, withinMs: number): boolean {
    const slot = this.#byKey.get(auditKeyOf(report));
    if (!slot || report.atMs - slot.report.atMs >= withinMs) return false;
    const { lastMs, count } = slot.report;
    slot.report = { ...slot.report, lastMs: Math.max(lastMs, report.lastMs), count: count + report.count };
    return true;
  }

  #push(report: AuditReport): void {
    const slot = { report };
    this.#slots.push(slot);
    this.#sizes[kindOf(report)]++;
    if (isCombinable(report)) this.#byKey.set(auditKeyOf(report), slot);
  }
}
