/** Stops all services of the process at SIGTERM or SIGINT, and then lets the process end. */

import { errorText } from '../../shared/base/text/error-text.ts';
import { warn } from '../calls/warnings.ts';

const signals = ['SIGTERM', 'SIGINT'] as const;

/** The time in which a process can end by itself after its services have stopped, and so write its last logs. */
const lingerMs = 1_000;

interface Stoppable {
  stop(reason: string): Promise<void>;
  closeClient(): PromiseLike<void>;
}

const services = new Set<Stoppable>();

/** @returns a function that undoes this call */
export function stopAtSignal(service: Stoppable): () => void {
  // The listener comes first, so that it still sees the listeners that the program has added with `once`.
  if (services.size === 0) for (const signal of signals) process.prependListener(signal, stopAll);
  services.add(service);
  return () => {
    services.delete(service);
    if (services.size === 0) stopListening();
  };
}

function stopListening(): void {
  for (const signal of signals) process.off(signal, stopAll);
}

async function stopAll(signal: NodeJS.Signals): Promise<void> {
  const stopping = [...services];
  const isHandledByProgram = process.listeners(signal).some((listener) => listener !== stopAll && !defers(listener));
  await Promise.all(stopping.map((service) => service.stop(`stopped by ${signal}`).catch(reportFailure)));
  // The open requests of any service may call other services, so the clients close last.
  await Promise.all(stopping.map((service) => service.closeClient()));
  if (!isHandledByProgram) setTimeout(() => process.exit(), lingerMs).unref();
}

/**
 * Packages such as `signal-exit` count the listeners, and leave the end of the process to any other listener. Only the
 * source text shows this. Sending the signal again would also work, but would run the program's own listener twice.
 */
function defers(listener: unknown): boolean {
  return /\.(listeners|rawListeners|listenerCount)\(/.test(String(listener));
}

function reportFailure(error: unknown): void {
  warn(`A service failed while it stopped: ${errorText(error)}`, 'ManifestHookWarning');
  process.exitCode = 1;
}
