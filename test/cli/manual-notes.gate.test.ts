import { EventEmitter } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { withManualNotes } from '../../src/cli/terminal/manual-notes.ts';
import { createLogger } from '../../src/server/config/logger.ts';

const message = 'see "Restore a backup" in docs/recovery.md\n';
const file = fileURLToPath(new URL('../../docs/recovery.md', import.meta.url));
const place = `${file}, or /manual/recovery.html#restore-a-backup at any member`;

function start(isTerminal: boolean) {
  const written = { out: '', err: '' };
  const io = withManualNotes({
    write: (text) => {
      written.out += text;
    },
    writeError: (text) => {
      written.err += text;
    },
    readInput: () => new Uint8Array(),
    colour: false,
    isTerminal,
    watchReader: () => {},
    signals: new EventEmitter(),
  });
  return { io, written };
}

test('an error that names a page states once where the page is installed', () => {
  const { io, written } = start(false);
  for (const text of [message, message, 'no file docs/mine.md\n']) io.writeError(text);
  expect(written.err).toBe(`${message}manual: ${place}\n${message}no file docs/mine.md\n`);
});

test.each([
  [true, `manual: ${place}\n`],
  [false, ''],
])('a result stays unchanged, and gets the note only on a terminal (%s)', (isTerminal, err) => {
  const { io, written } = start(isTerminal);
  io.write(message);
  expect(written).toEqual({ out: message, err });
});

test('a log line that names a page has the field "manual"', () => {
  const lines: unknown[] = [];
  const logger = createLogger('info', {}, { write: (line) => lines.push(JSON.parse(line).manual) });
  logger.warn(message);
  logger.warn('ready');
  expect(lines).toEqual([place, undefined]);
});
