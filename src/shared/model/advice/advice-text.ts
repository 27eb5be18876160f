import { formatList } from '../../base/text/formats.ts';

/** Sorts the names and joins them as `a, b and c`. */
export function names(ids: readonly string[]): string {
  return formatList(ids.toSorted()) || 'nobody';
}

/** Returns the names followed by the matching form of a verb: `a runs`, or `a and b run`. */
export const namesWith = (ids: readonly string[], singular: string, plural: string) =>
  `${names(ids)} ${ids.length === 1 ? singular : plural}`;

export const memberCommand = (words: string) => `"chora-manifest member ${words} --cluster-secret-file FILE"`;

export const removeCommand = (id: string) => memberCommand(`remove ${id}`);

/**
 * Returns the command that creates an invitation. A single member has no cluster secret before its first invitation.
 */
export const inviteCommand = (members: number) =>
  members === 1 ? '"chora-manifest member invite"' : memberCommand('invite');

export const seeRecovery = 'see "Recover from a lost majority" in docs/recovery.md';
