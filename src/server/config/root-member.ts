/**
 * A user who can change the configuration of a member that runs as root already controls that member. So root's commands
 * may read that member's secrets for this user. The proof is the member's `restore.json`, which belongs to root.
 */

import { closeSync, constants, existsSync, fstatSync, openSync, readFileSync } from 'node:fs';
import type { RecordedOptions } from '../../member/backup/backup.ts';
import { fingerprintsOf } from '../../member/backup/fingerprints.ts';
import { restoreFileIn } from '../../member/backup/restore-file.ts';
import { secretsIn } from '../../shared/base/text/literal-text.ts';
import type { MemberOptions } from './member-options.ts';
import { type FileUse, ownersAlong } from './owner-rights.ts';
import { readSavedFile } from './saved-file.ts';

export interface RootNote {
  /** The users who could change the configuration when the member started. */
  readonly users: readonly number[];
  /** The fingerprints of the tokens, because those for backups exist only with a cluster secret. */
  readonly tokens: readonly string[];
}

type RootRecord = RecordedOptions & { readonly asRoot?: RootNote };

const fingerprintsOfEach = (secrets: readonly string[]): readonly string[] =>
  fingerprintsOf(secrets, []).clusterSecrets;

/** Returns what a member adds to its `restore.json` if it runs as root. */
export function rootNoteOf(config: string, { authTokens }: MemberOptions): RootNote | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  const users = existsSync(config) ? [...ownersAlong(config).keys()] : [];
  return { users, tokens: fingerprintsOfEach(authTokens ?? []) };
}

/**
 * Recognises the secrets of the member that has run as root in `dataDir`. They are compared by content and not by path,
 * because a record that a user has written also belongs to root once root has copied it.
 */
export function secretsOfRootMember(dataDir: string, clusterSecrets: readonly string[] = []): FileUse['isEntrusted'] {
  return (uid, path) => {
    try {
      const { asRoot, fingerprints } = readRootRecord(dataDir);
      if (!fingerprints || !asRoot?.users.includes(uid)) return false;
      const known = [...fingerprints.clusterSecrets, ...fingerprints.authTokens, ...asRoot.tokens];
      const lines = secretsIn(readSavedFile(path), () => {});
      const isKnown = (line: string): boolean =>
        [...fingerprintsOfEach([line]), ...fingerprintsOf(clusterSecrets, [line]).authTokens].some((each) =>
          known.includes(each),
        );
      // One known line is no proof, because many secret files have a line that anybody can guess.
      return lines.length > 0 && lines.every(isKnown);
    } catch {
      return false;
    }
  };
}

function readRootRecord(dataDir: string): Partial<RootRecord> {
  const descriptor = openSync(restoreFileIn(dataDir), constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const { uid, mode } = fstatSync(descriptor);
    return uid === 0 && (mode & 0o022) === 0 ? JSON.parse(readFileSync(descriptor, 'utf8')) : {};
  } finally {
    closeSync(descriptor);
  }
}
