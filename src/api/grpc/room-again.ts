import type { Writable } from 'node:stream';
import { stuckMs, tooSlow } from '../stopping.ts';

/** Waits for a stream to take more, or to be over. @throws RegistryError when its client does not read */
export function roomAgain(stream: Writable): Promise<void> {
  // A stream that is over has no more events to wait for.
  if (stream.destroyed) return Promise.resolve();
  return new Promise((resolve, reject) => {
    const end = () => {
      clearTimeout(stuck);
      stream.off('drain', done).off('close', done).off('cancelled', done);
    };
    const done = () => {
      end();
      resolve();
    };
    const stuck = setTimeout(() => {
      end();
      reject(tooSlow());
    }, stuckMs);
    stream.on('drain', done).on('close', done).on('cancelled', done);
  });
}
