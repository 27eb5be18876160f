/** Tells the lookups in which the members choose an environment for the caller from the reads that show all of them. */

import { dnsQueryPath } from '../../shared/listeners/agent-protocol.ts';
import { previewFallingBack, splitLabels } from '../../shared/model/selector/selector.ts';
import { environmentOfWord, isFurther } from '../../shared/replicated/environment-names.ts';
import { type AskedService, serviceOf } from './questions.ts';

export interface TrafficLookup extends AskedService {
  /** The parameters of Consul's API that name the same environment as the lookup does. There are none if it names none. */
  readonly place: readonly [name: 'tag' | 'filter', value: string][];
}

const trafficPath = /^(?:\/v1\/health\/service|(?:\/v1)?\/services)\/[^/]+$/;

/** Returns `null` for any other question. */
export function trafficLookupOf(target: string): TrafficLookup | null {
  const { pathname, searchParams } = new URL(target, 'http://member');
  const asked = (pathname === dnsQueryPath || trafficPath.test(pathname)) && serviceOf(target);
  if (!asked || asked.id !== undefined || searchParams.has('instance_id')) return null;
  const given = ['tag', 'environment', 'metadata.environment'].flatMap((name) => searchParams.getAll(name));
  const labels = [...splitLabels(asked.conditions ?? ''), ...given].filter(namesEnvironment);
  const filters = searchParams.getAll('filter').filter((filter) => /environment|tags/i.test(filter));
  const pairs = (name: 'tag' | 'filter', values: string[]) =>
    values.map((value): [typeof name, string] => [name, value]);
  return { ...asked, place: [...pairs('tag', labels), ...pairs('filter', filters)] };
}

function namesEnvironment(label: string): boolean {
  const name = label.toLowerCase();
  return Boolean(environmentOfWord(name) ?? previewFallingBack(name)) || isFurther(name);
}
