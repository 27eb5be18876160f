/**
 * From feature level 12 on, a snapshot stores rows in blocks of two lines. The first line is a `Block` as JSON. The second
 * line has the texts of the rows, one after the other and without escapes, so that a start only cuts them apart. A profile
 * and the end of a registration are written once, and later rows name them by their numbers.
 *
 * The bytes depend only on the values of the instances, and never on their slots or on which objects they share, because
 * members compare the hashes of their snapshots.
 */

import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Status } from '../../../shared/replicated/records.ts';
import { registrationFromJson } from '../../../shared/replicated/stored/logged-registration.ts';
import { type Additions, additionsOf, TextNumbers, withAdditions } from '../../instance-encoding/instance-blocks.ts';
import type { Counts } from '../../instance-encoding/instance-lines.ts';
import { checkCounts, parsed, whole } from '../../instance-encoding/stored-values.ts';
import { PackedRegistration, pack } from './packed-registration.ts';
import { type Profile, parseProfile } from './profiles.ts';
import { isRoutine } from './routine.ts';
import { numbersPerRow, presumedUp, type RowState, type Rows, rowOf, simplyUp } from './rows.ts';

const rowsPerBlock = 128;

/** A block ends early at this length of its texts, because nothing can pause within a block. */
const maxTextsLength = 64 * 1024;

const bytesPerRow = 6 * Float64Array.BYTES_PER_ELEMENT;

/** The values that most rows lack. */
interface Rest extends Additions {
  readonly owningNode?: string | undefined;
  readonly consulKeys?: readonly string[] | undefined;
}

/** Each list has one item for each row. */
interface Block {
  readonly ids: string[];
  readonly statuses: Status[];
  /** An item of `profiles` and `ends` is the number of an earlier text, or -1 minus the length of a new text. */
  readonly profiles: number[];
  readonly ends: number[];
  /** The lengths of the middle parts. The texts of a row have the order profile, end and middle. */
  readonly middles: number[];
  readonly memoryBytes: number[];
  readonly rests: (Rest | 0)[];
  /** The `Counts` of the rows as little-endian doubles, in Base64. */
  counts: string;
}

function emptyBlock(): Block {
  return { ids: [], statuses: [], profiles: [], ends: [], middles: [], memoryBytes: [], rests: [], counts: '' };
}

export const beginsColumns = (line: string): boolean => line.startsWith('{"ids":');

/** Yields the two lines of each block, with their newlines. */
export function* linesOfColumns(instances: Iterable<InstanceHeader>): Generator<string, void, undefined> {
  const [profiles, ends] = [new TextNumbers(), new TextNumbers()];
  const counts = new DataView(new ArrayBuffer(rowsPerBlock * bytesPerRow));
  let [block, texts] = [emptyBlock(), ''];
  const refer = (numbers: TextNumbers, text: string): number => {
    const known = numbers.take(text);
    if (known === undefined) texts += text;
    return known ?? -1 - text.length;
  };
  const takeLines = (): string => {
    block.counts = Buffer.from(counts.buffer, 0, block.ids.length * bytesPerRow).toString('base64');
    const lines = `${JSON.stringify(block)}\n${texts}\n`;
    [block, texts] = [emptyBlock(), ''];
    return lines;
  };
  for (const instance of instances) {
    const { id, profile, middle, end, memoryBytes, owningNode, consulKeys } = pack(instance.registration);
    const additions = additionsOf(instance);
    writeCounts(counts, block.ids.length * bytesPerRow, instance);
    block.ids.push(id);
    block.statuses.push(instance.status);
    block.profiles.push(refer(profiles, profile.text));
    block.ends.push(refer(ends, end));
    block.middles.push(middle.length);
    texts += middle;
    block.memoryBytes.push(memoryBytes);
    block.rests.push(owningNode || consulKeys ? { ...additions, owningNode, consulKeys } : (additions ?? 0));
    if (block.ids.length === rowsPerBlock || texts.length >= maxTextsLength) yield takeLines();
  }
  if (block.ids.length > 0) yield takeLines();
}

function writeCounts(view: DataView, at: number, counts: Counts): void {
  view.setFloat64(at, counts.leaseId, true);
  view.setFloat64(at + 8, counts.registeredAtMs, true);
  view.setFloat64(at + 16, counts.lastHeartbeatMs, true);
  view.setFloat64(at + 24, counts.leaseRenewedAtMs, true);
  view.setFloat64(at + 32, counts.lastHeartbeatIndex, true);
  view.setFloat64(at + 40, counts.revision, true);
}

/** The counts of a block have the order of the numbers in a page of rows. */
function readCounts(text: string, rows: number): Float64Array {
  const bytes = Buffer.from(text, 'base64');
  if (bytes.length !== rows * bytesPerRow) throw damaged('the columns of a block differ in length');
  const counts = new Float64Array(rows * numbersPerRow);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < counts.length; at++) {
    const count = view.getFloat64(at * Float64Array.BYTES_PER_ELEMENT, true);
    if (!isCount(count)) checkCounts(count);
    counts[at] = count;
  }
  return counts;
}

