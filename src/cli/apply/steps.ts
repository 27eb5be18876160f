/**
 * The rule of `apply`: it takes nothing from another owner, and drops nothing silently. An entry that would take an instance
 * from another environment, or the lease from a program, is refused before the first write. A lookup that ends, and a field
 * that cannot take effect, get a warning.
 */

import { warnOnce } from '../../client/calls/warnings.ts';
import type { ManifestClient } from '../../client/index.ts';
import { inParallel } from '../../shared/base/in-parallel.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { minUpProblem } from '../../shared/model/drains/minimum-texts.ts';
import { takenIdError } from '../../shared/model/environment-errors.ts';
import { ownedBySource } from '../../shared/model/sources/source-errors.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { takesForeignId } from '../../shared/replicated/taken-ids.ts';
import { inAllEnvironments } from '../options/command-client.ts';
import { emptyVariableWarning } from '../options/command-environment.ts';
import { parallelRequests } from '../terminal/bulk-work.ts';
import { usageError } from '../terminal/exit-codes.ts';
import type { BatchedWrites } from './batched-writes.ts';
import { bodyToSend, changedFields, differencesOf, type FileDifference, hasHiddenParts } from './changed-fields.ts';
import { leftBehindWarning, moveWarning, replacementRefusal, replacementWarning, twinRefusal } from './default-ids.ts';
import type { Findable } from './lookups.ts';
import { maintenanceFor, readOnlyWarnings } from './read-only-fields.ts';
import { copyWarning, hiddenPartsRefusal, nullWarning, updateFor } from './read-records.ts';
import { leaseRefusal, leaseWarning, withLease } from './running-programs.ts';
import type { FileEntry } from './services-file.ts';

export interface StepOutcome {
  readonly result: 'created' | 'changed' | 'unchanged' | 'rejected';
  /** The name that the registry has chosen, which replaces that of the step. */
  readonly name?: string;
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
  /** This field says whether the step ends the command, so that no other step may begin. */
  readonly isRefusal?: true;
  /** The services whose earlier steps must be written first. */
  readonly follows?: readonly string[];
  /** Steps that name the same thing here are written in their order. */
  readonly shares?: readonly string[];
  predict(): StepOutcome;
  write(): Promise<StepOutcome>;
}

/** Reads the instances that the entries would replace. */
export async function nativeSteps(
  given: readonly FileEntry[],
  client: ManifestClient,
  batches: BatchedWrites,
  isDryRun = false,
): Promise<readonly Step[]> {
  const names = given.map(({ complete }) => complete.name);
  const listed = await listedInstances(client, names);
  const entries = given.map((entry) => withLease(entry, listed.get(keyOf(entry.complete))));
  const remaining = remainingByName(entries, listed);
  const refusals = refusalsOf(entries, listed);
  if (refusals.length > 0) return [refusingStep(refusals)];
  const mentioned = new Set(entries.map(({ complete }) => keyOf(complete)));
  const unmentioned = byName([...listed.values()].filter((record) => !mentioned.has(keyOf(record))));
  return entries.map((entry) => {
    const { name, id, metadata } = entry.complete;
    const before = listed.get(keyOf(entry.complete));
    const warnings = [
      isDryRun && minUpProblem(metadata),
      emptyVariableWarning(metadata.environment),
      !before && entry.hasDefaultId && leftBehindWarning(entry.complete, unmentioned.get(name) ?? []),
      ...warningsOf(entry, before, remaining.get(name) ?? []),
    ];
    return {
      name,
      id,
      hasHiddenParts: hasHiddenParts(entry),
      warning: printable(warnings.filter(Boolean).join(' ')),
      // The registry can require the dependencies, and allows a drain only while enough instances are up.
      follows: [...(metadata.dependencies ?? []), ...(!before && maintenanceFor(entry) ? [name] : [])],
      predict() {
        if (!before) return { result: 'created' };
        if (before.source !== undefined) throw ownedBySource(before, before.source);
        return predicted(changesOf(entry, before), differencesOf(entry, before));
      },
      write: () => written(client, batches, entry, before),
    };
  });
}

const keyOf = ({ name, id }: Pick<InstanceRecord, 'name' | 'id'>): string => `${name}/${id}`;

/** The instances of each service after all entries are applied. */
function remainingByName(
  entries: readonly FileEntry[],
  listed: ReadonlyMap<string, InstanceRecord>,
): ReadonlyMap<string, readonly Findable[]> {
  const all = [...listed.values(), ...entries.map(({ complete }) => complete)];
  return byName(new Map(all.map((each) => [keyOf(each), each])).values());
}

function byName<T extends Pick<InstanceRecord, 'name'>>(instances: Iterable<T>): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>();
  for (const each of instances) {
    const group = groups.get(each.name) ?? [];
    group.push(each);
    groups.set(each.name, group);
  }
  return groups;
}

function changesOf(entry: FileEntry, before: InstanceRecord): readonly string[] {
  const update = updateFor(entry, before);
  return changedFields(entry, before).filter((field) => !update || field in update);
}

