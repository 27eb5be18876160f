/** The interface through which the APIs read the audit, and its records. */

import { type AuditNote, type AuditReport, keyFields } from '../../replicated/access/audit.ts';
import type { AuditPage } from '../responses/access.ts';

export type { AuditEntry, AuditPage } from '../responses/access.ts';

export interface AuditQuery {
  /** Selects only entries from this time on (RFC 3339). */
  readonly since?: string | undefined;
  /** Selects only entries with a smaller number. Pass the `next` of a page here to get the next page. */
  readonly before?: number | undefined;
  /** The most entries in a page: 1 to 1000, and 100 by default. */
  readonly limit?: number | undefined;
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
