/** Says who looks a service up. `reach.ts` decides which instances that caller gets. */

import { isEnvironment } from '../../replicated/environment-names.ts';
import type { Environment } from '../../replicated/records.ts';

/**
 * A caller is a text, because records carry it and caches use it as a key.
 *
 * - An environment, such as `staging`: the caller is in that environment, and stays in it.
 * - `plain`: the caller has no environment.
 * - `prefers:staging`: the caller has no environment, but its token or its own registrations point to one.
 * - `default:staging`: the caller has a default environment, which includes the instances without an environment.
 * - `all`: the caller has asked for the instances of all standard environments.
 */
export type Caller = Environment | 'plain' | 'all' | `prefers:${Environment}` | `default:${Environment}`;

export type CallerKind = 'inside' | 'plain' | 'all' | 'prefers' | 'default';

export function kindOfCaller(caller: Caller): CallerKind {
  if (caller === 'plain' || caller === 'all') return caller;
  if (caller.startsWith('prefers:')) return 'prefers';
  return caller.startsWith('default:') ? 'default' : 'inside';
}

/** Returns the environment that a caller is in, prefers or has by default. */
export function environmentOfCaller(caller: Caller | undefined): Environment | undefined {
  if (caller === undefined || caller === 'plain' || caller === 'all') return undefined;
  return caller.slice(caller.indexOf(':') + 1) as Environment;
}

/** Returns the environment of a caller that must stay in it. */
export function boundaryOfCaller(caller: Caller | undefined): Environment | undefined {
  return caller !== undefined && kindOfCaller(caller) === 'inside' ? (caller as Environment) : undefined;
}

/** Returns `undefined` for a text that names no caller. */
export function parseCaller(text: string | undefined): Caller | undefined {
  const isValid = text === 'plain' || text === 'all' || isEnvironment(text?.replace(/^(prefers|default):/, ''));
  return isValid ? (text as Caller) : undefined;
}

/**
 * Returns who a client is. Its own setting comes first, then what the member knows from its agent or its token. A mere
 * preference of the token yields to that of the client.
 * @param told the field `caller` of a record
 */
export function effectiveCaller(own: Caller, told: string | undefined): Caller {
  const ofMember = parseCaller(told);
  if (ofMember === undefined || own === 'plain') return ofMember ?? own;
  const isWeak = (caller: Caller): boolean => caller === 'plain' || kindOfCaller(caller) === 'prefers';
  return isWeak(own) && !isWeak(ofMember) ? ofMember : own;
}
