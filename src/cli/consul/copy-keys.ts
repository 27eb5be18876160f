/**
 * This file copies the keys of a Consul. It uses transactions on both sides, because a URL cannot carry every key, such
 * as `a/../b`. No message contains a value.
 */

import { z } from 'zod';
import { type KeyRights, mayWriteKey } from '../../shared/model/keys/key-rights.ts';
import { maxOperationsOfOlderReleases } from '../../shared/replicated/keys/keys.ts';
import { type ConsulApi, type ConsulResponse, JsonText, readBody } from '../../sync/consul/consul-api.ts';
import { OriginError } from '../../sync/origin-error.ts';
import { CommandError, type ExitCode, exitCodes, originExitCodes } from '../terminal/exit-codes.ts';
import { namesText } from './leftovers.ts';

export interface KeysReport {
  /** The keys that were copied, or that would be copied in a dry run. */
  readonly copied: string[];
  readonly warnings: string[];
  /** It is set if the import has left a key behind, or cannot tell. The warnings name the keys and the causes. */
  failure?: CommandError;
}

/** A write has at most this many characters of values, unless it has only one key. */
const charactersPerWrite = 256 * 1024;

const effect = 'A program that reads a missing key gets 404, and can start without its configuration.';

const identity = z.object({ kind: z.string(), admin: z.boolean(), write_keys: z.array(z.string()).optional() });

/** `Value` stays in base64, and `Flags` stays in digits. The schema drops the session of a locked key. */
const entry = z.object({ Key: z.string(), Value: z.string().nullable(), Flags: z.string().regex(/^\d+$/) });
type Entry = z.output<typeof entry>;

const results = z.object({ Results: z.array(z.object({ KV: entry })).nullable() });
const failures = z.object({ Errors: z.array(z.object({ OpIndex: z.int() })) });

/** @param manifest `null` for a dry run, which reads no value */
export async function copyKeys(consul: ConsulApi, manifest: ConsulApi | null): Promise<KeysReport> {
  const report: KeysReport = { copied: [], warnings: [] };
  const names = await namesIn(consul, report);
  if (names.length === 0) return manifest ? report : { copied: [], warnings: report.warnings };
  if (!manifest) {
    const warning = 'A dry run does not find out whether your token of Manifest may write the keys.';
    return { copied: names, warnings: [...report.warnings, warning] };
  }
  try {
    await copy(await writableOf(names, manifest, report), consul, manifest, report);
  } catch (error) {
    if (!(error instanceof OriginError)) throw error;
    const message = `the import stopped after ${report.copied.length} of ${names.length} keys: ${error.message}`;
    report.failure = failureOf(message, originExitCodes[error.failure]);
  }
  return report;
}

function failureOf(message: string, exitCode: ExitCode): CommandError {
  return new CommandError(message, exitCode, 'remove the cause and repeat the import, or add --no-keys');
}

function noteIncomplete(report: KeysReport, warning: string, exitCode: ExitCode): void {
  report.warnings.push(warning);
  report.failure ??= failureOf('not all keys were copied, for the reasons in the warnings above', exitCode);
}

function leaveOut(
  report: KeysReport,
  names: readonly string[],
  reason: string,
  exitCode: ExitCode = exitCodes.failure,
): void {
  if (names.length > 0) noteIncomplete(report, `Not copied: keys ${namesText(names)}. ${reason}`, exitCode);
}

async function namesIn(consul: ConsulApi, report: KeysReport): Promise<string[]> {
  const response = await consul.attempt({ method: 'GET', path: '/v1/kv/?keys' });
  const fix = 'Set CONSUL_HTTP_TOKEN to a token that may list and read keys.';
  if (response.headers?.get('x-consul-results-filtered-by-acls') === 'true') {
    noteIncomplete(report, `Consul hides some of its keys. ${fix} ${effect}`, exitCodes.unauthorized);
  }
  const names = response.status === 404 ? [] : readBody(response, z.array(z.string()));
  if (names) return names;
  const why = response.status === 0 ? response.text : `status ${response.status}`;
  const cause = `Consul did not list its keys (${why}). If it has any, they are not copied.`;
  if (response.status === 403) noteIncomplete(report, `${cause} ${fix} ${effect}`, exitCodes.unauthorized);
  else noteIncomplete(report, `${cause} ${effect}`, exitCodes.failure);
  return [];
}

