import { RegistryError } from '../replicated/errors.ts';
import type { InstanceKey } from '../replicated/queries/catalog-queries.ts';

/**
 * How often a write is tried while other writes change the same instance. Only one of several simultaneous attempts
 * succeeds, so this must exceed the number of a server's workers, which may all register the same service.
 */
export const maxAttempts = 100;

/** A write was derived from a read, and has had no effect because another write came in between. */
export class OvertakenError extends RegistryError {
  constructor({ name, id }: InstanceKey) {
    super(
      'service_unavailable',
      `Other writes keep changing instance '${id}' of service '${name}'. Retry in a moment.`,
    );
  }
}

/** Whether a write that reads an instance and writes it back must begin again. */
export function isOvertaken(error: unknown): boolean {
  return error instanceof OvertakenError || (error instanceof RegistryError && error.code === 'lease_mismatch');
}
