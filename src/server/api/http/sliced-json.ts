import { Readable } from 'node:stream';
import type { Eventually } from '../../../shared/base/eventually.ts';
import { borrowBuffer } from '../../../shared/base/runtime/response-buffers.ts';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import type { Sliced } from '../../../shared/base/slices.ts';
import type { ElementJson } from '../encoding.ts';
import { bytesPerSlice, concatenating } from '../encoding.ts';

/** A longer list is streamed while it is encoded, so its response has no `Content-Length`. */
const maxElementsAtOnce = 1_000;

/** A list that is encoded and sent piece by piece, so that it is never in memory as a whole. */
export class ListInPieces {
  /** Each piece is the comma-separated JSON of some elements. */
  readonly pieces: AsyncIterable<string>;

  constructor(pieces: AsyncIterable<string>) {
    this.pieces = pieces;
  }
}

/** @param toJson returns the JSON of an element, possibly with only some of its fields */
export function elementJson<T>(toJson: (element: T) => string): ElementJson<T> {
  return { one: toJson, next: (element) => Buffer.from(`,${toJson(element)}`) };
}

const whole: ElementJson<unknown> = elementJson(JSON.stringify);

/**
 * Encodes a body that is a list, or has lists as fields, in slices, so that a long response does not block the event
 * loop. The text is the same as that of `JSON.stringify`. A very long list is returned as a stream.
 * @param client the client's address, by which the scheduler shares time fairly
 * @param json encodes the body, or its elements if the body is a list
 */
export function jsonInSlices<T extends object>(
  body: T | readonly T[] | ListInPieces,
  client: string,
  json: ElementJson<T> = whole,
): Eventually<string | Buffer | Readable> {
  if (body instanceof ListInPieces) return Readable.from(sendingPieces(body, client), { objectMode: false });
  // A single record has no long list.
  if (json !== whole && !isList(body)) return json.one(body);
  const lists = Array.isArray(body) ? [body] : Object.values(body).filter(Array.isArray);
  const longest = Math.max(0, ...lists.map(({ length }) => length));
  if (longest === 0 && !isList(body)) return json.one(body);
  if (longest > maxElementsAtOnce) return Readable.from(sending(body, client, json), { objectMode: false });
  return processScheduler.inSlices(gathering(body, json), { client });
}

async function* sending<T extends object>(
  body: T | readonly T[],
  client: string,
  json: ElementJson<T>,
): AsyncGenerator<Buffer> {
  for (const { parts } of slicesOf(body, json)) {
    yield Buffer.concat(parts);
    await processScheduler.next({ client });
  }
}

async function* sendingPieces({ pieces }: ListInPieces, client: string): AsyncGenerator<Buffer> {
  let before = '[';
  for await (const piece of pieces) {
    yield Buffer.from(before + piece);
    before = ',';
    await processScheduler.next({ client });
  }
  yield Buffer.from(before === '[' ? '[]' : ']');
}

function* gathering<T extends object>(body: T | readonly T[], json: ElementJson<T>): Sliced<Buffer> {
  const all: Buffer[] = [];
  for (const { parts, sizeBytes } of slicesOf(body, json)) {
    for (const part of parts) all.push(part);
    // Only the last slice is shorter, and no pause is needed after it.
    if (sizeBytes >= bytesPerSlice) yield;
  }
  return yield* concatenating(all, borrowBuffer);
}

function* slicesOf<T extends object>(body: T | readonly T[], json: ElementJson<T>) {
  let parts: Buffer[] = [];
  let sizeBytes = 0;
  for (const part of isList(body) ? partsOfList('', body, json) : partsOfObject(body)) {
    const bytes = typeof part === 'string' ? Buffer.from(part) : part;
    parts.push(bytes);
    sizeBytes += bytes.length;
    if (sizeBytes < bytesPerSlice) continue;
    yield { parts, sizeBytes };
    parts = [];
    sizeBytes = 0;
  }
  yield { parts, sizeBytes };
}

function* partsOfObject(body: object): Generator<string | Buffer, void> {
  let before = '{';
  for (const [name, value] of Object.entries(body)) {
    if (value === undefined) continue;
    const start = `${before}${JSON.stringify(name)}:`;
    if (Array.isArray(value)) yield* partsOfList(start, value, whole);
    else yield `${start}${JSON.stringify(value)}`;
    before = ',';
  }
  yield '}';
}

function* partsOfList<T>(start: string, list: readonly T[], json: ElementJson<T>): Generator<string | Buffer, void> {
  yield `${start}[`;
  for (let at = 0; at < list.length; at++) {
    const element = json.next(list[at] as T);
    yield at === 0 ? element.subarray(1) : element;
  }
  yield ']';
}

function isList<T>(body: T | readonly T[]): body is readonly T[] {
  return Array.isArray(body);
}
