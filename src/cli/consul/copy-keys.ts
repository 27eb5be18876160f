/**
 * This file copies the keys of a Consul. Each key is written together with a record of its content, so that a repetition
 * can skip the keys that have been changed or deleted in Manifest. No message contains a value.
 */

import { createHash } from 'node:crypto';
import { z } from 'zod';
import { batchesOf } from '../../shared/base/batches.ts';
import { importRecordPrefix } from '../../shared/model/keys/import-records.ts';
import { type KeyRights, mayWriteKey } from '../../shared/model/keys/key-rights.ts';
import { maxKeyBytes, maxOperationsOfOlderReleases } from '../../shared/replicated/keys/keys.ts';
import { type ConsulApi, type ConsulResponse, readBody } from '../../sync/consul/consul-api.ts';
import { isFiltered } from '../../sync/consul/consul-reads.ts';
import { OriginError } from '../../sync/origin-error.ts';
import { inBulk } from '../terminal/bulk-work.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { CommandError, type ExitCode, exitCodes, originExitCodes } from '../terminal/exit-codes.ts';
import { type Entry, fetchEntries, type KeyWrite, writeEntries } from './key-transactions.ts';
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

const parallelBatches = 2;
const maxShownNewer = 100;

const effect = 'A program that reads a missing key gets 404, and can start without its configuration.';

const identity = z.object({ kind: z.string(), admin: z.boolean(), write_keys: z.array(z.string()).optional() });

export interface KeysSettings {
  /** This field says whether the keys of Consul also replace those that have been changed or deleted in Manifest. */
  readonly overwrites: boolean;
  readonly io: CommandIo;
}

/** The writes for one key, which succeed or fail together. */
interface Copy {
  readonly key: string;
  readonly writes: readonly KeyWrite[];
}

/** @param manifest `null` for a dry run, which reads no value */
export async function copyKeys(
  consul: ConsulApi,
  manifest: ConsulApi | null,
  settings: KeysSettings,
): Promise<KeysReport> {
  const report: KeysReport = { copied: [], warnings: [] };
  const names = await namesIn(consul, report);
  if (names.length === 0) return manifest ? report : { copied: [], warnings: report.warnings };
  if (!manifest) {
    const warning =
      'A dry run does not find out whether your token of Manifest may write the keys, and which keys are newer in Manifest.';
    return { copied: names, warnings: [...report.warnings, warning] };
  }
  try {
    await copy(await writableOf(names, manifest, report), consul, manifest, settings, report);
  } catch (error) {
    if (error instanceof CommandError) return { ...report, failure: error };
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
  if (isFiltered(response)) {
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

async function copy(
  names: string[],
  consul: ConsulApi,
  manifest: ConsulApi,
  { overwrites, io }: KeysSettings,
  report: KeysReport,
): Promise<void> {
  const [unread, newer]: [string[], string[]] = [[], []];
  const write = async (copies: readonly Copy[]): Promise<void> => {
    const writes = copies.flatMap((each) => each.writes);
    const response = writes.length > 0 ? await writeTogether(manifest, writes) : undefined;
    const keys = copies.map(({ key }) => key);
    if (!response || response.status === 200) return void report.copied.push(...keys);
    // One invalid key fails its whole transaction, so the keys are sent again one by one.
    if (copies.length > 1) for (const each of copies) await write([each]);
    else if (response.status === 409 && response.text.includes('index is stale')) newer.push(...keys);
    else {
      const why = `Manifest responded with status ${response.status}: ${response.text.trim().slice(0, 300)}`;
      leaveOut(report, keys, why);
    }
  };
  const run = async (wanted: readonly string[]) => {
    const entries = await fetchEntries(consul, wanted, 'get');
    unread.push(...wanted.filter((name) => !entries.some(({ Key }) => Key === name)));
    // The write reports a name that is too long, which would fail this whole read.
    const valid = entries.flatMap(({ Key }) => (Buffer.byteLength(Key) > maxKeyBytes ? [] : [Key, recordKeyOf(Key)]));
    const listed = new Map((await fetchEntries(manifest, valid, 'get-or-empty')).map((each) => [each.Key, each]));
    const copies = entries.flatMap((each) => {
      const writes = writesFor(each, listed, overwrites);
      if (!writes) newer.push(each.Key);
      return writes ? { key: each.Key, writes } : [];
    });
    const sizeOf = ({ writes }: Copy) =>
      writes.reduce((sum, { Key, Value }) => sum + Key.length + (Value?.length ?? 0), 0);
    for (const part of batchesOf(copies, { maxItems: copies.length, maxSize: charactersPerWrite, sizeOf }))
      await write(part);
  };
  const batches = batchesOf(names, { maxItems: maxOperationsOfOlderReleases, maxSize: names.length, sizeOf: () => 1 });
  try {
    await inBulk(batches, io, { unit: 'keys', limit: parallelBatches, sizeOf: ({ length }) => length, run });
  } finally {
    report.copied.sort();
    const fix = "To replace them with Consul's keys, add --overwrite.";
    if (newer.length > 0)
      report.warnings.push(
        `Skipped keys ${namesText(newer.sort(), maxShownNewer)}. They were changed or deleted in Manifest. ${fix}`,
      );
  }
  if (unread.length === 0) return;
  // A key that was deleted during the import, such as that of a lock, is not left behind.
  const remaining = new Set(await namesIn(consul, report));
  const forbidden = unread.filter((name) => remaining.has(name)).sort();
  leaveOut(report, forbidden, 'CONSUL_HTTP_TOKEN may not read them.', exitCodes.unauthorized);
}

/** The longest value leaves no room for its record. The record then follows, and a repetition adds it if it is missing. */
async function writeTogether(manifest: ConsulApi, writes: readonly KeyWrite[]): Promise<ConsulResponse> {
  const response = await writeEntries(manifest, writes);
  if (response.status !== 413 || writes.length !== 2) return response;
  const ofKey = await writeEntries(manifest, writes.slice(0, 1));
  return ofKey.status === 200 ? writeEntries(manifest, writes.slice(1)) : ofKey;
}

/**
 * @param listed the keys and the records that Manifest has
 * @returns `null` if the key is newer in Manifest than its last copy
 */
function writesFor(wanted: Entry, listed: ReadonlyMap<string, Entry>, overwrites: boolean): KeyWrite[] | null {
  const [current, recordKey] = [listed.get(wanted.Key), recordKeyOf(wanted.Key)];
  const [ofConsul, ofManifest, recorded] = [
    digestOf(wanted),
    current && digestOf(current),
    listed.get(recordKey)?.Value,
  ];
  const record = recorded === ofConsul ? [] : [{ Key: recordKey, Value: ofConsul, Flags: '0' }];
  if (ofManifest === ofConsul) return record;
  if (overwrites) return [wanted, ...record];
  // A missing key without a record is untouched too.
  const isUntouched = ofManifest === recorded && !current?.Session;
  return isUntouched ? [{ ...wanted, Index: current?.ModifyIndex ?? 0 }, ...record] : null;
}

function digestOf({ Flags, Value }: Entry): string {
  return createHash('sha256')
    .update(`${Flags} ${Value ?? ''}`)
    .digest('base64');
}

/** The record of a very long key keeps the start of the key, which decides the rights, and ends with a hash. */
function recordKeyOf(key: string): string {
  const whole = importRecordPrefix + key;
  if (Buffer.byteLength(whole) <= maxKeyBytes) return whole;
  return [...whole].slice(0, maxKeyBytes / 5).join('') + createHash('sha256').update(key).digest('hex');
}
