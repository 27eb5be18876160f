import { type AuditReport, auditKeyOf, isCombinable } from '../../model/access/audit.ts';
import { combinedForMs, maxReportsPerAuditCommand } from '../../registry/journal/audit-journal.ts';

/** Each kind of report has its own limit, so that refusals and reads cannot take the room of changes. */
export const queueLimits = { change: 1_000, failure: 200, read: 200, refusal: 50 } as const;

type Kind = keyof typeof queueLimits;

/** Stands for the identity and the address of refusals that were too many to list. No token can have this name. */
export const various = '(various)';

function kindOf({ result, isRead }: AuditReport): Kind {
  if (result === 'refused') return 'refusal';
  if (isRead) return 'read';
  return result === 'done' ? 'change' : 'failure';
}

interface Slot {
  report: AuditReport;
}

/** The reports of one member that are not in the replicated log yet, in the order of their arrival. */
export class AuditQueue {
  readonly #slots: Slot[] = [];
  /** The latest slot for each key of a read or a refusal. */
  readonly #byKey = new Map<string, Slot>();
  readonly #sizes: Record<Kind, number> = { change: 0, failure: 0, read: 0, refusal: 0 };
  #dropped = 0;

  get size(): number {
    return this.#slots.length;
  }

  add(report: AuditReport): void {
    if (this.#combine(report, combinedForMs)) return;
    const kind = kindOf(report);
    if (this.#sizes[kind] < queueLimits[kind]) this.#push(report);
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