/** `checkCounts` makes an array of its arguments, so a loop over all rows calls it only for its error. */
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

/** Returns the state of a row that stores nothing besides being up, or being presumed to be up. */
function plainStateOf(status: Status, rest: Rest | undefined): RowState | undefined {
  if (!rest) return status === 'up' ? simplyUp : undefined;
  return status === 'unknown' && rest.presumed === 'up' && Object.keys(rest).length === 1 ? presumedUp : undefined;
}

const damaged = (problem: string): Error => new Error(`The snapshot is damaged: ${problem}.`);

/** Decodes the blocks of one snapshot. It takes the lines without their newlines, and throws an `Error` for a damaged one. */
export class ColumnDecoder {
  readonly #profiles: Profile[] = [];
  readonly #ends: string[] = [];
  #block: Block | null = null;
  #texts = '';
  #position = 0;

  /** Whether the next line has the texts of the current block. */
  get isInBlock(): boolean {
    return this.#block !== null;
  }

  begin(line: string): void {
    const block = parsed<Block>(line);
    const { ids, statuses, profiles, ends, middles, memoryBytes, rests, counts } = block;
    const hasAllRows = (list: unknown): boolean => Array.isArray(list) && list.length === ids.length;
    if (typeof counts !== 'string' || ![ids, statuses, profiles, ends, middles, memoryBytes, rests].every(hasAllRows))
      throw damaged('the columns of a block differ in length');
    this.#block = block;
  }

  /** Ends the current block, and adds its rows to a table. It checks the columns, and parses no registration. */
  read(texts: string, rows: Rows): void {
    const block = this.#block ?? emptyBlock();
    const counts = readCounts(block.counts, block.ids.length);
    [this.#block, this.#texts, this.#position] = [null, texts, 0];
    for (let at = 0; at < block.ids.length; at++) {
      const status = block.statuses[at] as Status;
      const rest = block.rests[at] || undefined;
      const registration = this.#registrationAt(block, at, rest);
      const state = plainStateOf(status, rest);
      if (state && isRoutine(registration.profile, state))
        rows.addColumns(registration, state, counts, at * numbersPerRow);
      else {
        const numbers = rowOf(registration, simplyUp, counts, at * numbersPerRow);
        rows.add(withAdditions(registration, status, numbers, rest && additionsIn(rest)), registration);
      }
    }
    if (this.#position !== texts.length) throw damaged('the texts of a block do not have their stated length');
  }

  #registrationAt(block: Block, at: number, rest: Rest | undefined): PackedRegistration {
    const id = block.ids[at];
    const memoryBytes = block.memoryBytes[at] as number;
    const consulKeys = rest?.consulKeys;
    if (!isCount(memoryBytes)) checkCounts(memoryBytes);
    if (typeof id !== 'string' || (consulKeys !== undefined && !Array.isArray(consulKeys)))
      throw damaged('a row has no valid id');
    return new PackedRegistration({
      profile: this.#shared(this.#profiles, block.profiles[at], parseProfile),
      end: this.#shared(this.#ends, block.ends[at], String),
      middle: this.#cut(block.middles[at] as number),
      id,
      memoryBytes,
      owningNode: rest?.owningNode,
      consulKeys,
    });
  }

  #shared<T>(known: T[], item: unknown, read: (text: string) => T): T {
    if (typeof item !== 'number') throw damaged('a row names no text');
    const value = known[item < 0 ? known.push(read(this.#cut(-1 - item))) - 1 : item];
    if (value === undefined) throw damaged('a row refers to a text that is missing');
    return value;
  }

  /** The result is a substring, which costs no copy. It keeps the texts of its block in memory. */
  #cut(length: number): string {
    if (!isCount(length)) checkCounts(length);
    this.#position += length;
    return this.#texts.slice(this.#position - length, this.#position);
  }
}

function additionsIn({ owningNode: _node, consulKeys: _keys, ...additions }: Rest): Additions {
  return additions;
}

/** @throws Error unless the text of the row is a registration, from which all its other columns follow */
export function verify(stored: PackedRegistration): void {
  const withProfile = (text: string) => (text === stored.profile.text ? stored : undefined);
  const again = whole(() => pack(registrationFromJson(stored.start + stored.end), { withProfile }));
  const fields = ['profile', 'id', 'middle', 'end', 'memoryBytes', 'owningNode'] as const;
  const hasSameKeys = JSON.stringify(again.consulKeys) === JSON.stringify(stored.consulKeys);
  if (!hasSameKeys || fields.some((field) => again[field] !== stored[field]))
    throw damaged(`the columns of '${stored.name}/${stored.id}' do not fit its registration`);
}
