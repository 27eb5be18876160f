import { DirectoryError } from './make-directory.ts';
import { UnknownFormatError } from './member-file.ts';
import { StorageDamagedError, StorageFailedError, StorageLockedError } from './storage.ts';

/** Wraps a failed write to the directory `place` in an error that tells the operator what to do. */
export function writeFailure(error: unknown, place: string): StorageFailedError {
  return new StorageFailedError(explained(error, place, `A write to ${place} failed`), { cause: error });
}

/** Explains to the operator why the directory `place` could not be opened, such as damage, a lock or another format. */
export function openFailure(error: unknown, place: string): Error {
  if (error instanceof StorageLockedError || error instanceof DirectoryError) return error;
  if (error instanceof StorageDamagedError) return damage(error, place);
  if (error instanceof UnknownFormatError) {
    const [writer, remedy] = error.isOlder
      ? ['an older', `Start that version again. This version cannot read the data. To use it, ${rebuildAdvice}`]
      : ['a newer', 'Start that version, or a newer one.'];
    return new StorageDamagedError(
      `The data in ${place} was written by ${writer} version of this program: ${error.message}. ${remedy}`,
      { cause: error },
    );
  }
  return new StorageFailedError(explained(error, place, `${place} cannot be opened`), { cause: error });
}

/** Whether the data is really damaged. Data in the format of another release is unreadable, but intact. */
export function isDamage(error: unknown): error is StorageDamagedError {
  return error instanceof StorageDamagedError && !(error.cause instanceof UnknownFormatError);
}

/** The advice for operators whose cluster has lost the data of a majority of its members. */
export const rebuildAdvice =
  'rebuild the cluster: stop all members, empty all their data directories, and start all members. Services register again. ' +
  'Keep the files cluster-secret, auth-token, options.json and invitation.sha256 if a directory has them, and see "Rebuild the cluster" in docs/recovery.md.';

export class DamagedDirectoryError extends StorageDamagedError {
  /** The part of the message that describes the damage, without the advice on what to do. */
  readonly finding: string;

  constructor(finding: string, advice: string, cause: unknown) {
    super(`${finding} ${advice}`, { cause });
    this.finding = finding;
  }
}

/** Names what is damaged, where, and what the operator should do. */
export function damage({ message, cause }: Error, place: string): StorageDamagedError {
  return new DamagedDirectoryError(
    `The data in ${place} is damaged or out of date: ${message}.`,
    'This member does not start with it, because it may lack votes ' +
      'and acknowledged writes. If this member now runs on another machine, delete this directory and do nothing else. If this ' +
      'directory replaced a newer one, put the newer one back and start this member. An older copy does not help. The cluster ' +
      'works without this member while a majority of the members runs. If there is no newer directory, replace this member, which ' +
      'loses no data: run "chora-manifest member replace NODE-ID --cluster-secret-file FILE" on another member, and use the ' +
      'printed command here, with an empty data directory. If half of the members or more lost their data, keep all data ' +
      'directories, and restore a backup, the directory of a remaining member, or a file from a folder "snapshots". ' +
      '"chora-manifest recover" also saves the intact part of a damaged log: ' +
      `see "Recover from a lost majority" in docs/recovery.md. If you have none of these, ${rebuildAdvice}`,
    cause,
  );
}

/** Joins the messages of an error and its cause. LevelDB puts the system's message into the cause. */
export function reasonsOf(error: unknown): string {
  return [error, error instanceof Error ? error.cause : undefined]
    .flatMap((each) => (each instanceof Error && each.message !== '' ? [each.message] : []))
    .join(': ');
}

function explained(error: unknown, place: string, what: string): string {
  const reasons = reasonsOf(error);
  if (/ENOSPC|no space left/i.test(reasons)) {
    return `The disk under ${place} is full. Free some space and start this member again; what it acknowledged is kept. If the disk has space, check its inodes with "df -i".`;
  }
  if (/EROFS|read-only file system/i.test(reasons)) {
    return `The disk under ${place} is read-only (${reasons}). Mount it for writing, or copy the directory to another disk and use the copy.`;
  }
  const remedy = /EACCES|EPERM|permission denied/i.test(reasons)
    ? 'Give the directory and all files in it to the user of this process, and start this member again.'
    : 'Nothing is retried on a store that failed: check the disk and start this member again.';
  return `${what} (${reasons || String(error)}). ${remedy}`;
}
