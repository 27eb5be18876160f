/** These characters begin a new line or reverse the text in some terminals and viewers of logs. */

import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { renderData } from '../../../src/cli/terminal/output.ts';
import { createLogger, readableLine } from '../../../src/server/config/logger.ts';
import { run } from '../command-line.ts';

describe.each(['2028', '2029', '202e', '2066', '0085'])('U+%s', (code) => {
  const character = String.fromCharCode(Number.parseInt(code, 16));
  const text = `a${character}b`;

  test('does not pass through an error', async () => {
    for (const args of [['list', '--url', text], ['list', `--${text}`], [text]]) {
      const { err } = await run(args);
      expect(err).toContain('a\u{FFFD}b');
      expect(err).not.toContain(character);
    }
  });

  test.each(['json', 'yaml'] as const)('is escaped in the format %s', async (format) => {
    const output = (await renderData({ [text]: text }, format)) ?? '';
    expect(output).not.toContain(character);
    expect(parse(output)).toEqual({ [text]: text });
  });

  test('is escaped in the log, whose JSON keeps the text', () => {
    const lines: string[] = [];
    createLogger('info', {}, { write: (line) => lines.push(line) }).warn({ reason: text }, text);
    const [line = ''] = lines;
    expect(line + readableLine(line)).not.toContain(character);
    expect(JSON.parse(line)).toMatchObject({ reason: text, msg: text });
  });
});
