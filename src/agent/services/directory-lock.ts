import { once } from 'node:events';
import { open, realpath, rm, stat } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';

const lockName = 'agent.lock';

/** Returns whether the directory has the lock of an agent that still runs, or that was killed. */
export function hasLock(directory: string): Promise<boolean> {
  return stat(join(directory, lockName)).then(Boolean, () => false);
}

/**
 * Locks a directory for this process, and returns a function that unlocks it. Node.js has no file locks, so the lock is
 * a listening socket in the directory. Unlike a file with a process id, it ends with its process however that ends.
 */
export async function lockDirectory(directory: string): Promise<() => Promise<void>> {
  // The path of a socket can have only about 100 bytes. Linux has a short path for each open directory.
  const handle = process.platform === 'linux' ? await open(directory, 'r') : undefined;
  const path =
    process.platform === 'win32'
      ? join('\\\\?\\pipe', await realpath(directory), lockName)
      : join(handle ? `/proc/self/fd/${handle.fd}` : directory, lockName);
  const server = createServer((socket) => socket.destroy()).unref();
  const listen = () => once(server.listen(path), 'listening');
  try {
    await listen().catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EADDRINUSE') throw error;
      if (await isListening(path)) throw new Error('another agent is using it');
      await rm(path, { force: true });
      await listen();
    });
  } catch (error) {
    await handle?.close();
    throw error;
  }
  return async () => {
    await once(server.close(), 'close');
    await handle?.close();
  };
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code !== 'ECONNREFUSED' && code !== 'ENOENT'));
  });
}
