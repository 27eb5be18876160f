import { checksum } from '../codec/checksum.ts';
import type { Founder, Membership, NodeId } from '../raft/types.ts';
import type { Files } from './files.ts';
import { StorageDamagedError, type StorageIdentity } from './storage.ts';

/** What changes only a few times in the life of a data directory. */
export interface MemberRecord {
  readonly identity: StorageIdentity;
  /** At the beginning of the log. */
  readonly membership: Membership;
  readonly founders: readonly Founder[];
  /** As `JoinedMember.generation`. */
  readonly generation?: number;
  /** Why this data must not be used any more; `null` if it may be used. */
  readonly condemned: string | null;
  /** As `OpenedStorage.displacedBy`; absent if there is nobody. */
  readonly displacedBy?: readonly NodeId[];
}

export const memberPath = 'member.json';

/** Raised when older versions cannot read the files any more, or the commands in the log. */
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

/** One line of JSON, and its checksum in the next line. */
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
