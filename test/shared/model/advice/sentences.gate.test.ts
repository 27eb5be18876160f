import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { adviceOf } from '../../../../src/shared/model/advice/findings.ts';
import { type FindingCode, finding, findingCodes } from '../../../../src/shared/model/advice/sentences.ts';

/** A list of one word can stand for every kind of fact, and selects the longest form of a message. */
const facts = [['A'], ['B'], ['C']] as unknown as [];
const findingWith = (code: FindingCode, members: readonly string[]) => finding(code as 'founding', members, ...facts);
const ofPairs: readonly FindingCode[] = [
  'members-apart',
  'replaces-learner',
  'options-differ',
  'serving-differs',
  'clusters-undecided',
];

// After a change of a message, run this test with --update.
test('the messages are those in sentences.txt', async () => {
  const lines = findingCodes.map(
    (code) => `${code}: ${findingWith(code, ofPairs.includes(code) ? ['a', 'b'] : ['a']).message}\n`,
  );
  await expect(lines.join('')).toMatchFileSnapshot('sentences.txt');
});

test('several findings of one kind give their advice once', () => {
  expect(adviceOf(['a', 'b'].flatMap((id) => finding('connection-refused', [id], 'wrong secret')))).toBe(
    'No connection to a: wrong secret. No connection to b: wrong secret. Start all members with the same cluster-secret, cluster-id and --peers.',
  );
});

test('a message has at most three sentences, and names only sections that exist', () => {
  for (const { message } of findingCodes.flatMap((code) => [findingWith(code, ['a']), findingWith(code, ['a', 'b'])])) {
    expect(message.split('. ').length, message).toBeLessThanOrEqual(3);
    for (const [, title, page = ''] of message.matchAll(/"([^"]+)" in (docs\/\S+\.md)/g)) {
      expect(readFileSync(new URL(`../../../../${page}`, import.meta.url), 'utf8')).toContain(`# ${title}\n`);
    }
  }
});

test('the advice for a lost volume names the remedy in Compose before the replacement', () => {
  expect(finding('needs-replacement', ['a']).message).toMatch(
    /put the directory back.*MANIFEST_REJOIN=true.*member replace a/,
  );
});
