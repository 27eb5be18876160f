import { formatList } from '../../base/text/formats.ts';
import type { TrafficState } from '../../replicated/conditions.ts';
import type { Unserved } from '../overview.ts';
import { interfaceNames, type TrafficInterface } from '../traffic.ts';

/**
 * The words for why an instance gets no traffic. `up` is a reason only if the interface needs a port and the instance
 * has none.
 */
const statePhrases: Readonly<Record<TrafficState | 'unelected', string>> = {
  up: 'up without a port',
  warning: 'up with a warning',
  presumed: 'not heard from since the restart',
  unknown: 'unknown',
  unchecked: 'not checked yet',
  unhealthy: 'unhealthy',
  draining: 'draining',
  maintenance: 'in maintenance',
  unelected: 'the election waits for a former leader',
};

const leaderLookup = 'leader';

/** Returns the name in `Unserved.interfaces` for the leader of an environment, or of the candidates without one. */
export function leaderLookupOf(environment: string | undefined): string {
  return environment ? `${leaderLookup}.${environment}` : leaderLookup;
}

export function isLeaderLookup(name: string): boolean {
  return name.split('.')[0] === leaderLookup;
}

/**
 * Returns a text such as "no instance in DNS or Consul's API (draining)" or "no leader in staging (unhealthy)". Unknown
 * names from a later release are shown unchanged.
 */
export function unservedText({ interfaces, states }: Unserved): string {
  const names = interfaces
    .filter((name) => !isLeaderLookup(name))
    .map((name) => interfaceNames[name as TrafficInterface] ?? name);
  const environments = interfaces.filter(isLeaderLookup).flatMap((name) => name.split('.').slice(1));
  const lacks = [
    names.length > 0 && `no instance in ${formatList(names, { word: 'or' })}`,
    interfaces.includes(leaderLookup)
      ? 'no leader'
      : environments.length > 0 && `no leader in ${formatList(environments, { word: 'or' })}`,
  ];
  const why = states.map((state) => statePhrases[state as TrafficState] ?? state);
  return `${lacks.filter(Boolean).join(', and ')} (${why.join(', ')})`;
}
