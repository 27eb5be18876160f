import { describe, expect, test } from 'vitest';
import { ConnectionError, errorCode } from '../../../src/server/http2/errors.ts';
import { HpackDecoder } from '../../../src/server/http2/hpack/decoder.ts';
import { HpackEncoder } from '../../../src/server/http2/hpack/encoder.ts';
import { huffmanDecode, huffmanLength, huffmanWrite } from '../../../src/server/http2/hpack/huffman.ts';
import type { FieldLine } from '../../../src/server/http2/hpack/tables.ts';
import { Output } from '../../../src/server/http2/output.ts';
import { isKept } from '../../garbage.ts';

const bytesOf = (hex: string) => Buffer.from(hex.replaceAll(/\s/g, ''), 'hex');

function fieldsOf(text: string): FieldLine[] {
  return text
    .trim()
    .split('\n')
    .map((line) => {
      const [, name = '', value = ''] = /^\s*(:?[^:]+): (.*)$/.exec(line) ?? [];
      return { name, value };
    });
}

function encoded(encoder: HpackEncoder, fields: readonly FieldLine[]): Buffer {
  const out = new Output();
  encoder.encode(fields, out);
  return out.take();
}

const requests = [
  `:method: GET
   :scheme: http
   :path: /
   :authority: www.example.com`,
  `:method: GET
   :scheme: http
   :path: /
   :authority: www.example.com
   cache-control: no-cache`,
  `:method: GET
   :scheme: https
   :path: /index.html
   :authority: www.example.com
   custom-key: custom-value`,
];
const responses = [
  `:status: 302
   cache-control: private
   date: Mon, 21 Oct 2013 20:13:21 GMT
   location: https://www.example.com`,
  `:status: 307
   cache-control: private
   date: Mon, 21 Oct 2013 20:13:21 GMT
   location: https://www.example.com`,
  `:status: 200
   cache-control: private
   date: Mon, 21 Oct 2013 20:13:22 GMT
   location: https://www.example.com
   content-encoding: gzip
   set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1`,
];

/** RFC 7541, appendix C.3 to C.6. */
const examples: readonly {
  readonly title: string;
  readonly tableBytes: number;
  readonly isHuffman: boolean;
  readonly texts: readonly string[];
  readonly blocks: readonly string[];
}[] = [
  {
    title: 'requests',
    tableBytes: 4_096,
    isHuffman: false,
    texts: requests,
    blocks: [
      '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
      '8286 84be 5808 6e6f 2d63 6163 6865',
      '8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65',
    ],
  },
  {
    title: 'requests in Huffman code',
    tableBytes: 4_096,
    isHuffman: true,
    texts: requests,
    blocks: [
      '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff',
      '8286 84be 5886 a8eb 1064 9cbf',
      '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf',
    ],
  },
  {
    title: 'responses that do not fit into the table',
    tableBytes: 256,
    isHuffman: false,
    texts: responses,
    blocks: [
      `4803 3330 3258 0770 7269 7661 7465 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3120 474d
       546e 1768 7474 7073 3a2f 2f77 7777 2e65 7861 6d70 6c65 2e63 6f6d`,
      '4803 3330 37c1 c0bf',
      `88c1 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3220 474d 54c0 5a04 677a 6970 7738 666f
       6f3d 4153 444a 4b48 514b 425a 584f 5157 454f 5049 5541 5851 5745 4f49 553b 206d 6178 2d61 6765 3d33 3630 303b
       2076 6572 7369 6f6e 3d31`,
    ],
  },
  {
    title: 'responses in Huffman code that do not fit into the table',
    tableBytes: 256,
    isHuffman: true,
    texts: responses,
    blocks: [
      `4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6 2d1b ff6e 919d 29ad 1718 63c7
       8f0b 97c8 e9ae 82ae 43d3`,
      '4883 640e ffc1 c0bf',
      `88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab 77ad 94e7 821d d7f2 e6c7 b335
       dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f 9587 3160 65c0 03ed 4ee5 b106 3d50 07`,
    ],
  },
];

