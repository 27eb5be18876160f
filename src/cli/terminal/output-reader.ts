import { spawn } from 'node:child_process';
import { fstatSync } from 'node:fs';

/**
 * Calls `onGone` when the program that reads standard output has ended, such as `head`. Node.js notices this only with the
 * next write. GNU `tail -f` notices it within a second, and ends by SIGPIPE. Without it, `onGone` is not called.
 */
export function watchOutputReader(onGone: () => void): void {
  if (!fstatSync(process.stdout.fd).isFIFO()) return;
  const tail = spawn('tail', ['-f', `--pid=${process.pid}`, '/dev/null'], { stdio: ['ignore', 'inherit', 'ignore'] });
  // There is no such program.
  tail.on('error', () => {});
  tail.on('exit', (_code, signal) => {
    if (signal === 'SIGPIPE') onGone();
  });
  // Otherwise the reader would wait for `tail`.
  process.on('exit', () => tail.kill());
}
