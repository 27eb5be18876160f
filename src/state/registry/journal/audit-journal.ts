import {
  type AuditReport,
  auditResults,
  isCombinable,
  isOfClient,
  sameAuditKey,
} from '../../../shared/replicated/access/audit.ts';
import type { RecordAuditCommand } from '../../../shared/replicated/machine.ts';
import { Journal, type JournalEntry, type JournalLimits } from './journal.ts';

export const auditLimits = {
  entriesPerType: 2_500,
  entriesOfType: { change: 10_000 },
  maxAgeMs: 400 * 86_400_000,
} as const satisfies JournalLimits;

/** Identical reads, refusals or deletions on one member are merged into one audit entry within this window. */
export const combinedForMs = 3_600_000;

/** One command carries at most this many reports. With the longest texts, they take 100 KB. */
export const maxReportsPerAuditCommand = 32;

/** Each text of a report has at most this many UTF-16 code units. */
export const maxAuditCharacters = 200;

export interface StoredAuditEntry extends JournalEntry, AuditReport {
  readonly member: string;
  /** The command that last added to this entry. */
  readonly batch: string;
}

/** Each type has its own limit, so polling one endpoint cannot even displace the reads of another, such as backups. */
function typeOf({ result, isRead, operation }: AuditReport): string {
  if (result === 'refused') return 'refusal';
  if (isRead) return `read ${operation}`;
  if (isOfClient({ operation })) return `${result} ${operation}`;
  return result === 'done' ? 'change' : 'failure';
}

export function isAuditReport(report: AuditReport): boolean {
  const { operation, target = '', identity, address, result, error = '', atMs, lastMs, count } = report;
  const texts = [operation, target, identity, address, error];
  return (
    texts.every((text) => typeof text === 'string' && text.length <= maxAuditCharacters) &&
    [atMs, lastMs, count].every((number) => Number.isSafeInteger(number) && number >= 0) &&
    auditResults.includes(result)
  );
}

/** Returns the entries that have the most frequent value of a field. Among equally frequent values, the oldest wins. */
function mostFrequent(
  entries: readonly StoredAuditEntry[],
  field: 'identity' | 'address',
): readonly StoredAuditEntry[] {
  const groups = new Map<string, StoredAuditEntry[]>();
  for (const entry of entries) {
    const group = groups.get(entry[field]);
    if (group) group.push(entry);
    else groups.set(entry[field], [entry]);
  }
  return [...groups.values()].reduce((most, group) => (group.length > most.length ? group : most));
}

/** The admin operations of the cluster, as part of the replicated state. */
export class AuditJournal extends Journal<StoredAuditEntry> {
  constructor() {
    super(auditLimits);
  }

  record({ member, batch, reports }: RecordAuditCommand, atLeaseMs: number): void {
    // A member that was cut off repeats its command for longer than the registry remembers request ids.
    if (this.entries.some((entry) => entry.batch === batch)) return;
    for (const report of reports) {
      const earlier = isCombinable(report) ? this.#entryFor(report, member) : undefined;
      if (earlier) {
        const lastMs = Math.max(earlier.lastMs, report.lastMs);
        this.replace(earlier, { ...earlier, batch, lastMs, count: earlier.count + report.count });
      } else this.add({ type: typeOf(report), atLeaseMs, member, batch, ...report });
    }
  }

  /** The client with the most entries makes room, so that a busy program displaces only its own entries. */
  protected override positionToDrop(entries: readonly StoredAuditEntry[], type: string): number {
    const added = entries.at(-1);
    if (!added || !isOfClient(added) || added.result === 'refused') return super.positionToDrop(entries, type);
    const ofType = entries.filter((entry) => entry.type === type);
    const [oldest = added] = mostFrequent(mostFrequent(ofType, 'identity'), 'address');
    return entries.indexOf(oldest);
  }

  #entryFor(report: AuditReport, member: string): StoredAuditEntry | undefined {
    return this.entries.findLast(
      (entry) =>
        entry.atMs <= report.atMs &&
        report.lastMs - entry.atMs < combinedForMs &&
        entry.member === member &&
        sameAuditKey(entry, report),
    );
  }
}
