/** Explains why a lookup for traffic has found nothing although its service has instances. Python's client mirrors the text. */

import { formatList } from '../../base/text/formats.ts';
import { isPreview } from '../../replicated/environment-names.ts';
import type { InstanceRecord } from '../../replicated/records.ts';
import { type Caller, callerOfRecords, environmentOfCaller, kindOfCaller } from './caller.ts';
import { sharedKey, stepsOf } from './reach.ts';

/** A service can run in a hundred previews. */
const maxNamedEnvironments = 5;

export interface Refusal {
  readonly service: string;
  readonly caller: Caller;
  /** The environments of the instances that the caller may see but does not reach. `undefined` stands for no environment. */
  readonly environments: readonly (string | undefined)[];
  /** The environments that have the service or keep its name. */
  readonly claims?: readonly string[] | undefined;
}

/** Returns whole sentences with the cause and the fixes, or `undefined` if the boundary hides no instance. */
export function boundaryText({ service, caller, environments, claims = [] }: Refusal): string | undefined {
  const own = environmentOfCaller(caller);
  const isInside = kindOfCaller(caller) === 'inside';
  const steps = [...(own ? stepsOf(own) : []), ...(isInside ? [] : ['production'])];
  const holder = steps.find((step) => claims.includes(step));
  const others = [...new Set(environments.map((each) => each ?? 'production'))].filter((each) => each !== holder);
  if (others.length === 0) return undefined;
  const places = formatList(others.sort(), { most: maxNamedEnvironments });
  const who = own ? `a caller in ${own}` : 'a caller without an environment';
  const canKeepName = holder === 'production' || isPreview(holder);
  const cause = holder
    ? `${holder} has it too${canKeepName ? ' or keeps its name' : ''}, so ${who} gets only the instances in ${holder}`
    : `${who} does not reach ${others.length === 1 ? 'that environment' : 'those environments'}`;
  const isUnlabelled = (each: string | undefined) => each === undefined;
  return [
    `The service '${service}' has instances in ${places}, but ${cause}.`,
    // The filter `environment` does not find an instance without an environment.
    !environments.every(isUnlabelled) && 'To call another environment, name it in the lookup.',
    isInside && !holder && others.includes('production') && sharingText,
    own && own !== 'production' && environments.some(isUnlabelled) && labellingText(own),
    holder && canKeepName && endingText(service, holder),
  ]
    .filter(Boolean)
    .join(' ');
}

const sharingText = `To share production's instances with all environments, add "${sharedKey}: true" to their metadata.`;

function labellingText(environment: string): string {
  return `An instance without an environment belongs to production; if it is meant for ${environment}, register it there.`;
}

function endingText(service: string, holder: string): string {
  const command = `chora-manifest expect ${service} 0${holder === 'production' ? '' : ` --environment ${holder}`}`;
  return `If the service has left ${holder} for good, release the name with "${command}".`;
}

/** Applies `boundaryText` to the records of one service, of which the caller has reached none. */
export function boundaryTextOfRecords(records: readonly InstanceRecord[], own: Caller): string | undefined {
  const [first] = records;
  if (!first) return undefined;
  return boundaryText({
    service: first.name,
    caller: callerOfRecords(records, own),
    environments: records.map(({ metadata }) => metadata.environment),
    claims: records.find(({ claims }) => claims)?.claims,
  });
}
