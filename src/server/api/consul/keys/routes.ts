import { posix } from 'node:path';
import { formatList } from '../../../../shared/base/text/formats.ts';
import { RegistryError } from '../../../../shared/replicated/errors.ts';
import { type KeyEntry, type KeyOperation, maxValueBytes } from '../../../../shared/replicated/keys/keys.ts';
import { isWrite } from '../../../../shared/replicated/keys/transactions.ts';
import type { CompatOptions } from '../../api-options.ts';
import type { EndpointSpec, RestReply, RestRequest, ServedRoute } from '../../http/route.ts';
import { type Operation, operations } from '../../operations.ts';
import { partsOf, refuseUnnormalizedWrite } from '../guards.ts';
import {
  consistencyOf,
  lastContactOf,
  localFreshnessOf,
  refuseOtherDatacenter,
  sendText,
  setContactHeaders,
  setIndexHeaders,
  valuesOf,
} from '../requests.ts';
import { bodyOf, protectedRoute } from './protected-route.ts';
import { bufferOf, entryJson, sendList, sendNames } from './responses.ts';
import { indexOf, maxTransactionBytes, parseTransaction, sessionIdOf, unsigned64 } from './transaction-body.ts';

const keysPath = '/v1/kv/';

/** Consul's API for keys and transactions (docs/consul.md). */
export function keyRoutes({ datacenter }: CompatOptions): ServedRoute[] {
  const ofKey = (
    method: EndpointSpec['method'],
    operation: Operation,
    handle: (request: RestRequest, reply: RestReply, key: string) => Promise<void>,
  ) =>
    protectedRoute(method, '/kv/*', operation, maxValueBytes, (request, reply) => {
      const key = keyOrRedirect(request, reply);
      return key === null ? undefined : handle(request, reply, key);
    });
  const write = (stepOf: (request: RestRequest, key: string) => KeyOperation) => {
    return async (request: RestRequest, reply: RestReply, key: string) => {
      refuseOtherDatacenter(request, datacenter);
      const step = stepOf(request, key);
      const result = await request.call.run(operations.writeKeys, [step]);
      const lacksSession = 'session' in step && step.session === '';
      // After `false`, a client would try again with the same session. This error tells it to create a new session.
      const failure = result.isApplied
        ? undefined
        : result.failures.find(({ cause }) => cause === 'invalid-session' || lacksSession);
      if (failure) sendText(reply, 500, failure.what);
      else reply.type('application/json').send(Buffer.from(String(result.isApplied)));
    };
  };
  return [
    ofKey('GET', operations.readKeys, (request, reply, key) => read(request, reply, key, datacenter)),
    ofKey('PUT', operations.writeKeys, write(putStepOf)),
    ofKey('DELETE', operations.writeKeys, write(deleteStepOf)),
    protectedRoute('PUT', '/txn', operations.readKeysAtomically, maxTransactionBytes, (request, reply) => {
      refuseOtherDatacenter(request, datacenter);
      return runTransaction(request, reply);
    }),
  ];
}

/**
 * Takes the key from the URL, because the router drops a slash at the end. Like Consul, it redirects a read with `//`,
 * `.` or `..` to the normalized path, and then returns `null`. The router has already refused invalid percent-encoding.
 */
function keyOrRedirect({ method, url }: RestRequest, reply: RestReply): string | null {
  const { path: encoded, query } = partsOf(url);
  const path = decodeURIComponent(encoded);
  const normalized = posix.normalize(path);
  if (normalized === path) return path.slice(keysPath.length);
  // A key is normalized after its decoding, so `%2F%2F` counts as well.
  refuseUnnormalizedWrite(method, path);
  const location = normalized.split('/').map(encodeURIComponent).join('/') + query;
  reply.status(301).header('location', location).send();
  return null;
}

/** Consul counts these parameters by their presence, so `recurse=false` means the same as `recurse`. */
function has(request: RestRequest, name: string): boolean {
  return valuesOf(request, name).length > 0;
}

function requireKey(key: string): void {
  if (key === '') throw new RegistryError('invalid_parameter', `Missing key name. Add it to the path: ${keysPath}KEY.`);
}

function refuseTogether(request: RestRequest, names: readonly string[]): void {
  const sent = names.filter((name) => has(request, name));
  if (sent.length < 2) return;
  throw new RegistryError('invalid_parameter', `Conflicting flags: ${formatList(sent)}. Send only one of them.`);
}

