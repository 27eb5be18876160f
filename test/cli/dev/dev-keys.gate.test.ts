import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { listenForKeys } from '../../../src/cli/dev/dev-keys.ts';

it('calls the action of a key, treats Ctrl+C as q, and gives the terminal back', async () => {
  const modes: boolean[] = [];
  const input = Object.assign(new PassThrough(), {
    setRawMode(isRaw: boolean) {
      modes.push(isRaw);
      return input;
    },
  }) as unknown as Parameters<typeof listenForKeys>[0] & PassThrough;
  const pressed: string[] = [];
  const release = listenForKeys(input, { k: () => pressed.push('k'), q: () => pressed.push('q') });
  for (const key of ['k', 'x', 'K', 'q', '\u0003']) input.write(key);
  await expect.poll(() => pressed).toEqual(['k', 'k', 'q', 'q']);
  release();
  input.write('k');
  expect(pressed).toHaveLength(4);
  expect(modes).toEqual([true, false]);
});
