import { parseName } from '../../api/dns/names.ts';
import type { DnsConfig } from '../config/agent-config.ts';
import { namesLeader } from '../memory/questions.ts';

/**
 * Returns for how many seconds a client may cache the records of a name.
 * @param labels the name without its zone
 */
export function ttlOfName(labels: readonly string[], { nodeTtl, serviceTtls }: DnsConfig): number {
  const name = parseName(labels, '');
  if (name.kind === 'node' || name.kind === 'address') return nodeTtl;
  // A cache would send clients to a former leader.
  if (name.kind !== 'service' || namesLeader(name.conditions ?? '')) return 0;
  let ttl = serviceTtls.get(name.service);
  for (let length = name.service.length; ttl === undefined && length >= 0; length--)
    ttl = serviceTtls.get(`${name.service.slice(0, length)}*`);
  return ttl ?? 0;
}
