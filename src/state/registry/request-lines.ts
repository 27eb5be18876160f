import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import type { CommandRefusal, CommandResult } from '../../shared/replicated/machine.ts';
import { checkCounts, parsed } from '../instance-encoding/stored-values.ts';
import { stepsOf } from './keys/key-encoding.ts';

/*
 * A remembered request is kept as its line of a snapshot. Only a repeated request reads the result, so a snapshot does
 * not encode it again, and a start does not parse it. New lines move out of the heap in pages.
 */

export interface RememberedRequest {
  readonly requestId: string;
  readonly atLeaseMs: number;
  readonly result: CommandResult;
}

/** The estimated memory of a request without its text. */
const bytesPerLine = 180;

/** A page stays in memory until its last line is forgotten. */
const pageBytes = 64 * 1024;

const beforeId = Buffer.from('{"requestId":"');
const beforeTime = Buffer.from('","atLeaseMs":');
const beforeType = Buffer.from(',"result":{"type":"');
const refused = Buffer.from('refused');
const [lineBreak, quote, backslash, zero] = [0x0a, 0x22, 0x5c, 0x30];

/** These compute `hashOfText` from the bytes of an id in ASCII. */
const emptyHash = hashOfText('');
const hashWith = (hash: number, code: number): number => Math.imul(hash ^ code, 0x01000193);

export class RequestLine implements RememberedRequest {
  readonly atLeaseMs: number;
  /** The estimated memory of the request. */
  readonly bytes: number;
  readonly idHash: number;
  /** The text, or the page or the chunk of a snapshot in which it begins at byte `#at`. */
  #source: string | Buffer;
  #at: number;

  constructor(source: string | Buffer, at: number, textBytes: number, idHash: number, atLeaseMs: number) {
    this.atLeaseMs = atLeaseMs;
    this.bytes = bytesPerLine + textBytes;
    this.idHash = idHash;
    this.#source = source;
    this.#at = at;
  }

  /** Moves the texts of the lines into one page. */
  static pack(lines: readonly RequestLine[]): void {
    const page = Buffer.from(`${lines.map(({ text }) => text).join('\n')}\n`);
    let at = 0;
    for (const line of lines) {
      line.#source = page;
      line.#at = at;
      at = page.indexOf(lineBreak, at) + 1;
    }
  }

  get text(): string {
    const source = this.#source;
    return typeof source === 'string' ? source : source.toString('utf8', this.#at, source.indexOf(lineBreak, this.#at));
  }

  get requestId(): string {
    return this.toJSON().requestId;
  }

  get result(): CommandResult {
    return this.toJSON().result;
  }

  toJSON(): RememberedRequest {
    return parsed<RememberedRequest>(this.text);
  }
}

/** Turns requests into lines, and packs the lines whenever they fill a page. */
export class RequestPacker {
  readonly #lines: RequestLine[] = [];
  #bytes = 0;

