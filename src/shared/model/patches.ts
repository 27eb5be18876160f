import { isObject } from '../base/is-object.ts';
import { sortedJson } from '../replicated/validation/json-values.ts';

/** Returns the JSON merge patch that turns one value into another. */
export function patchBetween(from: unknown, to: unknown): unknown {
  if (!isObject(from) || !isObject(to)) return to;
  const before = new Map(Object.entries(from));
  const removed = [...before.keys()].filter((key) => !Object.hasOwn(to, key)).map((key) => [key, null]);
  const changed = Object.entries(to)
    .filter(([key, value]) => !before.has(key) || sortedJson(value) !== sortedJson(before.get(key)))
    .map(([key, value]) => [key, patchBetween(before.get(key), value)]);
  return Object.fromEntries([...removed, ...changed]);
}
