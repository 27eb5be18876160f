import type { ForwardedError } from '../../consensus/transport/transport.ts';
import { isErrorCode, RegistryError } from '../../shared/replicated/errors.ts';

export function errorFrom({ code, message, field, retryAfterSeconds }: ForwardedError): RegistryError {
  return new RegistryError(isErrorCode(code) ? code : 'internal_error', message, {
    field: field || undefined,
    retryAfterSeconds: retryAfterSeconds || undefined,
  });
}

/** The error of a call that had no effect, and that its client can repeat after a second. */
export function unavailable(message: string): RegistryError {
  return new RegistryError('service_unavailable', message, { retryAfterSeconds: 1 });
}

/** The error of a call that reached no leader, and so certainly had no effect. */
export function noLeader(hasLeft: boolean): RegistryError {
  return unavailable(
    hasLeft
      ? 'This member was removed from the cluster. Use the address of another member.'
      : 'No leader could be reached. A majority of the members must be running and connected. Retry in a moment.',
  );
}

export function unconfirmed(): RegistryError {
  return unavailable(
    'This member could not confirm in time that its data is up to date. It may be starting, or the cluster is overloaded. Retry in a moment.',
  );
}

export function outcomeUnknown(): RegistryError {
  return new RegistryError(
    'outcome_unknown',
    'No confirmation arrived in time, so the write may or may not have happened. Sending it again with the same Idempotency-Key is safe.',
    { retryAfterSeconds: 1 },
  );
}

export function overloaded(): RegistryError {
  return unavailable('Too many writes are in progress. Retry in a moment.');
}
