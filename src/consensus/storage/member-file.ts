import { checksum } from '../log-encoding/checksum.ts';
import type { Founder, Membership, NodeId } from '../raft/types.ts';
import type { Files } from './files.ts';
import { StorageDamagedError, type StorageIdentity } from './storage.ts';

/** The content of `member.json`: the facts that change only a few times in the life of a data directory. */
export interface MemberRecord {
  readonly identity: StorageIdentity;
  /** The membership at the beginning of the log. */
  readonly membership: Membership;
  readonly founders: readonly Founder[];
  /**
   * How often the cluster had replaced this member's data directory when it added this one (`JoinedMember.generation`).
   */
  readonly generation?: number;
  /** Why this data must not be used any more; `null` if it may be used. */
  readonly condemned: string | null;
  /**
   * The members of another cluster that has replaced this cluster (`OpenedStorage.displacedBy`); absent if there is
   * none.
   */
  readonly displacedBy?: readonly NodeId[];
}

export const memberPath = 'member.json';

/**
 * The version of the storage format. Raise it when older releases can no longer read the files or the commands in the
 * log.
 */
export const format = 7;
/** Up to this format, the data was in LevelDB. */
export const levelFormat = 5;

/** The file was written by another version. */
export class UnknownFormatError extends Error {
  override readonly name = 'UnknownFormatError';
  readonly isOlder: boolean;

  constructor(found: number) {
    super(`it has format ${found}, and this version reads and writes format ${format}`);
    this.isOlder = found < format;
  }
}

/** Encodes the record as one line of JSON, followed by a line with its checksum. */
export function encodeMember(record: MemberRecord, writtenFormat = format): Buffer {
  return sealed(JSON.stringify({ format: writtenFormat, ...record }));
}

function sealed(json: string): Buffer {
  return Buffer.from(`${json}\n${checksum(Buffer.from(json)).toString(16).padStart(8, '0')}\n`);
}

/** @throws StorageDamagedError; UnknownFormatError */
export function decodeMember(bytes: Buffer): MemberRecord {
  const [json = ''] = bytes.toString().split('\n', 1);
  if (!bytes.equals(sealed(json))) throw new StorageDamagedError(`${memberPath} fails its checksum`);
  const { format: found, ...record } = JSON.parse(json) as MemberRecord & { readonly format: number };
  if (found !== format) throw new UnknownFormatError(found);
  return record;
}

export async function writeMember(files: Files, record: MemberRecord): Promise<void> {
  const file = await files.create(`${memberPath}.new`, 0);
  await file.write(encodeMember(record), 0);
  await file.close();
  await files.rename(`${memberPath}.new`, memberPath);
}
