/** The part of the Distinguished Encoding Rules (ITU-T X.690) that an X.509 certificate needs. It has no decoder. */

type Bytes = Uint8Array | readonly number[];

/** Encodes a value as tag, length and content (X.690, section 8.1). */
function encode(tag: number, ...content: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(content);
  return Buffer.concat([Buffer.from([tag, ...lengthOf(body.length)]), body]);
}

/** The shortest form of the length (X.690, section 10.1). */
function lengthOf(length: number): readonly number[] {
  if (length < 0x80) return [length];
  const bytes: number[] = [];
  for (let rest = length; rest > 0; rest = Math.floor(rest / 0x100)) bytes.unshift(rest % 0x100);
  return [0x80 | bytes.length, ...bytes];
}

export const boolean = (value: boolean) => encode(0x01, Buffer.from([value ? 0xff : 0x00]));

/** @param bytes big-endian two's complement, without redundant leading bytes */
export const integer = (bytes: Bytes) => encode(0x02, Buffer.from(bytes));

/** @param unusedBits how many of the last byte's low bits do not belong to the string */
export const bitString = (bytes: Bytes, unusedBits: number) =>
  encode(0x03, Buffer.from([unusedBits]), Buffer.from(bytes));

export const octetString = (bytes: Uint8Array) => encode(0x04, bytes);
export const utf8String = (text: string) => encode(0x0c, Buffer.from(text));
/** @param text `YYMMDDHHMMSSZ`, for the years from 1950 to 2049 */
export const utcTime = (text: string) => encode(0x17, Buffer.from(text));
/** @param text `YYYYMMDDHHMMSSZ` */
export const generalizedTime = (text: string) => encode(0x18, Buffer.from(text));
export const sequence = (...items: readonly Uint8Array[]) => encode(0x30, ...items);
export const set = (item: Uint8Array) => encode(0x31, item);

/** Encodes a primitive value with the context-specific tag `[number] IMPLICIT`. */
export const contextPrimitive = (number: number, bytes: Uint8Array) => encode(0x80 | number, bytes);

/** Wraps an encoded item in the context-specific tag `[number] EXPLICIT`. */
export const contextConstructed = (number: number, item: Uint8Array) => encode(0xa0 | number, item);

/** @param dotted an object identifier in dotted form, such as `2.5.4.3` */
export function objectIdentifier(dotted: string): Buffer {
  const [first = 0, second = 0, ...arcs] = dotted.split('.').map(Number);
  return encode(0x06, Buffer.from([40 * first + second, ...arcs.flatMap(base128)]));
}

/** Seven bits in each byte, the high bit set in all but the last (X.690, section 8.19.2). */
function base128(arc: number): readonly number[] {
  const bytes = [arc & 0x7f];
  for (let rest = arc >> 7; rest > 0; rest >>= 7) bytes.unshift(0x80 | (rest & 0x7f));
  return bytes;
}
