/** Replaces the parts of values that differ between two runs of one release. The rest of each value is still compared. */

import type { Side } from './side.ts';

/** No test makes this many changes. */
const mostChanges = 100_000;

const indexKeys = /^(Create|Modify|Last)?Index$|^x-consul-index$/;

const randomTexts: readonly (readonly [form: RegExp, mask: string])[] = [
  [/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g, '<time>'],
  [/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ/g, '<second>'],
  [/^(mft_|mjt_|mnt_)[\w.-]{40,}$/, '$1<secret>'],
  [/(?<=\(invitation )[0-9a-f]{12}/, '<id>'],
];

/** The keys and the sessions have an index of their own, which no name event moves. */
type Masking = Side & { readonly hasIndexOfKeys: boolean };

function maskedNumber(
  number: number,
  key: string,
  { origin, changes, ports, hasIndexOfKeys }: Masking,
): string | number {
  // The release has no name events, so only the changes of instances count.
  const counted = (offset: number) =>
    offset > 0 ? [...changes].filter((each) => each <= origin.revision + offset).length : offset;
  const isNear = (first: number) => Math.abs(number - first) < mostChanges;
  // These numbers count the entries of the log, and a member decides by time how many heartbeats share an entry.
  if (isNear(origin.revision) && /^(leader|fencing)_token$/.test(key)) return '<entry>';
  if (isNear(origin.revision) && key.endsWith('lease_id')) return `<lease ${number - origin.revision}>`;
  if (isNear(origin.index) && indexKeys.test(key) && hasIndexOfKeys) return `<index ${number - origin.index}>`;
  if (isNear(origin.revision)) return `<revision ${counted(number - origin.revision)}>`;
  if (isNear(origin.index) && indexKeys.test(key)) return `<index ${counted(number - origin.index)}>`;
  const port = Object.keys(ports).find((name) => ports[name] === number);
  return port ? `<${port} port>` : number;
}

function maskedText(text: string, key: string, side: Masking): string {
  const name = text.length >= 16 && [...side.chosen].find(([, value]) => value === text)?.[0];
  if (name) return `<${name}>`;
  return randomTexts
    .reduce((rest, [form, mask]) => rest.replace(form, mask), text)
    .replace(/\b\d{4,}\b/g, (digits) => {
      const masked = maskedNumber(Number(digits), key, side);
      return typeof masked === 'string' ? masked : digits;
    });
}

/** Replaces times, ports and the values that a member has chosen. Revisions and indexes count from the test's beginning. */
export function masked(value: unknown, side: Masking, key = ''): unknown {
  if (typeof value === 'number') return maskedNumber(value, key, side);
  if (typeof value === 'string') return maskedText(value, key, side);
  if (Array.isArray(value)) return value.map((each) => masked(each, side, key));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, masked(each, side, name)]));
}
