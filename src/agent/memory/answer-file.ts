import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { inGroups } from '../../shared/base/lazy-list.ts';
import { replaceFile } from '../../shared/base/runtime/replace-file.ts';
import type { LookupEnvironment } from '../host-environment.ts';
import type { Answer } from './questions.ts';

export interface SavedAnswer extends Answer {
  readonly key: string;
  /** The identity of the cluster that gave the answer; `null` if it is unknown. */
  identity: string | null;
  /** This time and the next one are times of the wall clock, because they must last through a reboot. */
  readonly answeredAtMs: number;
  askedAtMs: number;
}

/**
 * The file begins with this line. Each answer follows as a checksum, two lengths, its fields as JSON, and its body. The
 * checksum covers everything after itself.
 */
const signature = Buffer.from('manifest answers 1\n');
const headBytes = 12;

/**
 * Returns the answers up to the first damaged one. A missing file has none. An answer that was given to another environment
 * counts as expired, so that no caller gets it, and the agent asks its question again.
 */
export async function readAnswers(
  file: string,
  environment?: LookupEnvironment,
): Promise<{ answers: SavedAnswer[]; isDamaged: boolean }> {
  const bytes = await readFile(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return signature;
    throw error;
  });
  const answers: SavedAnswer[] = [];
  if (!bytes.subarray(0, signature.length).equals(signature)) return { answers, isDamaged: true };
  let at = signature.length;
  while (at + headBytes <= bytes.length) {
    const bodyAt = at + headBytes + bytes.readUInt32BE(at + 4);
    const end = bodyAt + bytes.readUInt32BE(at + 8);
    if (bodyAt === at + headBytes || crc32(bytes.subarray(at + 4, end)) !== bytes.readUInt32BE(at)) break;
    const { environment: givenTo, ...fields } = JSON.parse(bytes.toString('utf8', at + headBytes, bodyAt));
    const answeredAtMs = givenTo === environment ? fields.answeredAtMs : 0;
    answers.push({ ...fields, answeredAtMs, body: copyOf(bytes.subarray(bodyAt, end)) });
    at = end;
  }
  return { answers, isDamaged: at !== bytes.length };
}

/** Replaces the file in one step. Only its owner can read it. */
export async function writeAnswers(
  file: string,
  answers: readonly SavedAnswer[],
  environment?: LookupEnvironment,
): Promise<void> {
  const parts = answers.flatMap(({ key, status, headers, identity, answeredAtMs, askedAtMs, body }) => {
    const fields = Buffer.from(
      JSON.stringify({ key, environment, status, headers, identity, answeredAtMs, askedAtMs }),
    );
    const head = Buffer.concat([Buffer.alloc(headBytes), fields]);
    head.writeUInt32BE(fields.length, 4);
    head.writeUInt32BE(body.length, 8);
    const checksum = crc32(head.subarray(4));
    head.writeUInt32BE(body.length > 0 ? crc32(body, checksum) : checksum);
    return [head, body];
  });
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await replaceFile(file, inBlocks([signature, ...parts]));
}

/** Joins small buffers, because each write is a system call, and one buffer for the whole file would double the memory. */
function* inBlocks(parts: readonly Buffer[]): Iterable<Buffer> {
  for (const group of inGroups(parts, 64)) yield Buffer.concat(group);
}

/** A small buffer is usually a part of a larger one, which it would keep in memory. */
export function copyOf(bytes: Buffer): Buffer {
  if (bytes.length === bytes.buffer.byteLength) return bytes;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  bytes.copy(copy);
  return copy;
}
