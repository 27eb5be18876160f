import { printable } from '../../base/text/printable.ts';
import { warnOnce } from '../../client/calls/warnings.ts';
import type { ManifestClient } from '../../client/index.ts';
import { minUpProblem } from '../../model/drains/minimum-texts.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { ownedBySource } from '../../model/sources/source-errors.ts';
import { usageError } from '../terminal/exit-codes.ts';
import { bodyToSend, changedFields, differencesOf, type FileDifference, hasHiddenParts } from './changed-fields.ts';
import { idRefusal, moveWarning } from './default-ids.ts';
import { copyWarning, hiddenPartsRefusal, updateFor } from './read-records.ts';
import type { FileEntry } from './services-file.ts';

export interface StepOutcome {
  readonly result: 'created' | 'changed' | 'unchanged' | 'rejected';
  /** The fields that differ, as far as a read shows it. */
  readonly changed?: readonly string[];
  /** Only a dry run reports the values. */
  readonly differences?: readonly FileDifference[];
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
  predict(): StepOutcome;
  write(): Promise<StepOutcome>;
}

/** Reads the instances that the entries would replace. */
export async function nativeSteps(
  entries: readonly FileEntry[],
  client: ManifestClient,
  isDryRun = false,
): Promise<readonly Step[]> {
  const listed = await listedInstances(client, entries);
  const refusals = refusalsOf(entries, listed);
  if (refusals.length > 0) return [refusingStep(refusals)];
  return entries.map((entry) => {
    const { name, id } = entry.complete;
    const before = listed.get(`${name}/${id}`);
    const warnings = [
      isDryRun && minUpProblem(entry.complete.metadata),
      before ? moveWarning(entry, before) : copyWarning(entry),
    ];
    return {
      name,
      id,
      hasHiddenParts: hasHiddenParts(entry),
      warning: warnings.filter(Boolean).join(' '),
      predict() {
        if (!before) return { result: 'created' };
        if (before.source !== undefined) throw ownedBySource(before, before.source);
        return predicted(changedFields(entry, before), differencesOf(entry, before));
      },
      write: () => written(client, entry, before),
    };
  });
}

/** One line for each entry that would destroy something which the files do not mention. */
function refusalsOf(entries: readonly FileEntry[], listed: ReadonlyMap<string, InstanceRecord>): readonly string[] {
  const mentioned = new Set(entries.map(({ complete: { name, id } }) => `${name}/${id}`));
  // The registry rejects an entry for the instance of a source by itself.
  const own = [...listed].filter(([, { source }]) => source === undefined);
  // A drain or a weight stays with the id, so it would be lost if the address went to another id.
  const fixed = own.flatMap(([key, record]) =>
    !mentioned.has(key) || record.draining || record.weight !== undefined ? record : [],
  );
  const byKey = new Map(own);
  return entries.flatMap((entry) => {
    const key = `${entry.complete.name}/${entry.complete.id}`;
    const before = byKey.get(key);
    const refusal = idRefusal(entry, before, fixed) ?? (before && hiddenPartsRefusal(entry, before));
    return refusal ? printable(`${key}: ${refusal}`) : [];
  });
}

/** Ends the command before its first write. Ids depend on each other, so applying only some entries would do harm too. */
function refusingStep(refusals: readonly string[]): Step {
  const refuse = (): never => {
    const lines = ['the files would destroy what they do not mention, so nothing was applied:', ...refusals];
    throw usageError(lines.join('\n  '));
  };
  return { name: '', id: '', hasHiddenParts: false, predict: refuse, write: refuse };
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
export function predicted(changed: readonly string[], differences: readonly FileDifference[]): StepOutcome {
  if (changed.length === 0) return { result: 'unchanged' };
  return { result: 'changed', changed, ...(differences.length > 0 && { differences }) };
}

/** A written entry that looks unchanged is sent too, because only the registry sees all of it. An unchanged instance keeps its lease. */
async function written(
  client: ManifestClient,
  entry: FileEntry,
  before: InstanceRecord | undefined,
): Promise<StepOutcome> {
  const update = before && updateFor(entry, before);
  if (update) {
    const changed = changedFields(entry, before);
    if (changed.length > 0) await client.update(update);
    return predicted(changed, []);
  }
  const registered = await client.registerQuietly(bodyToSend(entry, before));
  // An unchanged entry prints no warnings, because a job that applies the same files again would repeat them for ever.
  if (!registered.created && registered.lease_id === before?.lease_id) return { result: 'unchanged' };
  warnOnce(registered);
  if (registered.created) return { result: 'created' };
  return { result: 'changed', changed: before ? changedFields(entry, before) : [] };
}
