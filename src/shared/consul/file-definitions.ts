import { isObject } from '../base/is-object.ts';
import type { HclDocument } from './hcl/parser.ts';

/** Turns the services and checks of a Consul agent's configuration files into bodies for Consul's API. */

/** An object as it is written in a file. */
export type Written = Readonly<Record<string, unknown>>;

/**
 * Creates the error that the caller reports for a mistake in `object`.
 * @param key the key of `object` that has the mistake, in any spelling
 */
export type Mistake = (problem: string, object: Written, key?: string) => Error;

export interface ServiceBody {
  readonly name: string;
  readonly id: string;
  /** The body for `/v1/agent/service/register`. It is not validated yet. */
  readonly body: Written & { readonly Checks: readonly Written[] };
}

/** All lists have the spelling that `plain` returns. */
export const definitionKeys = ['service', 'services', 'check', 'checks'];

/** The fields of a service or a check whose value is one object. */
const blocks = ['meta', 'weights', 'taggedaddresses', 'connect', 'header'];

/** Consul's API accepts these fields of a service, but they have no effect in the body of a request to Manifest. */
export const withoutEffect = ['token', 'socketpath', 'locality', 'proxy'];

/**
 * HCL lets every block repeat and have labels, but Consul does not start with such a file. Only `services` and `checks` can repeat.
 * @param keys the blocks of `object` that define services and checks
 */
export function refuseWrongBlocks(object: Written, hcl: HclDocument, mistake: Mistake, keys = definitionKeys): void {
  const seen = new Set<string>();
  for (const [written, value] of Object.entries(object)) {
    const key = plain(written);
    const found = keys.includes(key) ? [value].flat().filter(isObject) : [];
    const [first, second] = found;
    if (!first) continue;
    if (seen.has(key)) throw mistake(`"${written}" also occurs in another spelling; use one spelling`, first);
    seen.add(key);
    const isDefinition = definitionKeys.includes(key);
    const labelled = isDefinition && found.find((block) => hcl.blocks.get(block)?.hasLabel);
    if (labelled) throw mistake(`"${written}" takes no label; write name = "..." inside the block`, labelled);
    if (second && key !== 'services' && key !== 'checks') {
      const advice = isDefinition ? `rename each of these blocks to "${key}s"` : 'join these blocks into one';
      throw mistake(`Consul allows only one "${written}" here; ${advice}`, second);
    }
    if (isDefinition) for (const block of found) refuseWrongBlocks(block, hcl, mistake, ['check', 'checks', ...blocks]);
  }
}

export function serviceBodyOf(written: Written, mistake: Mistake): ServiceBody {
  const given = withPlainBlocks(written);
  const name = textIn(given, 'name');
  const id = textIn(given, 'id') || name;
  const all = checksOfService(written, mistake);
  const Checks = all.map((check, at) =>
    checkBodyOf(check, all.length === 1 ? `service:${id}` : `service:${id}:${at + 1}`),
  );
  // In a file, unlike in a request, each of the two weights is optional.
  const weights = valueIn(given, 'weights');
  const Weights = isObject(weights) ? { Passing: 1, Warning: 1, ...weights } : (weights ?? null);
  return { name, id, body: { ...without(given, ['check', 'checks', 'weights', ...withoutEffect]), Weights, Checks } };
}

/** Returns the checks as they are written, in the order of the body's `Checks`. */
export function checksOfService(service: Written, mistake: Mistake): readonly Written[] {
  return parseObjects(service, 'check', mistake).filter((check) => Object.keys(check).length > 0);
}

/** A file calls the id of a check `id`, and a request calls it `CheckID`. */
export function checkBodyOf(check: Written, defaultId: string): Written {
  const CheckID = valueIn(check, 'id') || valueIn(check, 'checkid') || defaultId;
  // Consul does not validate the first status in a file, and GitLab's package writes "failing" for "critical".
  const status = textIn(check, 'status') === 'failing' ? ['status'] : [];
  return { ...without(withPlainBlocks(check), ['id', 'checkid', 'serviceid', 'token', ...status]), CheckID };
}

/** Adds a check to a service. It replaces an earlier check with the same id. */
export function withCheck<T extends Pick<ServiceBody, 'body'>>(service: T, check: Written): T {
  const others = service.body.Checks.filter(({ CheckID }) => CheckID !== check.CheckID);
  return { ...service, body: { ...service.body, Checks: [...others, check] } };
}

/** The objects below a key and below its plural. Consul reads the plural first, which decides the default ids of checks. */
export function parseObjects(object: Written, key: 'service' | 'check', mistake: Mistake): readonly Written[] {
  const values = [...listIn(object, `${key}s`), ...listIn(object, key)];
  if (values.every(isObject)) return values;
  const wrongKey = listIn(object, key).every(isObject) ? `${key}s` : key;
  throw mistake(`"${key}" must be an object, and "${key}s" a list of objects`, object, wrongKey);
}

/** A block is a list of one object, both in HCL and in JSON that was converted from HCL. */
export function listIn(object: Written, key: string): readonly unknown[] {
  return [valueIn(object, key) ?? []].flat();
}

/** Replaces each block that is a list of one object with that object. */
function withPlainBlocks(object: Written): Written {
  const entries = Object.entries(object);
  return Object.fromEntries(
    entries.map(([key, value]) => [key, blocks.includes(plain(key)) ? unwrapped(value) : value]),
  );
}

/** Blocks nest by one level, as the addresses in `tagged_addresses` do. */
function unwrapped(value: unknown): unknown {
  const single = (each: unknown) => (Array.isArray(each) && each.length === 1 && isObject(each[0]) ? each[0] : each);
  const block = single(value);
  return isObject(block) ? Object.fromEntries(Object.entries(block).map(([key, each]) => [key, single(each)])) : block;
}

export function textIn(object: Written, key: string): string {
  const value = valueIn(object, key);
  return typeof value === 'string' ? value : '';
}

export function valueIn(object: Written, key: string): unknown {
  return Object.entries(object).findLast(([each]) => plain(each) === key)?.[1];
}

export function hasAny(object: Written, keys: readonly string[]): boolean {
  return Object.keys(object).some((key) => keys.includes(plain(key)));
}

export function without(object: Written, keys: readonly string[]): Written {
  return Object.fromEntries(Object.entries(object).filter(([key]) => !keys.includes(plain(key))));
}

/** `service_id` and `ServiceID` are the same key. */
export function plain(key: string): string {
  return key.toLowerCase().replaceAll('_', '');
}
