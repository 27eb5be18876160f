/** The notes that enter the replicated audit, and the rule by which equal notes share an entry. */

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

export const keyFields = ['operation', 'target', 'identity', 'address', 'result', 'error', 'isRead'] as const;

export function sameAuditKey(one: AuditReport, other: AuditReport): boolean {
  return keyFields.every((field) => one[field] === other[field]);
}
