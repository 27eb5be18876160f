/** Selects the entries of `service_defaults` that apply to the name of a service. */

import type { ServiceDefault } from './agent-config.ts';

/** Returns the entries for a name. An entry wins over those before it: the exact name comes last, after the longest prefix. */
export function defaultsFor(entries: readonly ServiceDefault[], service: string): readonly ServiceDefault[] {
  const own = service.toLowerCase();
  const rankOf = ({ name }: ServiceDefault) => (name.endsWith('*') ? name.length : Number.MAX_SAFE_INTEGER);
  return entries
    .filter(({ name }) => (name.endsWith('*') ? own.startsWith(name.slice(0, -1)) : own === name))
    .sort((one, other) => rankOf(one) - rankOf(other));
}

/** Returns a field of the most specific entry that sets it. */
export function defaultOf<Field extends 'check' | 'oneIdPerAddress' | 'hideFailed'>(
  entries: readonly ServiceDefault[],
  service: string,
  field: Field,
): ServiceDefault[Field] | undefined {
  return defaultsFor(entries, service).findLast((entry) => entry[field] !== undefined)?.[field];
}
