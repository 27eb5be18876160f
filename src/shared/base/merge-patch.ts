import { isObject } from './is-object.ts';
import { objectOf } from './sparse-objects.ts';

/** Applies a JSON merge patch (RFC 7396): `null` removes a key, objects are merged, and other values replace the old ones. */
export function mergePatch(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const merged = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) merged.delete(key);
    else merged.set(key, mergePatch(merged.get(key), value));
  }
  return objectOf([...merged]);
}