  lineOf(request: RememberedRequest): RequestLine {
    if (request instanceof RequestLine) return request;
    const text = textOfRequest(request);
    const line = new RequestLine(text, 0, Buffer.byteLength(text), hashOfText(request.requestId), request.atLeaseMs);
    this.#lines.push(line);
    this.#bytes += line.bytes;
    if (this.#bytes >= pageBytes) {
      RequestLine.pack(this.#lines.splice(0));
      this.#bytes = 0;
    }
    return line;
  }
}

/** Returns the request's line of a snapshot, without the line break. */
export function textOfRequest(request: RememberedRequest): string {
  return request instanceof RequestLine ? request.text : JSON.stringify(request);
}

/**
 * Adds the lines from `begin` on to `requests` without parsing them, until the list has `count` items. It stops before an
 * incomplete or unusual line. The lines refer to `chunk`, which must not change. A snapshot from elsewhere also needs `checkRequest`.
 * @returns the offset of the first line that was not taken
 */
export function takeUnparsedRequests(chunk: Buffer, begin: number, requests: unknown[], count: number): number {
  let at = begin;
  while (requests.length < count) {
    const end = chunk.indexOf(lineBreak, at);
    const line = end < 0 ? null : usualLineIn(chunk, at, end);
    if (!line) break;
    requests.push(line);
    at = end + 1;
  }
  return at;
}

/** A usual line has an id in ASCII without escapes, and is no refusal, because refusals need `withoutSentences`. */
function usualLineIn(chunk: Buffer, begin: number, end: number): RequestLine | null {
  if (!hasAt(chunk, begin, beforeId)) return null;
  let at = begin + beforeId.length;
  let hash = emptyHash;
  for (let code = chunk[at] ?? 0; code !== quote; code = chunk[++at] ?? 0) {
    if (at >= end || code === backslash || code > 0x7f) return null;
    hash = hashWith(hash, code);
  }
  if (!hasAt(chunk, at, beforeTime)) return null;
  at += beforeTime.length;
  let atLeaseMs = 0;
  for (let code = chunk[at] ?? 0; code >= zero && code <= zero + 9; code = chunk[++at] ?? 0)
    atLeaseMs = 10 * atLeaseMs + (code - zero);
  if (!hasAt(chunk, at, beforeType) || hasAt(chunk, at + beforeType.length, refused)) return null;
  return new RequestLine(chunk, begin, end - begin, hash, atLeaseMs);
}

function hasAt(chunk: Buffer, begin: number, part: Buffer): boolean {
  for (let at = 0; at < part.length; at++) if (chunk[begin + at] !== part[at]) return false;
  return true;
}

/** Parses and validates the whole request. @throws Error if it is damaged */
export function checkRequest(request: RememberedRequest): void {
  const { requestId, atLeaseMs } = parseRequestLine(textOfRequest(request));
  if (request instanceof RequestLine && (hashOfText(requestId) !== request.idHash || atLeaseMs !== request.atLeaseMs))
    throw new Error('The snapshot is damaged: a request has two ids or two times.');
}

export function parseRequestLine(line: string): RememberedRequest {
  const { requestId, atLeaseMs, result } = parsed<RememberedRequest>(line);
  checkCounts(atLeaseMs);
  if (typeof requestId !== 'string' || typeof result !== 'object' || result === null) {
    throw new Error('The snapshot is damaged: a request has no id or no result.');
  }
  if (!isComplete(result)) throw new Error('The snapshot is damaged: the result of a request is incomplete.');
  return { requestId, atLeaseMs, result: result.type === 'refused' ? withoutSentences(result) : result };
}

function isComplete(result: CommandResult): boolean {
  const areTexts = (values: unknown) => Array.isArray(values) && values.every((each) => typeof each === 'string');
  if (typeof result.type !== 'string') return false;
  if (result.type === 'keys') return Array.isArray(stepsOf(result));
  if (result.type === 'source-changed') return Array.isArray(result.refused);
  if (result.type === 'node-maintenance') return Array.isArray(result.instances);
  if (result.type === 'registered') return areTexts([result.result?.name, result.result?.id, result.result?.version]);
  if (result.type !== 'refused' || result.code === 'service_not_found') return true;
  if (result.code === 'owned_by_source') return areTexts([result.details?.source]);
  if (result.code === 'forbidden') return areTexts([result.details?.side]);
  if (result.code === 'environment_refused') return areTexts([result.details?.cause]);
  if (result.code === 'other_node') return areTexts([result.details?.subject]);
  if (result.code === 'lease_mismatch') return Number.isSafeInteger(result.details?.current_lease_id);
  if (result.code === 'too_few_instances')
    return (
      Number.isSafeInteger(result.decidedAtIndex) &&
      areTexts(result.details?.counting) &&
      Array.isArray(result.details.not_counting)
    );
  return areTexts(result.details?.missing_dependencies);
}

/** Drops the message and the field of a refusal, which builds before the first release stored in snapshots. */
function withoutSentences(refusal: CommandRefusal): CommandRefusal {
  const {
    message: _message,
    field: _field,
    ...data
  } = refusal as CommandRefusal & Record<'message' | 'field', unknown>;
  return data;
}
