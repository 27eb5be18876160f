import type { CheckRecord, CheckResult } from '../replicated/checks/checks.ts';
import { inService } from '../replicated/maintenance.ts';
import type { PastChange } from './history.ts';

/** One field of an instance that a change modified, with its old and new value as text. */
export interface Difference {
  /**
   * The path of the field, such as `version`, `interfaces.REST` or `metadata.region`. The path `checks.ID` stands for
   * the result of the check with that id.
   */
  readonly field: string;
  /** The old value, or `null` if the field had none. */
  readonly before: string | null;
  readonly after: string | null;
}

/** Records omit these fields while they have the default value, so a comparison must fill the defaults in. */
const defaults: Readonly<Record<string, unknown>> = {
  ...inService,
  permanent: false,
  candidate: false,
  confirms_handover: false,
  leader: false,
  maintenance: false,
  warning: false,
};

const groups: ReadonlySet<string> = new Set(['interfaces', 'metadata', 'ttl']);

/** Lists the fields that a change modified. The list is empty for a new instance. */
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

/**
 * Lists the differences to show for a group of equal changes. If the group has several changes, the list omits
 * addresses, checks and lease ids, because they differ between instances.
 */
export function commonDifferences(change: PastChange): readonly Difference[] {
  const isOwn = ({ field }: Difference) => field === 'lease_id' || /^(interfaces|checks)\./.test(field);
  return differences(change).filter((difference) => change.count === 1 || !isOwn(difference));
}

/**
 * Converts a field of a record to text. The objects `interfaces`, `metadata` and `ttl` give one entry for each of their
 * keys, and so does each object inside them.
 */
export function fieldsOf(field: string, value: unknown): ReadonlyMap<string, string> {
  if (!groups.has(field)) return new Map([[field, textOf(value)]]);
  return new Map(entriesOf(field, value ?? {}));
}

function entriesOf(path: string, value: unknown): (readonly [string, string])[] {
  const isObject = (each: unknown): each is object => typeof each === 'object' && each !== null;
  if (!isObject(value) || (Array.isArray(value) && !value.some(isObject))) return [[path, textOf(value)]];
  return Object.entries(value).flatMap(([key, each]) => entriesOf(`${path}.${key}`, each));
}

/** Formats the result of a check, for example as `critical (HTTP 503)`. */
export function resultText({ status, output }: CheckResult): string {
  return output ? `${status} (${output.replace(/\s+/g, ' ')})` : status;
}

/**
 * Converts the checks of an instance before or after a change to text fields. A check that the change added or removed
 * shows only its result and its target.
 * @param others the checks after the change if `checks` are those before it, and the other way round
 */
function fieldsOfChecks(
  checks: readonly CheckRecord[] = [],
  others: readonly CheckRecord[] = [],
): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (const { id, status, output, since: _since, of_node: _ofNode, ...settings } of checks) {
    fields.set(`checks.${id}`, resultText({ status, output }));
    const shown = others.some((other) => other.id === id) ? settings : { target: settings.target };
    for (const [key, value] of Object.entries(shown)) if (value) fields.set(`checks.${id}.${key}`, textOf(value));
  }
  return fields;
}

function textOf(value: unknown): string {
  const parts = [value].flat();
  const text = parts.every((each) => typeof each === 'string') ? parts.join(', ') : '';
  // An empty string or list would be invisible, so it is shown as JSON, like every value that is not a string.
  return text || (JSON.stringify(value) ?? '');
}
