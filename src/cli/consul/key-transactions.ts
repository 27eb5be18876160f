/** This file reads and writes keys with transactions, because a URL cannot carry every key, such as `a/../b`. */

import { z } from 'zod';
import { type ConsulApi, type ConsulResponse, readBody } from '../../sync/consul/consul-api.ts';
import { OriginError } from '../../sync/origin-error.ts';

/** `Value` stays in base64, and `Flags` stays in digits. */
const entry = z.object({
  Key: z.string(),
  Value: z.string().nullable(),
  Flags: z.string().regex(/^\d+$/),
  ModifyIndex: z.number().default(0),
  Session: z.string().optional(),
});

export type Entry = z.output<typeof entry>;

/** A write with an `Index` succeeds only if the key still has that index. The index of a missing key is 0. */
export type KeyWrite = Pick<Entry, 'Key' | 'Value' | 'Flags'> & { readonly Index?: number };

const results = z.object({ Results: z.array(z.object({ KV: entry })).nullable() });
const failures = z.object({ Errors: z.array(z.object({ OpIndex: z.int() })) });

/**
 * Returns the entries that exist, and that the token may read.
 * @param Verb `get-or-empty` needs fewer requests if keys are missing, but older releases of Consul lack it
 */
export async function fetchEntries(
  api: ConsulApi,
  names: readonly string[],
  Verb: 'get' | 'get-or-empty',
): Promise<Entry[]> {
  if (names.length === 0) return [];
  const response = await api.send({
    method: 'PUT',
    path: '/v1/txn',
    body: names.map((Key) => ({ KV: { Verb, Key } })),
  });
  if (response.status === 403 && Verb === 'get') return [];
  api.throwIfUnusable(response);
  const found = readBody(withFlagsAsText(response), results);
  if (found) return (found.Results ?? []).flatMap(({ KV }) => (Verb === 'get' || KV.ModifyIndex > 0 ? KV : []));
  // One missing key fails the whole read with status 409, so the read is repeated without the failed steps.
  const failed = response.status === 409 ? readBody({ ...response, status: 200 }, failures)?.Errors : undefined;
  const others = names.filter((_name, position) => !failed?.some(({ OpIndex }) => OpIndex === position));
  if (others.length < names.length) return fetchEntries(api, others, Verb);
  const message = `${api.url} responded to /v1/txn with status ${response.status}, but not as Consul does`;
  throw new OriginError(message, 'unexpected');
}

/** `JSON.parse` would round flags above 2^53. The pattern cannot match inside a string, where quotes are escaped. */
function withFlagsAsText({ status, text }: ConsulResponse): ConsulResponse {
  return { status, text: text.replace(/"Flags":\s*(\d+)/g, '"Flags":"$1"') };
}

export function writeEntries(api: ConsulApi, writes: readonly KeyWrite[]): Promise<ConsulResponse> {
  const steps = writes.map(({ Key, Value, Flags, Index }) => {
    const fields = JSON.stringify({ Verb: Index === undefined ? 'set' : 'cas', Key, Value, Index });
    return `{"KV":{"Flags":${Flags},${fields.slice(1)}}`;
  });
  return api.call({ method: 'PUT', path: '/v1/txn', json: `[${steps.join(',')}]` });
}
