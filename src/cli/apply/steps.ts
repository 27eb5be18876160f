import { warnOnce } from '../../client/calls/warnings.ts';
import type { ManifestClient } from '../../client/index.ts';
import { minUpProblem } from '../../model/drains/minimum-texts.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { ownedBySource } from '../../model/sources/source-errors.ts';
import { bodyToSend, changedFields, type Difference, differencesOf, hasHiddenParts } from './changed-fields.ts';
import type { FileEntry } from './services-file.ts';

export interface Outcome {
  readonly result: 'created' | 'changed' | 'unchanged' | 'rejected';
  /** The fields that differ, as far as a read shows it. */
  readonly changed?: readonly string[];
  /** Only a dry run reports the values. */
  readonly differences?: readonly Difference[];
  readonly error?: string;
}

/** What `apply` does with one service of a file. Both methods throw if the service is rejected. */
export interface Step {
  readonly name: string;
  readonly id: string;
  /** Whether a dry run can miss a change, because a check has parts that no read returns. */
  readonly hasHiddenParts: boolean;
  /** A mistake in the entry that the response to `write` does not report. */
  readonly warning?: string | null;
  predict(): Outcome;
  write(): Promise<Outcome>;
}

/** Reads the instances that the entries would replace. */
export async function nativeSteps(
  entries: readonly FileEntry[],
  client: ManifestClient,
  isDryRun = false,
): Promise<readonly Step[]> {
  const listed = await listedInstances(client, entries);
  return entries.map((entry) => {
    const { name, id } = entry.complete;
    const before = listed.get(`${name}/${id}`);
    return {
      name,
      id,
      hasHiddenParts: hasHiddenParts(entry),
      warning: isDryRun ? minUpProblem(entry.complete.metadata) : null,
      predict() {
        if (!before) return { result: 'created' };
        if (before.source !== undefined) throw ownedBySource(before, before.source);
        return predicted(changedFields(entry, before), differencesOf(entry, before));
      },
      write: () => written(client, entry, before),
    };
  });
}

/** The instances of the services that the entries name, by `NAME/ID`. */
export async function listedInstances(
  client: ManifestClient,
  entries: readonly FileEntry[],
): Promise<ReadonlyMap<string, InstanceRecord>> {
  const listed = new Map<string, InstanceRecord>();
  for (const name of new Set(entries.map(({ complete }) => complete.name))) {
    for (const record of await client.getInstances(name)) listed.set(`${name}/${record.id}`, record);
  }
  return listed;
}

/** The outcome of a dry run for an instance that exists. */
export function predicted(changed: readonly string[], differences: readonly Difference[]): Outcome {
  if (changed.length === 0) return { result: 'unchanged' };
  return { result: 'changed', changed, ...(differences.length > 0 && { differences }) };
}

/** An entry that looks unchanged is sent too, because only the registry sees all of it. An unchanged instance keeps its lease. */
async function written(client: ManifestClient, entry: FileEntry, before: InstanceRecord | undefined): Promise<Outcome> {
  const registered = await client.registerQuietly(bodyToSend(entry, before));
  // An unchanged entry prints no warnings, because a job that applies the same files again would repeat them for ever.
  if (!registered.created && registered.lease_id === before?.lease_id) return { result: 'unchanged' };
  warnOnce(registered);
  if (registered.created) return { result: 'created' };
  return { result: 'changed', changed: before ? changedFields(entry, before) : [] };
}
