import { RegistryError } from '../../shared/replicated/errors.ts';
import { stuckMs } from './admission/held-memory.ts';

/** Returns the error that ends streams when this member stops, so that their clients continue at another member. */
export function stopping(): RegistryError {
  return new RegistryError('service_unavailable', 'This member is stopping. Continue at another member.', {
    retryAfterSeconds: 1,
  });
}

/**
 * Waits until the client of a watch has read the pending output.
 * @throws RegistryError `service_unavailable` if the client has not read it within `stuckMs`
 */
export function unlessStuck(read: Promise<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const stuck = setTimeout(() => {
      const message = `The client has read nothing for ${stuckMs / 1_000} s. Resume after the last event that it received.`;
      reject(
        new RegistryError('service_unavailable', message, { retryAfterSeconds: 1, details: { reason: 'too_slow' } }),
      );
    }, stuckMs);
    void read.then(resolve).finally(() => clearTimeout(stuck));
  });
}
