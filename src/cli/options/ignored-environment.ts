/** Commands use `MANIFEST_ENVIRONMENT` only to keep the registrations of a preview out of the other environments. */

import { isPreview, parseEnvironment } from '../../shared/model/environment-names.ts';
import { emptyVariableProblem } from '../../shared/model/own-preview.ts';
import type { Environment, Metadata } from '../../shared/model/records.ts';

/** Returns the preview that `MANIFEST_ENVIRONMENT` names, or `undefined` for any other value. */
export function previewOfCommand(): Environment | undefined {
  const environment = parseEnvironment(process.env.MANIFEST_ENVIRONMENT);
  return isPreview(environment) ? environment : undefined;
}

/**
 * Returns a warning if `MANIFEST_ENVIRONMENT` is set, and an instance has no environment.
 * @param setting where the user sets the environment of the instance
 */
export function ignoredEnvironmentWarning(metadata: Metadata | undefined, setting: string): string | undefined {
  const variable = process.env.MANIFEST_ENVIRONMENT;
  if (variable === undefined || metadata?.environment) return undefined;
  if (variable === '') return emptyVariableProblem;
  return `Commands ignore MANIFEST_ENVIRONMENT unless it names a preview, so the instance has no environment, and callers in every environment can reach it. Set ${setting}.`;
}