/** Returns the keys that Manifest will accept from this token, so that no other value is read from Consul. */
async function writableOf(names: string[], manifest: ConsulApi, report: KeysReport): Promise<string[]> {
  const rights: KeyRights & { kind?: string } = (await manifest.read('/v1/whoami', identity)) ?? { admin: false };
  const forbidden = names.filter((name) => !mayWriteKey(rights, name));
  const fix = "Use a token from \"chora-manifest token create NAME --write '*' --write-keys ''\".";
  leaveOut(report, forbidden, `Your token of Manifest may not write them. ${fix} ${effect}`, exitCodes.unauthorized);
  if (rights.kind === 'anonymous' && forbidden.length === 0) {
    report.warnings.push('This cluster needs no token, so each of its clients can read the keys: see docs/access.md.');
  }
  return names.filter((name) => mayWriteKey(rights, name));
}

async function copy(names: string[], consul: ConsulApi, manifest: ConsulApi, report: KeysReport): Promise<void> {
  const unread: string[] = [];
  const write = async (entries: readonly Entry[]): Promise<void> => {
    const response = await manifest.call({ method: 'PUT', path: '/v1/txn', body: transactionOf(entries) });
    const keys = entries.map(({ Key }) => Key);
    if (response.status === 200) return void report.copied.push(...keys);
    // One invalid key fails its whole transaction, so the keys are sent again one by one.
    if (entries.length > 1) for (const each of entries) await write([each]);
    else {
      leaveOut(
        report,
        keys,
        `Manifest responded with status ${response.status}: ${response.text.trim().slice(0, 300)}`,
      );
    }
  };
  for (let start = 0; start < names.length; start += maxOperationsOfOlderReleases) {
    const wanted = names.slice(start, start + maxOperationsOfOlderReleases);
    const entries = await fetchEntries(consul, wanted);
    unread.push(...wanted.filter((name) => !entries.some(({ Key }) => Key === name)));
    for (const part of partsOf(entries)) await write(part);
  }
  if (unread.length === 0) return;
  // A key that was deleted during the import, such as that of a lock, is not left behind.
  const remaining = new Set(await namesIn(consul, report));
  const forbidden = unread.filter((name) => remaining.has(name));
  leaveOut(report, forbidden, 'CONSUL_HTTP_TOKEN may not read them.', exitCodes.unauthorized);
}

/** Returns the entries that still exist, and that the token may read. */
async function fetchEntries(consul: ConsulApi, names: readonly string[]): Promise<Entry[]> {
  if (names.length === 0) return [];
  const body = names.map((Key) => ({ KV: { Verb: 'get', Key } }));
  const response = await consul.send({ method: 'PUT', path: '/v1/txn', body });
  if (response.status === 403) return [];
  consul.throwIfUnusable(response);
  const found = readBody(withFlagsAsText(response), results);
  if (found) return found.Results?.map(({ KV }) => KV) ?? [];
  // One missing key fails the whole read with status 409, so the read is repeated without the failed steps.
  const failed = response.status === 409 ? readBody({ ...response, status: 200 }, failures)?.Errors : undefined;
  const others = names.filter((_name, position) => !failed?.some(({ OpIndex }) => OpIndex === position));
  if (others.length < names.length) return fetchEntries(consul, others);
  const message = `${consul.url} responded to /v1/txn with status ${response.status}, but not as Consul does`;
  throw new OriginError(message, 'unexpected');
}

/** `JSON.parse` would round flags above 2^53. The pattern cannot match inside a string, where quotes are escaped. */
function withFlagsAsText({ status, text }: ConsulResponse): ConsulResponse {
  return { status, text: text.replace(/"Flags":\s*(\d+)/g, '"Flags":"$1"') };
}

function transactionOf(entries: readonly Entry[]): JsonText {
  const steps = entries.map(
    ({ Key, Value, Flags }) =>
      `{"KV":{"Verb":"set","Key":${JSON.stringify(Key)},"Value":${JSON.stringify(Value)},"Flags":${Flags}}}`,
  );
  return new JsonText(`[${steps.join(',')}]`);
}

function* partsOf(entries: readonly Entry[]): Generator<readonly Entry[]> {
  let part: Entry[] = [];
  let characters = 0;
  for (const each of entries) {
    const length = each.Value?.length ?? 0;
    if (part.length > 0 && characters + length > charactersPerWrite) {
      yield part;
      [part, characters] = [[], 0];
    }
    part.push(each);
    characters += length;
  }
  if (part.length > 0) yield part;
}
