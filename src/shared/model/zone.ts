import type { Metadata } from '../replicated/records.ts';

/** Returns the zone of an instance, or `''` if it has none. A file of services can give a zone such as 1 as a number. */
export function zoneOf(metadata: Metadata | undefined): string {
  const zone = metadata?.zone;
  return typeof zone === 'string' || typeof zone === 'number' ? String(zone) : '';
}
