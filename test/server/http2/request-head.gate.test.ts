import { expect, test } from 'vitest';
import { areValidTrailers, requestHead } from '../../../src/server/http2/request-head.ts';

test('each character is valid in names and values where RFC 9113 allows it', () => {
  const characters = Array.from({ length: 256 }, (_, code) => String.fromCharCode(code));
  const texts = ['', ...characters.flatMap((each) => [each, `${each}a`, `a${each}a`, `a${each}`])];
  expect(texts.filter((name) => areValidTrailers([{ name, value: 'a' }]))).toEqual(
    texts.filter((name) => /^[!-9;-@[-~]+$/.test(name)),
  );
  expect(texts.filter((value) => !areValidTrailers([{ name: 'a', value }]))).toEqual(
    texts.filter((value) => /[\0\n\r]|^[ \t]|[ \t]$/.test(value)),
  );
});

test.each([
  ['Bearer ', 'Bearer'],
  ['  a b  ', 'a b'],
  [' ', ''],
])('the metadata %j of a gRPC client is read as %j', (sent, value) => {
  const fields = Object.entries({ ':method': 'POST', ':scheme': 'http', ':path': '/', authorization: sent });
  const head = requestHead(fields.map(([name, text]) => ({ name, value: text })));
  expect(head?.fields).toEqual([{ name: 'authorization', value }]);
});