/** A value that is not a number gets status 400, where Consul 1.7.3 returns 500. */
function parseDigits(request: RestRequest, name: 'cas' | 'flags'): string {
  const digits = unsigned64(valuesOf(request, name)[0] ?? '0');
  if (digits !== null) return digits;
  throw new RegistryError('invalid_parameter', `Invalid value for ?${name}. Use a whole number from 0 to 2^64 - 1.`);
}

async function read(request: RestRequest, reply: RestReply, key: string, datacenter: string): Promise<void> {
  const namesOnly = has(request, 'keys');
  const isPrefix = namesOnly || has(request, 'recurse');
  if (!isPrefix) requireKey(key);
  // Consul also accepts the misspelling, which its first releases had.
  const [separator = ''] = [...valuesOf(request, 'separator'), ...valuesOf(request, 'seperator')];
  const found = await request.call.run(
    operations.readKeys,
    { key, isPrefix, namesOnly, folders: namesOnly && separator !== '' ? { separator } : undefined },
    localFreshnessOf(request, datacenter),
  );
  const { entries, isFiltered } = found;
  setIndexHeaders(reply, found);
  if (isFiltered) reply.header('x-consul-results-filtered-by-acls', 'true');
  const [first] = entries;
  // The root always exists, so its list of names can be empty.
  if (!first && namesOnly && key === '') {
    sendList(reply, [], String);
  } else if (!first) {
    reply.status(404).send();
  } else if (namesOnly) {
    sendNames(reply, entries, key, separator);
  } else if (has(request, 'raw') && !isPrefix) {
    reply.type('text/plain; charset=utf-8').send(bufferOf(first.value));
  } else {
    sendList(reply, entries, entryJson);
  }
}

function putStepOf(request: RestRequest, key: string): KeyOperation {
  requireKey(key);
  refuseTogether(request, ['cas', 'acquire', 'release']);
  const written = { key, value: bodyOf(request), flags: parseDigits(request, 'flags') };
  const [[acquire], [release]] = [valuesOf(request, 'acquire'), valuesOf(request, 'release')];
  if (acquire !== undefined) return { verb: 'lock', ...written, session: sessionIdOf(acquire) };
  if (release !== undefined) return { verb: 'unlock', ...written, session: sessionIdOf(release) };
  if (!has(request, 'cas')) return { verb: 'set', ...written };
  return { verb: 'cas', ...written, index: indexOf(parseDigits(request, 'cas')) };
}

function deleteStepOf(request: RestRequest, key: string): KeyOperation {
  refuseTogether(request, ['cas', 'recurse']);
  if (has(request, 'recurse')) return { verb: 'delete-tree', key };
  requireKey(key);
  if (!has(request, 'cas')) return { verb: 'delete', key };
  return { verb: 'delete-cas', key, index: indexOf(parseDigits(request, 'cas')) };
}

async function runTransaction(request: RestRequest, reply: RestReply): Promise<void> {
  const steps = parseTransaction(bodyOf(request));
  const writes = steps.some(isWrite);
  const result = await (writes
    ? request.call.run(operations.writeKeys, steps)
    : request.call.run(operations.readKeysAtomically, steps, { consistency: consistencyOf(request) }));
  const lastContactMs = lastContactOf(result.stalenessMs ?? null);
  if (!writes) setContactHeaders(reply, lastContactMs);
  // Consul adds these fields to the response of a transaction that only reads. Its index is always 0, and its time is in nanoseconds.
  const contact = `"LastContact":${Math.round(lastContactMs * 1e6)},"KnownLeader":${lastContactMs === 0}`;
  const ofRead = writes ? '' : `,"Index":0,${contact},"ConsistencyLevel":""`;
  if (result.isApplied) {
    const resultJson = (entry: KeyEntry) => `{"KV":${entryJson(entry)}}`;
    sendList(reply, result.entries, resultJson, ['{"Results":', `,"Errors":null${ofRead}}`]);
    return;
  }
  const errors = result.failures.map(({ position, what }) => ({ OpIndex: position, What: what }));
  sendList(reply.status(409), errors, (error) => JSON.stringify(error), ['{"Results":null,"Errors":', `${ofRead}}`]);
}
