/** Finds the tags that look like an environment, and do not have the effect that people expect (docs/environments.md). */

import { environmentOfWord, environmentSpelled, isFurther, parseEnvironment } from '../replicated/environment-names.ts';
import { namesEnvironment } from '../replicated/queries/tags.ts';
import type { Environment } from '../replicated/records.ts';

/** The tags are in lower case. */
export interface Tagged {
  readonly environment?: Environment | undefined;
  readonly tags?: readonly string[] | undefined;
}

/** Returns the environment whose name a tag is, in Manifest's own APIs or in Consul's. */
export function environmentOfTag(tag: string): Environment | undefined {
  return environmentOfWord(tag) ?? parseEnvironment(tag);
}

/** Returns a warning for each misleading tag of one instance. */
export function tagProblems({ environment, tags = [] }: Tagged): string[] {
  return tags.map((tag) => problemOfTag(tag, environment)).filter((problem) => problem !== undefined);
}

function problemOfTag(tag: string, environment: Environment | undefined): string | undefined {
  const named = environmentOfTag(tag);
  if (named === undefined || named === environment) return undefined;
  if (environment === undefined)
    return `The tag "${tag}" sets no environment, so the instance belongs to production. Set its environment to ${named}, or rename the tag.`;
  // A lookup of a further environment, or by a label such as `staging`, never finds a second environment.
  if (isFurther(environment) || isFurther(named) || namesEnvironment(tag)) return undefined;
  return `The tag "${tag}" is also a name of the environment ${named}, so a lookup by that tag in DNS, xDS or Consul's API can find instances there too. Rename the tag, or add the label ${environment} to the lookup.`;
}

/**
 * Returns a warning if only some instances in an environment have its short name as a tag, such as `prod`.
 * @param instances those of one service
 */
export function shortTagProblem(environment: Environment, instances: readonly Tagged[]): string | undefined {
  const isShortName = (tag: string): boolean => tag !== environment && environmentSpelled(tag) === environment;
  const found = instances.filter((each) => each.environment === environment).map(({ tags }) => tags?.find(isShortName));
  const tag = found.find((each) => each !== undefined);
  if (tag === undefined || !found.includes(undefined)) return undefined;
  return `Only some instances in the environment ${environment} have the tag "${tag}", but a lookup by that tag in DNS, xDS or Consul's API finds all of them. To select only some, use another tag.`;
}
