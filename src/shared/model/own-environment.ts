/**
 * Applies a program's own environment to what it registers and locks. Clients, commands and host agents share these rules,
 * and the Python client has the same ones.
 */

import { isPreview, longName } from '../replicated/environment-names.ts';
import { RegistryError } from '../replicated/errors.ts';
import type { Environment } from '../replicated/records.ts';

/**
 * Gives the program's environment to a registration that names none, because the instance would otherwise serve production.
 * @param registration it need not be valid, and stays as it is if its metadata is no object
 * @param setting where the user names the environment of an instance
 * @throws RegistryError outside the previews for a candidate or a permanent instance. Such an instance may already run
 * without an environment, and moving it could elect a second leader or take a database from production.
 */
export function inOwnEnvironment<Body extends object>(
  registration: Body,
  environment: Environment | undefined,
  setting = 'metadata.environment',
): Body {
  if (environment === undefined || environment === 'production') return registration;
  const { candidate, permanent, metadata: given } = Object(registration);
  const metadata = given ?? {};
  if (typeof metadata !== 'object' || Array.isArray(metadata) || metadata.environment) return registration;
  if ((candidate || permanent) && !isPreview(environment)) {
    const kind = candidate ? 'a candidate' : 'a permanent instance';
    const message = `This program runs in ${environment}, so ${kind} must name its environment. Set ${setting} to ${environment}, or to production if the instance serves production.`;
    throw new RegistryError('validation_error', message, { field: 'metadata.environment' });
  }
  return { ...registration, metadata: { ...metadata, environment } };
}

/** Returns the notice for a program in a preview that takes a lock of other environments. All locks get the same text. */
export function sharedLockNotice(environment: Environment | undefined, ofLock: string | undefined): string | undefined {
  if (!isPreview(environment) || longName(ofLock) === environment) return undefined;
  return `This program runs in the preview ${environment}, but shares its locks with other environments, and can keep them waiting. For a lock of the preview alone, set the environment of the lock to ${environment}.`;
}

export const emptyVariableProblem: string =
  'MANIFEST_ENVIRONMENT is empty, so the instance has no environment, and serves production. Give the variable a value, or remove it.';
