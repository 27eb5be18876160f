import type { CheckRecord, CheckResult } from './checks/checks.ts';
import type { PastChange } from './history.ts';
import { inService } from './maintenance.ts';

/** One value of an instance that a change replaced, as text. */
export interface Difference {
  /** Such as `version`, `interfaces.REST` or `metadata.region`. `checks.ID` is the result of a check. */
  readonly field: string;
  /** `null` if there was no value. */
  readonly before: string | null;
  readonly after: string | null;
}

/** Of fields that records have only with another value. */
const defaults: Readonly<Record<string, unknown>> = { ...inService, permanent: false };

const groups: ReadonlySet<string> = new Set(['interfaces', 'metadata', 'ttl']);

/** What a change replaced. Empty for a new instance. */
export function differences({ record, before }: PastChange): readonly Difference[] {
  const [earlier, later]: Record<string, unknown>[] = [{ ...before }, { ...record }];
  return (record.changed ?? []).flatMap((field) => {
    const [earlierValues, values] =
      field === 'checks'
        ? [fieldsOfChecks(before?.checks, record.checks), fieldsOfChecks(record.checks, before?.checks)]
        : [fieldsOf(field, earlier?.[field] ?? defaults[field]), fieldsOf(field, later?.[field] ?? defaults[field])];
    return [...new Set([...earlierValues.keys(), ...values.keys()])]
      .map((name) => ({ field: name, before: earlierValues.get(name) ?? null, after: values.get(name) ?? null }))
      .filter((difference) => difference.before !== difference.after);
  });
}

/** What all changes of a group replaced. Each instance has its own addresses, checks and lease. */
export function commonDifferences(change: PastChange): readonly Difference[] {
  const isOwn = ({ field }: Difference) => field === 'lease_id' || /^(interfaces|checks)\./.test(field);
  return differences(change).filter((difference) => change.count === 1 || !isOwn(difference));
}

/** A field as text, or one for each key of interfaces, metadata and times. */
export function fieldsOf(field: string, value: unknown): ReadonlyMap<string, string> {
  if (!groups.has(field)) return new Map([[field, textOf(value)]]);
  return new Map(Object.entries(value ?? {}).map(([key, each]) => [`${field}.${key}`, textOf(each)]));
}

/** Such as `critical (HTTP 503)`. */
export function resultText({ status, output }: CheckResult): string {
  return output ? `${status} (${output})` : status;
}

/** @param others the checks on the other side of the change. A check that they lack has only its result and its target */
function fieldsOfChecks(
  checks: readonly CheckRecord[] = [],
  others: readonly CheckRecord[] = [],
): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (const { id, status, output, since: _since, ...settings } of checks) {
    fields.set(`checks.${id}`, resultText({ status, output }));
    const shown = others.some((other) => other.id === id) ? settings : { target: settings.target };
    for (const [key, value] of Object.entries(shown)) if (value) fields.set(`checks.${id}.${key}`, textOf(value));
  }
  return fields;
}

function textOf(value: unknown): string {
  const parts = [value].flat();
  const text = parts.every((each) => typeof each === 'string') ? parts.join(', ') : '';
  // An empty text or list would be invisible.
  return text || (JSON.stringify(value) ?? '');
}
