import type { Output } from '../output.ts';
import { huffmanLength, huffmanWrite } from './huffman.ts';
import { DynamicTable, defaultTableBytes, type FieldLine, staticTable } from './tables.ts';

const staticNames = new Map<string, number>();
const staticFields = new Map<string, Map<string, number>>();
for (const [position, { name, value }] of staticTable.entries()) {
  if (!staticNames.has(name)) staticNames.set(name, position + 1);
  const values = staticFields.get(name) ?? new Map<string, number>();
  if (value !== '') staticFields.set(name, values.set(value, position + 1));
}

/** Encodes the field blocks of a connection (RFC 7541). */
export class HpackEncoder {
  /**
   * The fields that are added to the dynamic table, and later sent as indexes. They are compared by object identity.
   */
  readonly #repeated: ReadonlySet<FieldLine>;
  readonly #numbers = new Map<FieldLine, number>();
  readonly #table = new DynamicTable((field) => this.#numbers.delete(field));
  /** The number of fields that were ever added to the dynamic table. */
  #entered = 0;
  readonly #huffman: boolean;
  /** The smallest and the latest table size since the last block. The next block must announce both (section 4.2). */
  #resized: { smallest: number; last: number } | null = null;

  /** @param huffman enables Huffman coding, which makes blocks shorter but takes more CPU time */
  constructor(repeated: ReadonlySet<FieldLine>, huffman = false) {
    this.#repeated = repeated;
    this.#huffman = huffman;
  }

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE. */
  resize(peerBytes: number): void {
    const bytes = Math.min(peerBytes, defaultTableBytes);
    if (bytes === this.#table.maxBytes) return;
    this.#resized = { smallest: Math.min(bytes, this.#resized?.smallest ?? bytes), last: bytes };
    this.#table.resize(bytes);
  }

  encode(fields: readonly FieldLine[], out: Output): void {
    if (this.#resized) {
      const { smallest, last } = this.#resized;
      if (smallest < last) writeInteger(out, 0x20, 5, smallest);
      writeInteger(out, 0x20, 5, last);
      this.#resized = null;
    }
    for (const field of fields) this.#encode(field, out);
  }

  #encode(field: FieldLine, out: Output): void {
    const number = this.#numbers.get(field);
    if (number !== undefined) {
      writeInteger(out, 0x80, 7, staticTable.length + this.#entered - number);
      return;
    }
    const staticIndex = staticFields.get(field.name)?.get(field.value);
    if (staticIndex !== undefined) {
      writeInteger(out, 0x80, 7, staticIndex);
      return;
    }
    const isRepeated = this.#repeated.has(field);
    const nameIndex = staticNames.get(field.name) ?? 0;
    if (isRepeated) writeInteger(out, 0x40, 6, nameIndex);
    else writeInteger(out, 0x00, 4, nameIndex);
    if (nameIndex === 0) this.#string(field.name, out);
    this.#string(field.value, out);
    if (isRepeated && this.#table.add(field)) this.#numbers.set(field, this.#entered++);
  }

  #string(text: string, out: Output): void {
    const length = this.#huffman ? huffmanLength(text) : text.length;
    writeInteger(out, this.#huffman ? 0x80 : 0x00, 7, length);
    const at = out.append(length);
    const { bytes } = out;
    if (this.#huffman) huffmanWrite(text, bytes, at);
    // For short strings, this is faster than `Buffer.write`.
    else for (let position = 0; position < length; position++) bytes[at + position] = text.charCodeAt(position);
  }
}

/**
 * Writes an integer with a prefix of `prefixBits` bits (section 5.1).
 * @param pattern the high bits of the first byte
 */
function writeInteger(out: Output, pattern: number, prefixBits: number, value: number): void {
  const mask = (1 << prefixBits) - 1;
  if (value < mask) {
    out.appendByte(pattern | value);
    return;
  }
  out.appendByte(pattern | mask);
  let rest = value - mask;
  for (; rest >= 0x80; rest >>>= 7) out.appendByte((rest & 0x7f) | 0x80);
  out.appendByte(rest);
}
