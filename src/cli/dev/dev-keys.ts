import { spawnSync } from 'node:child_process';
import type { ReadStream } from 'node:tty';

const controlC = '\u0003';

/**
 * Calls the action of each key that is pressed. Ctrl+C is one of them, because the terminal no longer turns it into a signal.
 * @returns a function that gives the terminal back
 */
export function listenForKeys(
  input: Pick<ReadStream, 'setRawMode' | 'on' | 'off' | 'resume' | 'pause'>,
  actions: Readonly<Record<'k' | 'q', () => void>>,
): () => void {
  const press = (keys: Buffer | string) => {
    for (const key of String(keys).toLowerCase()) {
      if (key === 'k') actions.k();
      if (key === 'q' || key === controlC) actions.q();
    }
  };
  input.setRawMode(true);
  input.on('data', press);
  input.resume();
  return () => {
    input.off('data', press);
    input.pause();
    input.setRawMode(false);
  };
}

/** Whether this process may use the terminal. A background process is suspended when it does. */
export function hasTerminal(): boolean {
  if (!process.stdin.isTTY || !process.stdout.isTTY) return false;
  if (process.platform === 'win32') return true;
  // "+" marks the foreground process group.
  return (
    spawnSync('ps', ['-o', 'stat=', '-p', String(process.pid)], { encoding: 'utf8' }).stdout?.includes('+') ?? false
  );
}
