import { ConnectionError, errorCode } from '../errors.ts';
import { huffmanDecode } from './huffman.ts';
import { DynamicTable, defaultTableBytes, type FieldLine, sizeOf, staticTable } from './tables.ts';

/** A block that decodes to more than this is an attack: it repeats short references to long fields (an HPACK bomb). */
const harmfulBytes = 1024 * 1024;

const empty = Buffer.alloc(0);

/** Decodes the field blocks of a connection (RFC 7541). */
export class HpackDecoder {
  readonly #table = new DynamicTable();
  /** The value of SETTINGS_HEADER_TABLE_SIZE that the peer must respect. */
  readonly #maxTableBytes: number;
  #block: Buffer = empty;
  #at = 0;

  constructor(maxTableBytes = defaultTableBytes) {
    this.#maxTableBytes = maxTableBytes;
  }

  /**
   * @param maxBytes the size limit for all fields together, counted as for SETTINGS_MAX_HEADER_LIST_SIZE
   * @returns `null` if the fields exceed the limit. The dynamic table is updated even then.
   * @throws ConnectionError
   */
  decode(block: Buffer, maxBytes = Number.POSITIVE_INFINITY): FieldLine[] | null {
    this.#block = block;
    this.#at = 0;
    const fields: FieldLine[] = [];
    let bytes = 0;
    let mayResize = true;
    while (this.#at < block.length) {
      const first = block[this.#at] as number;
      if ((first & 0xe0) === 0x20) {
        if (!mayResize) throw broken('a table size update follows a field');
        this.#resize(this.#integer(5));
        continue;
      }
      mayResize = false;
      const field = first & 0x80 ? this.#indexed(this.#integer(7)) : this.#literal(first);
      bytes += sizeOf(field);
      if (bytes <= maxBytes) fields.push(field);
      else if (bytes > harmfulBytes)
        throw new ConnectionError(errorCode.enhanceYourCalm, 'a header section is much too long');
    }
    // The block is released here. Otherwise each idle connection could keep 256 KiB that no limit counts.
    this.#block = empty;
    return bytes <= maxBytes ? fields : null;
  }

  #resize(bytes: number): void {
    if (bytes > this.#maxTableBytes) throw broken('the table is larger than allowed');
    this.#table.resize(bytes);
  }

  #indexed(index: number): FieldLine {
    const field = index > staticTable.length ? this.#table.at(index - staticTable.length - 1) : staticTable[index - 1];
    if (!field) throw broken('there is no field with this index');
    return field;
  }

  /** Reads a literal field: with incremental indexing, without indexing, or never indexed (section 6.2). */
  #literal(first: number): FieldLine {
    const isIndexed = (first & 0x40) !== 0;
    const index = this.#integer(isIndexed ? 6 : 4);
    const name = index === 0 ? this.#string() : this.#indexed(index).name;
    const field = { name, value: this.#string() };
    if (isIndexed) this.#table.add(field);
    return field;
  }

  /** Reads an integer that begins in the low `prefixBits` bits of the current byte (section 5.1). */
  #integer(prefixBits: number): number {
    const mask = (1 << prefixBits) - 1;
    let value = (this.#block[this.#at++] ?? 0) & mask;
    if (value < mask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#block[this.#at++];
      if (byte === undefined) throw broken('the block ends within a number');
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw broken('a number is too large');
  }

  /** Reads a string literal, which may be Huffman-coded (section 5.2). */
  #string(): string {
    const isHuffman = ((this.#block[this.#at] ?? 0) & 0x80) !== 0;
    const length = this.#integer(7);
    const start = this.#at;
    this.#at += length;
    if (this.#at > this.#block.length) throw broken('the block ends within a string');
    if (!isHuffman) return this.#block.toString('latin1', start, this.#at);
    const text = huffmanDecode(this.#block, start, this.#at);
    if (text === null) throw broken('a string is not valid Huffman code');
    return text;
  }
}

/** A decoding error ends the connection, because later blocks depend on the dynamic table (RFC 9113, section 4.3). */
function broken(reason: string): ConnectionError {
  return new ConnectionError(errorCode.compressionError, `HPACK: ${reason}`);
}
