import type { PastChange } from './history.ts';
import { inService } from './maintenance.ts';

/** One value of an instance that a change replaced, as text. */
export interface Difference {
  /** Such as `version`, `interfaces.REST` or `metadata.region`. */
  readonly field: string;
  /** `null` if there was no value. */
  readonly before: string | null;
  readonly after: string | null;
}

/** Of fields that records have only with another value. */
const defaults: Readonly<Record<string, unknown>> = { ...inService };

const groups: ReadonlySet<string> = new Set(['interfaces', 'metadata', 'ttl']);

/** What a change replaced. Empty for a new instance. */
export function differences({ record, before }: PastChange): readonly Difference[] {
  const [earlier, later]: Record<string, unknown>[] = [{ ...before }, { ...record }];
  return (record.changed ?? []).flatMap((field) => {
    const values = fieldsOf(field, later?.[field] ?? defaults[field]);
    const earlierValues = fieldsOf(field, earlier?.[field] ?? defaults[field]);
    return [...new Set([...earlierValues.keys(), ...values.keys()])]
      .map((name) => ({ field: name, before: earlierValues.get(name) ?? null, after: values.get(name) ?? null }))
      .filter((difference) => difference.before !== difference.after);
  });
}

/** What all changes of a group replaced. Each instance has its own addresses and its own lease. */
export function commonDifferences(change: PastChange): readonly Difference[] {
  const isOwn = ({ field }: Difference) => field === 'lease_id' || field.startsWith('interfaces.');
  return differences(change).filter((difference) => change.count === 1 || !isOwn(difference));
}

/** A field as text, or one for each key of interfaces, metadata and times. */
export function fieldsOf(field: string, value: unknown): ReadonlyMap<string, string> {
  if (!groups.has(field)) return new Map([[field, textOf(value)]]);
  return new Map(Object.entries(value ?? {}).map(([key, each]) => [`${field}.${key}`, textOf(each)]));
}

function textOf(value: unknown): string {
  const parts = [value].flat();
  const text = parts.every((each) => typeof each === 'string') ? parts.join(', ') : '';
  // An empty text or list would be invisible.
  return text || (JSON.stringify(value) ?? '');
}
