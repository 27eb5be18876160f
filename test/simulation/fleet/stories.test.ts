import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { hasPromtool } from './alerts.ts';
import { live } from './live.ts';

const directory = fileURLToPath(new URL('stories/', import.meta.url));
const separator = '\n----\n';

test.skipIf(!hasPromtool()).each(readdirSync(directory))(
  'the reports tell the story %s as it is stored (needs prometheus)',
  async (name) => {
    const [day = ''] = readFileSync(directory + name, 'utf8').split(separator);
    const { breaches, text } = await live(day);
    expect(breaches, text).toEqual([]);
    await expect(day + separator + text).toMatchFileSnapshot(directory + name);
  },
  60_000,
);