function warningsOf(
  entry: FileEntry,
  before: InstanceRecord | undefined,
  remaining: readonly Findable[],
): readonly (string | undefined)[] {
  if (!before) return [copyWarning(entry), leaseWarning(entry, before, true), ...readOnlyWarnings(entry, before)];
  // The registry rejects this entry.
  if (before.source !== undefined) return [];
  const update = updateFor(entry, before);
  return [
    entry.hasDefaultId ? replacementWarning(entry.complete, before, remaining) : moveWarning(entry.complete, before),
    leaseWarning(entry, before, changesOf(entry, before).length > 0),
    update && nullWarning(entry, before, update),
    ...readOnlyWarnings(entry, before),
  ];
}

/** One line for each entry that would destroy something which the files do not mention. */
function refusalsOf(entries: readonly FileEntry[], listed: ReadonlyMap<string, InstanceRecord>): readonly string[] {
  const mentioned = new Set(entries.map(({ complete }) => keyOf(complete)));
  const siblings = byName(entries.map(({ complete }) => complete));
  // The registry rejects an entry for the instance of a source by itself.
  const own = [...listed].filter(([, { source }]) => source === undefined);
  // A drain or a weight stays with the id, so it would be lost if the address went to another id.
  const fixed = own.flatMap(([key, record]) =>
    !mentioned.has(key) || record.draining || record.weight !== undefined ? record : [],
  );
  const byKey = new Map(own);
  return entries.flatMap((entry) => {
    const { complete, hasDefaultId } = entry;
    const key = keyOf(complete);
    const before = byKey.get(key);
    const refusal =
      (before && leaseRefusal(entry, before)) ||
      (hasDefaultId && twinRefusal(complete, before, fixed)) ||
      (hasDefaultId && before && replacementRefusal(complete, before, siblings.get(complete.name) ?? [])) ||
      (before && takenIdRefusal(entry, before)) ||
      (before && hiddenPartsRefusal(entry, before));
    return refusal ? printable(`${key}: ${refusal}`) : [];
  });
}

/** The registry would refuse this entry too, but only after the entries before it are written. */
function takenIdRefusal(entry: FileEntry, before: InstanceRecord): string | undefined {
  const isRefused = !updateFor(entry, before) && takesForeignId(entry.complete, before);
  return isRefused ? takenIdError(entry.complete, before).message : undefined;
}

/** Ends the command before its first write. Ids depend on each other, so applying only some entries would do harm too. */
function refusingStep(refusals: readonly string[]): Step {
  const refuse = (): never => {
    const lines = ['the files would destroy what they do not mention, so nothing was applied:', ...refusals];
    throw usageError(lines.join('\n  '));
  };
  return { name: '', id: '', hasHiddenParts: false, isRefusal: true, predict: refuse, write: refuse };
}

/** The instances of these services, by `NAME/ID`. */
export async function listedInstances(
  client: ManifestClient,
  names: readonly string[],
): Promise<ReadonlyMap<string, InstanceRecord>> {
  const wanted = new Set(names);
  const records = (await isListCheaper(client, wanted.size))
    ? (await client.list()).filter(({ name }) => wanted.has(name))
    : (await inParallel([...wanted], parallelRequests, (name) => client.getInstances(name))).flat();
  return new Map(records.map((record) => [keyOf(record), record]));
}

/** One request costs about as much as reading this many instances. */
const instancesPerRequest = 30;

async function isListCheaper(client: ManifestClient, lookups: number): Promise<boolean> {
  if (lookups <= parallelRequests) return false;
  const { total } = (await client.calls.list({ ...inAllEnvironments({}), limit: 1 })).value;
  return total < instancesPerRequest * lookups;
}

/** The outcome of a dry run for an instance that exists. */
export function predicted(changed: readonly string[], differences: readonly FileDifference[]): StepOutcome {
  if (changed.length === 0) return { result: 'unchanged' };
  return { result: 'changed', changed, ...(differences.length > 0 && { differences }) };
}

/** A written entry that looks unchanged is sent too, because only the registry sees all of it. An unchanged instance keeps its lease. */
async function written(
  client: ManifestClient,
  batches: BatchedWrites,
  entry: FileEntry,
  before: InstanceRecord | undefined,
): Promise<StepOutcome> {
  const update = before && updateFor(entry, before);
  if (update) {
    const changed = changesOf(entry, before);
    if (changed.length > 0) await batches.alone(() => client.update(update));
    return predicted(changed, []);
  }
  const body = bodyToSend(entry, before);
  const registered = await batches.send(body, () => client.registerQuietly(body));
  // An unchanged entry prints no warnings, because a job that applies the same files again would repeat them for ever.
  if (!registered.created && registered.lease_id === before?.lease_id) return { result: 'unchanged' };
  warnOnce(registered);
  if (!registered.created) return { result: 'changed', changed: before ? changedFields(entry, before) : [] };
  const maintenance = maintenanceFor(entry);
  if (maintenance) await batches.alone(() => client.setMaintenance(maintenance));
  return { result: 'created' };
}
