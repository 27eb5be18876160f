import { choiceOf } from '../model/traffic.ts';
import type { Condition } from '../replicated/conditions.ts';
import { assumedEnvironment, type Registration } from '../replicated/records.ts';

/**
 * Agents and editors get one instance of a service: one with the lowest rank. The table in `shared/model/traffic.ts` decides
 * first. Among equal instances, production comes first, and then a stable version comes before a pre-release. An
 * instance that must get no traffic has the rank `never`.
 */
export function rankForAgents(
  condition: Condition,
  { version, metadata: { environment = assumedEnvironment } }: Pick<Registration, 'version' | 'metadata'>,
): number {
  return 10 * choiceOf(condition, 'mcp') + (environment === 'production' ? 0 : 2) + (isPreRelease(version) ? 1 : 0);
}

/** A hyphen after `+` belongs to the build metadata, and does not mark a pre-release. */
export function isPreRelease(version: string): boolean {
  return /^[^+]*-/.test(version);
}
