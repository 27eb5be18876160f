import { afterEach, expect, test, vi } from 'vitest';
import {
  joinPhrases,
  listPhrases,
  phrase,
  timeOf,
  toSentence,
  typed,
  writeLocally,
} from '../../../src/shared/base/text/phrases.ts';

afterEach(() => vi.unstubAllEnvs());

const atMs = Date.parse('2026-01-01T04:00:00.700Z');

test('keeps the typed parts of nested phrases, and skips absent values', () => {
  const clause = phrase`${0} of ${2} failed at ${timeOf(atMs)}${false}${undefined}`;
  expect(toSentence(phrase`now ${clause}, so run ${typed('command', 'chora-manifest why db')}`)).toEqual({
    text: 'Now 0 of 2 failed at 2026-01-01T04:00:00Z, so run "chora-manifest why db".',
    parts: [
      { kind: 'words', text: 'Now 0 of 2 failed at ' },
      { kind: 'time', text: '2026-01-01T04:00:00Z' },
      { kind: 'words', text: ', so run ' },
      { kind: 'command', text: 'chora-manifest why db' },
      { kind: 'words', text: '.' },
    ],
  });
});

test('gives plain words no parts', () => {
  expect(joinPhrases(['One.', '', phrase``, null, phrase`Two.`])).toStrictEqual({ text: 'One. Two.' });
});

test('keeps the spelling of a name at the start of a sentence', () => {
  const names = listPhrases([typed('service', 'db'), typed('service', 'web')]);
  expect(toSentence(phrase`${names} failed`).text).toBe('db and web failed.');
});

test("writes only the registry's own times in the local zone, and none in a client's text", () => {
  vi.stubEnv('TZ', 'Asia/Tokyo');
  const fact = phrase`At ${timeOf(atMs)}, it failed with ${'expired at 2026-01-01T04:00:00Z'}.`;
  expect(writeLocally(fact, atMs)).toBe('At 13:00:00, it failed with expired at 2026-01-01T04:00:00Z.');
  expect(writeLocally({ text: fact.text }, atMs)).toBe(fact.text);
});
