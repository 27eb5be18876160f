/** The interface through which the APIs read the audit, and its records. */

import { type AuditNote, type AuditReport, keyFields } from '../../replicated/access/audit.ts';

export interface AuditEntry extends AuditNote {
  /** The position in the audit. It grows with each entry, and is the same on all members. */
  readonly number: number;
  /** When the operation ended, by the clock of the member that served it. */
  readonly at: string;
  /** The member that served the operation. */
  readonly member: string;
  /** How many equal reads, refusals or deletions of a folder this entry stands for. It is 1 for all other operations. */
  readonly count: number;
}

export interface AuditQuery {
  /** Selects only entries from this time on (RFC 3339). */
  readonly since?: string | undefined;
  /** Selects only entries with a smaller number. Pass the `next` of a page here to get the next page. */
  readonly before?: number | undefined;
  /** The most entries in a page: 1 to 1000, and 100 by default. */
  readonly limit?: number | undefined;
}

export interface AuditPage {
  /** The latest entry comes first. */
  readonly entries: readonly AuditEntry[];
  /** It is absent on the last page. */
  readonly next?: number | undefined;
}

/** The APIs of a member use this interface to write and read the audit of the cluster. */
export interface AuditService {
  /**
   * Adds an entry. The promise never rejects: it resolves when the entry is committed, or after a short wait if the
   * member must keep the entry until the cluster has a leader again.
   * @param isRead whether the operation only reads, so that equal entries may be combined
   */
  record(note: AuditNote, isRead: boolean): Promise<void>;
  read(query: AuditQuery): Promise<AuditPage>;
}

/** Reports with the same key differ only in their times and counts. */
export function auditKeyOf(report: AuditReport): string {
  return JSON.stringify(keyFields.map((field) => report[field]));
}
