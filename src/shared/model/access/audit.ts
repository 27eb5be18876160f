/** What happened to an admin operation. `refused` means that the caller lacked a valid token or the right. */
export const auditResults = ['done', 'failed', 'refused'] as const;
export type AuditResult = (typeof auditResults)[number];

export const lockRevocation = 'revoke-lock';

/** Some programs delete folders of keys all the time, so equal deletions share an entry, and none waits for its entry. */
export const folderDeletion = 'delete-keys';

/** Whether clients without the right `admin` can cause the entry. Such entries need feature level 10. */
export function isOfClient({ operation }: Pick<AuditNote, 'operation'>): boolean {
  return operation === lockRevocation || operation === folderDeletion;
}

/** What the pipeline reports about one admin operation. It must never contain a secret. */
export interface AuditNote {
  /** The name of the operation, such as `create-token`. A later release can add names. */
  readonly operation: string;
  /** What the operation was about, such as the name of a token or of a member. */
  readonly target?: string | undefined;
  /** The name of the token, of the workload or of the person. */
  readonly identity: string;
  /** The address of the client. Behind a trusted proxy, it is the address that the proxy reported. */
  readonly address: string;
  readonly result: AuditResult;
  /** The code of the error, unless the result is `done`. */
  readonly error?: string | undefined;
}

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

/** A note on its way from a member into the replicated audit. */
export interface AuditReport extends AuditNote {
  readonly isRead: boolean;
  /** When the first and the last of the `count` operations ended, by the wall clock of the member. */
  readonly atMs: number;
  readonly lastMs: number;
  readonly count: number;
}

/** Only reads, refusals and deletions of folders are combined. Each other change has an entry of its own. */
export function isCombinable({ isRead, result, operation }: AuditReport): boolean {
  return isRead || result === 'refused' || operation === folderDeletion;
}

const keyFields = ['operation', 'target', 'identity', 'address', 'result', 'error', 'isRead'] as const;

/** Reports with the same key differ only in their times and counts. */
export function auditKeyOf(report: AuditReport): string {
  return JSON.stringify(keyFields.map((field) => report[field]));
}

export function sameAuditKey(one: AuditReport, other: AuditReport): boolean {
  return keyFields.every((field) => one[field] === other[field]);
}
