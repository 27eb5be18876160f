/**
 * The registry ignores the fields of a record that no registration can set. `apply` gives a new instance the drain and the
 * weight of its record, and warns about each other field whose value the instance will not have.
 */

import { serverOf } from '../../shared/replicated/drains/servers.ts';
import { defaultWeight, shownOf } from '../../shared/replicated/maintenance.ts';
import type { InstanceRecord, MaintenanceUpdate } from '../../shared/replicated/records.ts';
import { clientFields, operatorFields } from '../../shared/replicated/stored/fields.ts';
import { sortedJson } from '../../shared/replicated/validation/json-values.ts';
import type { FileEntry } from './services-file.ts';

/** These fields only say when and how a record was read, or follow from its other fields. */
const stamps = ['revision', 'lease_id', 'leader_token', 'registered_at', 'last_heartbeat', 'changed', 'process'];

/** The results of a check in a record. */
const checkResults = ['status', 'output'];

/** These fields say who reaches an instance. They depend on the reader and on other instances, so a copy never has to match. */
const reachFields = ['claims', 'shared_with', 'caller'];

type Settings = Pick<MaintenanceUpdate, 'draining' | 'weight'>;

function settingsOf({ draining = false, weight = defaultWeight }: Settings): Settings {
  return shownOf({ draining, weight });
}

/** Returns the request that gives a new instance the drain and the weight of its record, if it has any. */
export function maintenanceFor({ given, complete }: FileEntry): MaintenanceUpdate | undefined {
  const { name, id } = complete;
  // The drain of a worker would reach the running workers of its server.
  const settings = settingsOf(serverOf(complete) ? { ...given, draining: false } : given);
  if (Object.keys(settings).length === 0) return undefined;
  // The instance has not served before, so its drain takes nothing from a minimum.
  return { name, id, ...settings, ...(settings.draining && { force: true, reason: 'drained in the applied record' }) };
}

/** @param before the listed instance, if there is one */
export function readOnlyWarnings(entry: FileEntry, before: InstanceRecord | undefined): readonly string[] {
  const ignored = [...ignoredFields(entry, before), ...ignoredResults(entry)];
  const [verb, pronoun] = ignored.length > 1 ? ['have', 'them'] : ['has', 'it'];
  return [
    ...(ignored.length > 0 ? [`${ignored.join(', ')} ${verb} no effect, because no file can set ${pronoun}.`] : []),
    ...maintenanceWarnings(entry, before),
  ];
}

function ignoredFields({ given, complete }: FileEntry, before: InstanceRecord | undefined): readonly string[] {
  const handled: readonly string[] = [
    ...clientFields,
    ...operatorFields,
    ...('revision' in given ? [...stamps, ...reachFields] : []),
  ];
  // The checks of a new instance decide its status, and a record from the history can be that of a removal.
  const isStatusOpen = given.status === 'down' || (!before && complete.checks !== undefined && 'revision' in given);
  const actual = new Map(Object.entries({ status: 'up', ...before, ...(isStatusOpen && { status: given.status }) }));
  return Object.keys(given).filter(
    (field) => !handled.includes(field) && sortedJson([given[field]]) !== sortedJson([actual.get(field)]),
  );
}

/** A check from a read has `since`. In any other check, somebody has written the result in the hope that it counts. */
function ignoredResults({ body: { checks = [] } }: FileEntry): readonly string[] {
  return checks.flatMap((check, at) =>
    'since' in check ? [] : checkResults.flatMap((field) => (field in check ? `checks.${at}.${field}` : [])),
  );
}

/** A listed instance keeps its settings, because an operator may have changed them since the record was read. */
function maintenanceWarnings({ given, complete }: FileEntry, before: InstanceRecord | undefined): readonly string[] {
  if (!before && given.draining && serverOf(complete))
    return ['draining has no effect, because a worker drains only with its server.'];
  if (!before)
    return given.draining ? ['The new instance is drained, like its record, until you run "drain --undo".'] : [];
  const [wanted, actual] = [settingsOf(given), settingsOf(before)];
  const kept = 'revision' in given ? operatorFields.filter((field) => wanted[field] !== actual[field]) : [];
  const texts = {
    draining: actual.draining ? 'The instance stays drained' : 'The instance is not drained',
    weight: `The instance keeps the weight ${actual.weight ?? defaultWeight}`,
  };
  return kept.map((field) => `${texts[field]}, although the record says otherwise. Change that with "drain".`);
}
