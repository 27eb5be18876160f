import { write } from 'node:fs';
import { Writable } from 'node:stream';

const standardError = 2;

/** A full pipe is tried again after this time. */
const retryMs = 50;

/**
 * Returns a stream that writes to standard error in another thread. `process.stderr` stops the whole process at a
 * terminal that Ctrl+S has paused, and at a full pipe that a child process shares.
 */
export function backgroundMessages(): Writable {
  return new Writable({ write: (bytes: Buffer, _encoding, done) => writeAll(bytes, done) }).on('error', () => {});
}

function writeAll(bytes: Buffer, done: (error?: Error | null) => void): void {
  write(standardError, bytes, (error, written) => {
    if (error?.code === 'EAGAIN') setTimeout(writeAll, retryMs, bytes, done);
    else if (error || written === bytes.length) done(error);
    else writeAll(bytes.subarray(written), done);
  });
}

/** Ends this process with an exit code, although one of its threads waits in a write. */
export function exitDespiteBlockedWrite(exitCode: number): never {
  // A normal exit waits for all threads, and a signal would lose the exit code. Replacing the program ends the threads.
  process.once('exit', () => process.execve?.(process.execPath, ['node', '--eval', `process.exit(${exitCode})`], {}));
  process.exit(exitCode);
}
