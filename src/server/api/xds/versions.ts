/**
 * A client sends its last version when it reconnects, so the version tells the next member what the client has.
 *
 * The version of an assignment is the revision of the newest change that the client has received. The member compares
 * that version with its own state:
 * - If the member has applied that revision, it serves its own state, even without a leader.
 * - If the version is newer, the member catches up first. If it reaches no leader, it ends the stream, and the client
 *   keeps its endpoints.
 * - If the version is from another cluster, for example from before a loss of data, the member sends no empty
 *   assignment for the names that the client had, until five minutes after the founding of the cluster. Meanwhile its
 *   versions end with `-keeping`, so that the next member does the same.
 */

import { createHash } from 'node:crypto';

export interface Version {
  /** The revision of the newest change that the client has. */
  readonly revision: number;
  /** Whether the client also keeps endpoints from an earlier cluster, so that the next member lets it keep them too. */
  readonly isKeeping: boolean;
  /** The marks of the names for which the client has only endpoints in peer regions. */
  readonly remoteOnly: Iterable<string>;
}

/** This limit keeps a version short. A name beyond it only keeps its endpoints longer after a loss of data. */
const maxMarks = 100;

const pattern = /^(\d{1,16})(-keeping)?(?:-remote((?:\.[\da-f]{8})+))?$/;

/** Returns the short text that stands for a name in a version. */
export function markOf(name: string): string {
  return createHash('sha256').update(name).digest('hex').slice(0, 8);
}

export function versionText({ revision, isKeeping, remoteOnly }: Version): string {
  const marks = [...remoteOnly].slice(0, maxMarks);
  return `${revision}${isKeeping ? '-keeping' : ''}${marks.length > 0 ? `-remote.${marks.join('.')}` : ''}`;
}

/** @returns `null` if the text is not from `versionText`, as in the first request of a new client */
export function parseVersion(text: string): Version | null {
  const [, digits, keeping, marks = ''] = pattern.exec(text) ?? [];
  if (digits === undefined) return null;
  return { revision: Number(digits), isKeeping: keeping !== undefined, remoteOnly: marks.split('.').slice(1) };
}
