import { RegistryError } from '../../model/errors.ts';
import type { InstanceRecord } from '../../model/records.ts';

/**
 * Returns the leader among the instances of one service.
 * @throws RegistryError `invalid_parameter` if the candidates are of several environments and none is named. The result
 *   would otherwise be the leader of another environment during each handover
 */
export function leaderAmong(instances: readonly InstanceRecord[], environment?: string): InstanceRecord | null {
  const candidates = instances.filter(
    ({ candidate, metadata }) => candidate && (environment === undefined || metadata?.environment === environment),
  );
  if (new Set(candidates.map(({ metadata }) => metadata?.environment)).size > 1) {
    const message = `The service "${candidates[0]?.name}" elects a leader in each of several environments. Pass the environment as the second argument.`;
    throw new RegistryError('invalid_parameter', message, { field: 'environment' });
  }
  return candidates.find(({ leader }) => leader) ?? null;
}
