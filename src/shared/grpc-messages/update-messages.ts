import { RegistryError } from '../replicated/errors.ts';
import type { InstanceUpdate } from '../replicated/records.ts';

/** A protobuf field cannot be `null`, so `clear_metadata` stands for `metadata: null`, which removes all keys. */
export interface UpdateRequest extends InstanceUpdate {
  readonly clear_metadata?: boolean | undefined;
}

export function toUpdateRequest(update: InstanceUpdate): UpdateRequest {
  return update.metadata === null ? { ...update, metadata: undefined, clear_metadata: true } : update;
}

/** @throws RegistryError `validation_error` */
export function fromUpdateRequest({ clear_metadata, ...update }: UpdateRequest): InstanceUpdate {
  if (!clear_metadata) return update;
  if (!update.metadata) return { ...update, metadata: null };
  throw new RegistryError('validation_error', 'Set either clear_metadata or metadata, not both.', {
    field: 'clear_metadata',
  });
}
