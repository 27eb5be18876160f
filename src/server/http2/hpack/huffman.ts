/**
 * The length in bits of each symbol's Huffman code (RFC 7541, appendix B). The code is canonical, so these lengths
 * define it. The last symbol is EOS.
 */
const codeLengths = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28, 28,
  28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10,
  13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6,
  5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23,
  22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22,
  23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26,
  20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27,
  27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27,
  27, 27, 27, 26, 30,
];
const eos = 256;

const codes = canonicalCodes();

/**
 * The decoder reads four bits at a time. `steps[state * 16 + bits]` is the next state, and in bits 8 to 16 the symbol that
 * ends there, plus 1. No code is shorter than five bits, so there is at most one.
 */
const steps = new Int32Array(256 * 16);
const invalid = -1;
/** Marks the states in which a string may end: after a padding of at most seven 1 bits (section 5.2). */
const mayEnd = new Uint8Array(256);
buildStates();

function canonicalCodes(): Uint32Array {
  const result = new Uint32Array(codeLengths.length);
  let next = 0;
  for (let length = 1; length <= 30; length++) {
    next *= 2;
    for (const [symbol, ofSymbol] of codeLengths.entries()) if (ofSymbol === length) result[symbol] = next++;
  }
  return result;
}

/** Fills `steps` and `mayEnd`. Each state of the decoder is an inner node of the Huffman tree. */
function buildStates(): void {
  const children: [number, number][] = [[0, 0]];
  for (const [symbol, length] of codeLengths.entries()) {
    let node = 0;
    for (let bit = length - 1; bit >= 0; bit--) {
      const side = ((codes[symbol] ?? 0) >>> bit) & 1;
      const pair = children[node] as [number, number];
      // A leaf is the bitwise complement of its symbol.
      if (bit === 0) pair[side] = ~symbol;
      else if (pair[side] === 0) pair[side] = children.push([0, 0]) - 1;
      node = pair[side] as number;
    }
  }
  for (const state of children.keys()) {
    for (let bits = 0; bits < 16; bits++) steps[state * 16 + bits] = step(children, state, bits);
  }
  for (let ones = 0, state = 0; ones < 8; ones++) {
    mayEnd[state] = 1;
    state = children[state]?.[1] ?? 0;
  }
}

function step(children: readonly [number, number][], state: number, bits: number): number {
  let node = state;
  let symbol = invalid;
  for (let bit = 3; bit >= 0; bit--) {
    node = children[node]?.[(bits >>> bit) & 1] ?? 0;
    if (node >= 0) continue;
    symbol = ~node;
    if (symbol === eos) return invalid;
    node = 0;
  }
  return node | ((symbol + 1) << 8);
}

let scratch = Buffer.allocUnsafe(1_024);

/** @returns `null` when the bytes from `start` to `end` are no valid code */
export function huffmanDecode(bytes: Buffer, start: number, end: number): string | null {
  // The shortest code has five bits, so a byte decodes to fewer than two characters.
  if ((end - start) * 2 > scratch.length) scratch = Buffer.allocUnsafe((end - start) * 2);
  const text = scratch;
  let length = 0;
  let state = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    const first = steps[state * 16 + (byte >>> 4)] as number;
    if (first < 0) return null;
    if (first > 255) text[length++] = (first >>> 8) - 1;
    const second = steps[(first & 255) * 16 + (byte & 15)] as number;
    if (second < 0) return null;
    if (second > 255) text[length++] = (second >>> 8) - 1;
    state = second & 255;
  }
  return mayEnd[state] ? text.toString('latin1', 0, length) : null;
}

/** Returns the size of `text` in bytes after Huffman coding. */
export function huffmanLength(text: string): number {
  let bits = 0;
  for (let at = 0; at < text.length; at++) bits += codeLengths[text.charCodeAt(at) & 255] as number;
  return (bits + 7) >>> 3;
}

/** Writes `huffmanLength(text)` bytes. */
export function huffmanWrite(text: string, bytes: Buffer, offset: number): void {
  let at = offset;
  let pending = 0;
  let pendingBits = 0;
  for (let position = 0; position < text.length; position++) {
    const symbol = text.charCodeAt(position) & 255;
    // `pending` can have 7 + 30 bits, which is too many for JavaScript's 32-bit operators.
    pendingBits += codeLengths[symbol] as number;
    pending = pending * 2 ** (codeLengths[symbol] as number) + (codes[symbol] as number);
    while (pendingBits >= 8) {
      pendingBits -= 8;
      const byte = Math.floor(pending / 2 ** pendingBits);
      bytes[at++] = byte;
      pending -= byte * 2 ** pendingBits;
    }
  }
  if (pendingBits > 0) bytes[at] = (pending << (8 - pendingBits)) | (255 >>> pendingBits);
}
