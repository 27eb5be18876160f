import type { SourceChangeResult } from '../../shared/model/sources/source-service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { SourceChange, SourceInstance } from '../../shared/replicated/sources/sources.ts';
import { checkMaintenance, checkRegistration } from './registration.ts';

const statuses: readonly unknown[] = [undefined, 'up', 'unhealthy', 'unknown'];

/**
 * Takes the puts out of a change that protobuf would alter, because it omits unknown fields and converts values of
 * another type. They count as refused, as they do over REST.
 */
export function withoutAlteredPuts(change: SourceChange): {
  readonly change: SourceChange;
  readonly refused: SourceChangeResult['refused'];
} {
  const refused: SourceChangeResult['refused'][number][] = [];
  const put = change.put?.filter((each) => {
    try {
      checkPut(Object(each));
      return true;
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      refused.push({ name: each?.name ?? '', id: each?.id ?? '', error: error.code, message: error.message });
      return false;
    }
  });
  return { change: { ...change, put }, refused };
}

function checkPut(put: SourceInstance): void {
  const { name, id, version, interfaces, metadata, status, draining, weight, ...rest } = put;
  const { maintenance, warning, presumed, consul: _consul, ...others } = rest;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throw new RegistryError('validation_error', `${unknown} is not a known field; omit it, or put it under metadata.`);
  }
  if (!statuses.includes(status)) {
    throw new RegistryError('validation_error', 'status must be "up", "unhealthy" or "unknown".');
  }
  for (const [field, value] of Object.entries({ maintenance, warning, presumed })) {
    if (value !== undefined && typeof value !== 'boolean')
      throw new RegistryError('validation_error', `${field} must be true or false.`);
  }
  checkRegistration({ name, id, version, interfaces, metadata });
  checkMaintenance({ draining, weight });
}
