import type { Metadata } from '../../shared/model/records.ts';

/**
 * Returns a warning if `MANIFEST_ENVIRONMENT` is set, and an instance has no environment. Only clients read the variable.
 * @param setting where the user sets the environment of the instance
 */
export function ignoredEnvironmentWarning(metadata: Metadata | undefined, setting: string): string | undefined {
  if (!process.env.MANIFEST_ENVIRONMENT || metadata?.environment) return undefined;
  return `Commands ignore MANIFEST_ENVIRONMENT, so the instance has no environment, and callers in every environment can reach it. Set ${setting}.`;
}
