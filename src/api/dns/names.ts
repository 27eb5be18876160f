/** What a name asks for (docs/dns.md#names). */
export type Name =
  | ServiceName
  /** The address that is in the name, as hexadecimal digits. */
  | { readonly kind: 'address'; readonly hex: string }
  /** `empty` has no records, but longer names end with it. A resolver that got NXDOMAIN for it would not ask for those. */
  | { readonly kind: 'zone' | 'empty' | 'unknown' };

export interface ServiceName {
  readonly kind: 'service';
  readonly service: string;
  /** Tags and versions, with dots between them. */
  readonly conditions?: string | undefined;
  readonly interface?: string | undefined;
  readonly id?: string | undefined;
}

export const zones: ReadonlySet<string | undefined> = new Set(['manifest', 'consul']);

const [empty, unknown] = [{ kind: 'empty' }, { kind: 'unknown' }] as const;

/** @param labels in lower case, without the zone */
export function parseName(labels: readonly string[], datacenter: string): Name {
  if (labels.length === 0) return { kind: 'zone' };
  const inner = labels.at(-1) === datacenter ? labels.slice(0, -1) : labels;
  const [kind, last, before] = [inner.at(-1), inner.at(-2), inner.slice(0, -2)];
  if (kind === undefined) return empty;
  if (kind !== 'service' && kind !== 'addr' && kind !== 'instance') return unknown;
  if (last === undefined) return empty;
  if (kind === 'service') return serviceIn(last, before);
  // An id can be longer than a label.
  if (kind === 'instance') return before.length === 0 ? empty : { kind: 'service', service: last, id: before.join('') };
  return before.length === 0 && /^([\da-f]{8}|[\da-f]{32})$/.test(last) ? { kind: 'address', hex: last } : unknown;
}

function serviceIn(last: string, before: readonly string[]): Name {
  const [first, second] = before;
  // _NAME._tcp and _NAME._TAG
  if (last.startsWith('_') && before.length <= 1) {
    if (first === undefined) return empty;
    const conditions = last === '_tcp' ? undefined : last.slice(1);
    return first.startsWith('_') ? { kind: 'service', service: first.slice(1), conditions } : unknown;
  }
  if (first === '_tcp') return empty;
  const type = second === '_tcp' && first?.startsWith('_') ? first.slice(1) : undefined;
  const conditions = before.slice(type === undefined ? 0 : 2).join('.') || undefined;
  return { kind: 'service', service: last, conditions, interface: type };
}
