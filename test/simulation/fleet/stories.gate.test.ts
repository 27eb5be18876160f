import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { hasPromtool } from './alerts.ts';
import { live } from './live.ts';
import type { Story } from './story.ts';

const directory = fileURLToPath(new URL('stories/', import.meta.url));
const separator = '\n----\n';

const hasAlerts = hasPromtool();

describe.each(readdirSync(directory))('the story %s', (name) => {
  const [day = ''] = readFileSync(directory + name, 'utf8').split(separator);
  let story: Story;

  beforeAll(async () => {
    story = await live(day);
  }, timeLimit(60_000));

  test('keeps the promises', () => {
    expect(story.breaches, story.text).toEqual([]);
  });

  test.skipIf(!hasAlerts)('has the stored reports and alerts (needs prometheus)', async () => {
    await expect(day + separator + story.text).toMatchFileSnapshot(directory + name);
  });
});
