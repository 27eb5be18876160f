import { expect, it } from 'vitest';
import { createLogger, readableLine } from '../../../src/server/config/logger.ts';

function logged(write: (logger: ReturnType<typeof createLogger>) => void): string {
  const lines: string[] = [];
  write(createLogger('info', { node: 'node-1' }, { write: (line) => void lines.push(readableLine(line)) }));
  return lines.join('').replace(/^\d\d:\d\d:\d\d {2}/, '');
}

it('shows the level as a word, then the message and the fields, without secrets', () => {
  const fields = { rest: 'http://a:8500', reason: 'two words', token: 'hush' };
  expect(logged((logger) => logger.warn(fields, 'serving'))).toBe(
    'WARN   serving  rest=http://a:8500 reason="two words" token=(secret)\n',
  );
});

it('shows an error with its stack', () => {
  expect(logged((logger) => logger.error({ err: new Error('full') }, 'failed'))).toMatch(
    /^ERROR {2}failed {2}err.type=Error err.message=full\n +at /,
  );
});

it('escapes the control characters of clients', () => {
  expect(logged((logger) => logger.info({ path: '\u001b[2J' }, 'a\nb')).trimEnd()).not.toMatch(/\p{Cc}/u);
});
