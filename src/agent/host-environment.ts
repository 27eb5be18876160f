/** Reads the variables that put a host into an environment (docs/host-agent.md). */

import { printable } from '../shared/base/text/printable.ts';
import { environmentProblem, parseEnvironment } from '../shared/replicated/environment-names.ts';
import type { Environment } from '../shared/replicated/records.ts';

export const environmentVariables = ['MANIFEST_ENVIRONMENT', 'MANIFEST_DEFAULT_ENVIRONMENT'] as const;

/** What an agent names to the members as the environment of its callers. `all` asks for all standard environments. */
export type LookupEnvironment = Environment | 'all';

export interface HostEnvironment {
  /** The environment of each registration that names none. It is never production, whose instances need no label. */
  readonly ofServices?: Environment | undefined;
  readonly ofLookups?: LookupEnvironment | undefined;
}

/**
 * An empty variable counts as missing, because a later file of a systemd unit can remove a variable only in that way.
 * @throws Error if a variable names no environment, because the host would otherwise be in production
 */
export function readHostEnvironment(variables: NodeJS.Dict<string>, warn: (text: string) => void): HostEnvironment {
  const { MANIFEST_ENVIRONMENT: given, MANIFEST_DEFAULT_ENVIRONMENT: byDefault } = variables;
  const own = parseEnvironment(given);
  if (given && !own) throw new Error(`MANIFEST_ENVIRONMENT ${printable(environmentProblem(given))}.`);
  if (given === '')
    warn('MANIFEST_ENVIRONMENT is empty, so the host has no environment. Give the variable a value, or remove it.');
  if (byDefault && byDefault !== 'all') {
    const problem = `MANIFEST_DEFAULT_ENVIRONMENT of an agent can only be "all", not ${printable(JSON.stringify(byDefault))}. To put the host into an environment, set MANIFEST_ENVIRONMENT.`;
    // A member on the same machine can share its variables with the agent.
    if (!parseEnvironment(byDefault)) throw new Error(problem);
    warn(problem);
  }
  return { ofServices: own === 'production' ? undefined : own, ofLookups: byDefault === 'all' ? 'all' : own };
}

/** Returns the lines of a dry run. */
export function environmentText({ ofServices, ofLookups }: HostEnvironment): string {
  const lookups = ofLookups === 'all' ? 'find all standard environments' : `stay in ${ofLookups}`;
  return [
    ...(ofServices ? [`Services without an environment are registered in ${ofServices}.\n`] : []),
    ...(ofLookups ? [`Lookups without an environment ${lookups}.\n`] : []),
  ].join('');
}