describe.each(examples)('RFC 7541: $title', ({ tableBytes, isHuffman, texts, blocks }) => {
  /** Size updates are not a part of the examples. */
  const resize = Buffer.from(tableBytes === 4_096 ? [] : [0x3f, 0xe1, 0x01]);

  test('are decoded', () => {
    const decoder = new HpackDecoder();
    expect(decoder.decode(resize)).toEqual([]);
    expect(blocks.map((block) => decoder.decode(bytesOf(block)))).toEqual(texts.map(fieldsOf));
  });

  test('are encoded', () => {
    const fields = new Map(texts.flatMap(fieldsOf).map((field) => [JSON.stringify(field), field]));
    const encoder = new HpackEncoder(new Set(fields.values()), isHuffman);
    encoder.resize(tableBytes);
    expect(encoded(encoder, [])).toEqual(resize);
    for (const [position, text] of texts.entries()) {
      const same = fieldsOf(text).map((field) => fields.get(JSON.stringify(field)) ?? field);
      expect(encoded(encoder, same)).toEqual(bytesOf(blocks[position] ?? ''));
    }
  });
});

test.each([
  ['with indexing', '400a 6375 7374 6f6d 2d6b 6579 0d63 7573 746f 6d2d 6865 6164 6572', 'custom-key: custom-header'],
  ['without indexing', '040c 2f73 616d 706c 652f 7061 7468', ':path: /sample/path'],
  ['never indexed', '1008 7061 7373 776f 7264 0673 6563 7265 74', 'password: secret'],
  ['indexed', '82', ':method: GET'],
])('RFC 7541: a field %s is decoded', (_how, block, text) => {
  expect(new HpackDecoder().decode(bytesOf(block))).toEqual(fieldsOf(text));
});

test('each byte has its Huffman code', () => {
  const text = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString('latin1');
  for (const part of [text, ...text]) {
    const bytes = Buffer.alloc(huffmanLength(part));
    huffmanWrite(part, bytes, 0);
    expect(huffmanDecode(bytes, 0, bytes.length)).toBe(part);
  }
});

test('a table that was made smaller and larger again is emptied on both sides', () => {
  const field = { name: 'a', value: 'b' };
  const encoder = new HpackEncoder(new Set([field]));
  const decoder = new HpackDecoder();
  for (const sizes of [[], [0, 4_096], [], [10], [], [100, 50, 200]]) {
    for (const size of sizes) encoder.resize(size);
    for (let repeat = 0; repeat < 2; repeat++) expect(decoder.decode(encoded(encoder, [field]))).toEqual([field]);
  }
});

test('fields beyond the limit are not returned, and the table still knows them', () => {
  const decoder = new HpackDecoder();
  const long = encoded(new HpackEncoder(new Set()), [{ name: 'a', value: 'x'.repeat(1_000) }]);
  // With incremental indexing.
  long[0] = 0x40;
  expect(decoder.decode(Buffer.concat([long, Buffer.alloc(20, 0xbe)]), 10_000)).toBeNull();
  expect(decoder.decode(Buffer.from([0xbe]))).toEqual([{ name: 'a', value: 'x'.repeat(1_000) }]);
  // 2 KB that mean 2 MB.
  expect(() => decoder.decode(Buffer.alloc(2_000, 0xbe), 10_000)).toThrow('much too long');
});

test.each([
  ['index 0', '80'],
  ['an index that is not in the table', 'be'],
  ['a name that is not in the table', '7e 01 61'],
  ['a number that does not end', 'ff ff ff ff ff ff ff ff'],
  ['a number that is cut off', 'ff'],
  ['a string that is cut off', '00 05 61 62'],
  ['a value that is missing', '00 01 61'],
  ['a table larger than allowed', '3f e2 1f'],
  ['a size update after a field', '82 20'],
  ['Huffman code with EOS', '00 84 ff ff ff ff 00'],
  ['Huffman code with a byte of padding', '00 82 1f ff 00'],
  ['Huffman code with padding that is not ones', '00 81 18 00'],
])('refuses %s', (_title, hex) => {
  const refused = () => new HpackDecoder().decode(bytesOf(hex));
  expect(refused).toThrow(ConnectionError);
  expect(refused).toThrow(expect.objectContaining({ code: errorCode.compressionError }));
});

test('a decoder does not keep the last block', async () => {
  const decoder = new HpackDecoder();
  const block = new WeakRef(bytesOf('82'));
  decoder.decode(block.deref() as Buffer);
  await expect.poll(() => isKept(block)).toBe(false);
  expect(decoder.decode(bytesOf('82'))).toHaveLength(1);
});
