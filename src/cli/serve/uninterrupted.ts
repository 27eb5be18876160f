import { setImmediate } from 'node:timers/promises';

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Runs `work`. Once it has called `protect`, a signal such as Ctrl+C takes effect only after the work has ended. */
export async function uninterrupted<T>(work: (protect: () => void) => Promise<T>): Promise<T> {
  let received: NodeJS.Signals | undefined;
  const note = (signal: NodeJS.Signals): void => {
    received = signal;
  };
  try {
    return await work(() => {
      for (const signal of signals) process.on(signal, note);
    });
  } finally {
    // A signal from the last synchronous step is delivered only after a whole iteration.
    await setImmediate();
    await setImmediate();
    for (const signal of signals) process.off(signal, note);
    if (received && process.listenerCount(received) === 0) process.kill(process.pid, received);
  }
}
