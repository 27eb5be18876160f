import { expect, test } from 'vitest';
import { listablePrefix, namesInFolder } from '../../src/ui/consul/key-names.ts';
import { toBytes, toEditable } from '../../src/ui/consul/values.ts';

test.each([
  ['empty', Buffer.from(''), false],
  ['LF', Buffer.from('\na\t😀\n'), false],
  ['CRLF', Buffer.from('a\r\nb\r\n'), false],
  ['two byte order marks', Buffer.from('\uFEFF\uFEFFa'), false],
  ['mixed line endings', Buffer.from('a\r\nb\n'), true],
  ['a single CR', Buffer.from('a\rb'), true],
  ['NUL', Buffer.from('a\0b'), true],
  ['a bidirectional override', Buffer.from('a\u202Eb'), true],
  ['Latin-1', Buffer.from('grün', 'latin1'), true],
  ['the largest binary value', Buffer.alloc(512 * 1024, 0xff), true],
])('a value keeps its bytes in the editor: %s', (_, bytes, isBase64) => {
  const editable = toEditable(bytes);
  expect(editable.format === 'base64').toBe(isBase64);
  // A text field would replace a CR.
  expect(editable.text).not.toContain('\r');
  expect(bytes.equals(toBytes(editable))).toBe(true);
});

test.each([
  ['', ''],
  ['a/.b/.../', 'a/.b/.../'],
  ['/a/', ''],
  ['a//b/', 'a/'],
  ['a/b/../', 'a/b/'],
  ['a/.', 'a/'],
])('a URL can hold the name %j up to %j', (name, prefix) => {
  expect(listablePrefix(name)).toBe(prefix);
});

test('a folder lists its own key, its keys, and each of its folders once', () => {
  expect(namesInFolder(['a/', 'a//', 'a//b', 'a//c/1', 'a//c/2', 'a/d'], 'a//')).toEqual(['a//', 'a//b', 'a//c/']);
});
