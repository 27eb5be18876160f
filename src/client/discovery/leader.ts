import { invalidParameter } from '../../shared/replicated/errors.ts';
import { electionOf } from '../../shared/replicated/locks/election-groups.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

/**
 * Returns the leader among the instances of one service.
 * @throws RegistryError `invalid_parameter` if the candidates take part in several elections and no environment is named.
 *   The result would otherwise be the leader of another environment during each handover
 */
export function leaderAmong(instances: readonly InstanceRecord[], environment?: string): InstanceRecord | null {
  const electionIn = ({ metadata }: InstanceRecord) => electionOf(metadata?.environment);
  const candidates = instances.filter(
    (record) => record.candidate && (environment === undefined || electionIn(record) === environment),
  );
  const leaders = candidates.filter(({ leader }) => leader);
  if (environment === undefined && (leaders.length > 1 || new Set(candidates.map(electionIn)).size > 1)) {
    const message = `The service "${candidates[0]?.name}" elects a leader in each of several environments. Pass the environment as the second argument.`;
    throw invalidParameter('environment', message);
  }
  return leaders[0] ?? null;
}
