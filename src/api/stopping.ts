import { RegistryError } from '../model/errors.ts';

/** Ends streams when this member stops, so that their clients continue at another member. */
export function stopping(): RegistryError {
  return new RegistryError('service_unavailable', 'This member is stopping. Continue at another member.', {
    retryAfterSeconds: 1,
  });
}

/** A stream ends if its client reads nothing for this long. */
export const stuckMs = 30_000;

export function tooSlow(): RegistryError {
  return new RegistryError(
    'service_unavailable',
    `The client has read nothing for ${stuckMs / 1_000} s. Resume after the last event that it received.`,
    { retryAfterSeconds: 1, details: { reason: 'too_slow' } },
  );
}
