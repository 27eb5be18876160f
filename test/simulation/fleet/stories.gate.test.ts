import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { isLongRun } from '../../long-run.ts';
import { hasPromtool } from './alerts.ts';
import { live } from './live.ts';
import type { Story } from './story.ts';

const directory = fileURLToPath(new URL('stories/', import.meta.url));
const reportsDirectory = fileURLToPath(new URL('stored-reports/', import.meta.url));
const withStoredReports = readdirSync(reportsDirectory);

const hasAlerts = hasPromtool();

/** These days are among the longest, and no known bug needs them. Only the long checks run them. */
const longStories: readonly string[] = [
  'added-container-keeps-crashing.txt',
  'broken-release-moves.txt',
  'call-once-a-minute.txt',
  'history-lacks-the-cut.txt',
  'history-lacks-the-cut-after-reboot.txt',
  'mass-silence-grace.txt',
  'move-during-cut.txt',
  'node-problem-before-the-history.txt',
  'reboot-after-bad-release.txt',
  'reboot-before-the-history.txt',
  'reboot-while-registry-is-down.txt',
  'registry-restarts-in-bad-release.txt',
  'release-after-failing-instance.txt',
  'replacement-starts-first.txt',
  'restart-beside-bad-url.txt',
  'restart-long-cut.txt',
  'restart-long-failure.txt',
  'short-cut-beside-new-start.txt',
  'silent-before-ready.txt',
  'slow-crash-loop.txt',
  'two-repairs.txt',
];

const names = readdirSync(directory).filter((name) => isLongRun || !longStories.includes(name));

/** Returns each different report and alert of a story once, without its times, so that only the sentences are compared. */
function reportsIn({ text }: Story): string {
  const lines = text.match(/(?<=^\S* +)(status|why|alerts): .*\n/gm) ?? [];
  return [...new Set(lines.map((line) => line.replaceAll(/\b(\d+[ms] ?)*\d+[ms]\b/g, 'TIME')))].join('');
}

describe.each(names)('the story %s', (name) => {
  let story: Story;

  beforeAll(async () => {
    story = await live(readFileSync(directory + name, 'utf8'));
  }, timeLimit(300_000));

  test('keeps the promises', () => {
    expect(story.breaches, story.text).toEqual([]);
  });

  if (!withStoredReports.includes(name)) return;

  test.skipIf(!hasAlerts)('has the stored reports and alerts (needs prometheus)', async () => {
    await expect(reportsIn(story)).toMatchFileSnapshot(reportsDirectory + name);
  });
});
