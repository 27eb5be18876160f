import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, expect, it } from 'vitest';

const project = join(import.meta.dirname, '../../..');

let child: ChildProcess | undefined;
afterEach(() => child?.kill('SIGKILL'));

/** A process with a `logger` that runs `code`. */
function start(code: string, stdout: number | 'pipe'): ChildProcess {
  const module = JSON.stringify(join(project, 'src/server/config/logger.ts'));
  const script = `const { createLogger } = await import(${module}); const logger = createLogger('info'); ${code}`;
  const options = ['--input-type=module', '--eval', script];
  child = spawn(process.execPath, options, { cwd: project, stdio: ['ignore', stdout, 'pipe'] });
  return child;
}

it.runIf(process.platform === 'linux')('a process runs and ends while the disk of its log is full', async () => {
  const full = openSync('/dev/full', 'w');
  const process = start(
    `logger.info('starting'); setTimeout(() => { logger.info('stopping'); process.exit(3); }, 50);`,
    full,
  );
  closeSync(full);
  const [exitCode] = await once(process, 'exit');
  expect(exitCode).toBe(3);
});

it('a reader that stops for a while does not block the process, and gets all lines in order', async () => {
  const lines = 5_000;
  const process = start(
    `for (let i = 0; i < ${lines}; i++) logger.info({ i, filler: 'x'.repeat(50) }); setTimeout(() => console.error('runs'), 50);`,
    'pipe',
  );
  const { stdout, stderr } = process;
  if (!stdout || !stderr) throw new Error('no pipes');
  await once(stderr, 'data');
  const numbers = (await text(stdout))
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line).i);
  expect(numbers).toEqual(Array.from({ length: lines }, (_, i) => i));
});

it.each([
  ['the journal', 1, ['<6>', '<4>', '<3>']],
  ['another stream than the journal', 2, ['', '', '']],
])('a log on %s has the prefixes that its reader expects', async (_stream, journal, prefixes) => {
  const { stdout } = start(
    `const { dev, ino } = (await import('node:fs')).fstatSync(${journal}); process.env.JOURNAL_STREAM = dev + ':' + ino;
    const log = createLogger('info'); log.info('a'); log.warn('b'); log.error('c');`,
    'pipe',
  );
  if (!stdout) throw new Error('no pipe');
  expect((await text(stdout)).match(/^.*(?={"level")/gm)).toEqual(prefixes);
});
