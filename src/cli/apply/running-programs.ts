/** An instance that is not permanent belongs to the program that has registered it. Only its lease shows when that program ends. */

import { needsHeartbeats } from '../../shared/replicated/checks/checks.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { sharesAddress } from './lookups.ts';
import { updateFor } from './read-records.ts';
import type { FileEntry } from './services-file.ts';

const isRecordOfProgram = ({ given }: FileEntry): boolean => 'revision' in given && !('permanent' in given);

/** Returns the entry without the default `permanent`, if it is the record of a program that is still registered. */
export function withLease(entry: FileEntry, before: InstanceRecord | undefined): FileEntry {
  if (!before || before.permanent || !isRecordOfProgram(entry)) return entry;
  const [body, complete] = [entry.body, entry.complete];
  return { ...entry, body: { ...body, permanent: undefined }, complete: { ...complete, permanent: undefined } };
}

/** Why an entry must not change the instance of a program, or `undefined` if an update can carry it out. */
export function leaseRefusal(entry: FileEntry, before: InstanceRecord): string | undefined {
  if (before.permanent || (!entry.hasDefaultId && updateFor(entry, before))) return undefined;
  // Without heartbeats, only its checks show the health of an instance, as they do for a permanent one.
  if (!needsHeartbeats(before) && (!entry.hasDefaultId || sharesAddress(entry.complete, before))) return undefined;
  return (
    'A program has registered this instance, and the entry would end its lease. Give the entry another id, or deregister ' +
    'the instance first. To change only its version, interfaces or metadata, use "update".'
  );
}

/** Says what an entry means for the heartbeats of an instance, if that is not obvious. */
export function leaseWarning(
  entry: FileEntry,
  before: InstanceRecord | undefined,
  isChanged: boolean,
): string | undefined {
  if (!before) {
    return isRecordOfProgram(entry) && entry.given.source === undefined
      ? 'The record is that of a program, but the new instance is permanent, and stays listed when the program ends.'
      : undefined;
  }
  if (!before.permanent)
    return isChanged ? 'The program of this instance undoes the change when it registers again.' : undefined;
  return needsHeartbeats(before) && !needsHeartbeats(entry.complete)
    ? 'The entry has no TTL check, so the instance no longer fails when its heartbeats stop.'
    : undefined;
}
