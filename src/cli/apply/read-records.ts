/**
 * An entry can be a record from `get`, `list` or `history`. Such a record lacks what no read returns: the headers and bodies
 * of checks, and the data that only Consul's API shows. A registration would remove these parts, and an update keeps them.
 */

import { mergePatch } from '../../shared/base/merge-patch.ts';
import { patchBetween } from '../../shared/model/patches.ts';
import { owningNodeKey } from '../../shared/replicated/access/node-limits.ts';
import type { InstanceRecord, InstanceUpdate } from '../../shared/replicated/records.ts';
import { updatableFields } from '../../shared/replicated/stored/fields.ts';
import { sortedJson } from '../../shared/replicated/validation/json-values.ts';
import { canHaveHiddenParts, changedFields, differencesBetween } from './changed-fields.ts';
import type { FileEntry } from './services-file.ts';

const endsWithUuid = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

/** Only the hash in its id shows that an instance comes from Consul's API. */
const isOfConsul = ({ id, permanent }: Pick<InstanceRecord, 'id' | 'permanent'>): boolean =>
  permanent === true && /-[\da-f]{12}$/.test(id) && !endsWithUuid.test(id);

/** The update that applies a record that was read. It is `undefined` if the entry needs a registration. */
export function updateFor(entry: FileEntry, before: InstanceRecord): InstanceUpdate | undefined {
  const { body, complete } = entry;
  const isRead = 'revision' in body || incompleteChecks(entry).length > 0;
  const setsHiddenParts = complete.checks?.some((check) => check.headers ?? check.body);
  if (!isRead || setsHiddenParts || before.source !== undefined) return undefined;
  const changed = changedFields(entry, before);
  const fields = updatableFields.filter((field) => changed.includes(field));
  if (fields.length < changed.length) return undefined;
  // The instance of a node's token stays with that node.
  const node = before.metadata[owningNodeKey];
  const wanted = {
    ...complete,
    metadata: { ...(node !== undefined && { [owningNodeKey]: node }), ...complete.metadata },
  };
  // A patch can neither store `null` nor change the order of keys. Sending it again would report a change for ever.
  const patches = fields
    .map((field) => [field, patchBetween(before[field], wanted[field])] as const)
    .filter(([field, patch]) => sortedJson(mergePatch(before[field], patch)) !== sortedJson(before[field]));
  return { name: before.name, id: before.id, ...Object.fromEntries(patches) };
}

/** An update takes `null` in the metadata as the removal of a key. */
export function nullWarning(
  { complete }: FileEntry,
  before: InstanceRecord,
  update: InstanceUpdate,
): string | undefined {
  const after = mergePatch(before.metadata, update.metadata ?? {});
  const lost = differencesBetween('metadata', after, complete.metadata).filter(({ to }) => to !== undefined);
  const fields = lost.map(({ field }) => field).join(', ');
  return fields && `${fields} is not stored, because null removes a key from the record of a listed instance.`;
}

/** Why an entry must not replace the instance, or `undefined` if it may. */
export function hiddenPartsRefusal(entry: FileEntry, before: InstanceRecord): string | undefined {
  const update = updateFor(entry, before);
  if (isOfConsul(before) && 'revision' in entry.body && !update) {
    return `The id is one from Consul's API, and the record lacks what only that API shows. Apply the service's Consul file instead, or remove "revision" to replace the whole instance.`;
  }
  const id = incompleteChecks(entry).find((id) =>
    before.checks?.some((check) => check.id === id && canHaveHiddenParts(check)),
  );
  if (id === undefined || update) return undefined;
  return `${lacksParts(id)} This change would remove them. Write them into the check, or add "headers: {}" if it has none.`;
}

/** A new instance destroys nothing, but it lacks the hidden parts of the original. */
export function copyWarning(entry: FileEntry): string | undefined {
  if ('revision' in entry.given && entry.given.permanent && isOfConsul(entry.complete)) {
    return "The id is one from Consul's API. The new instance lacks what only that API shows, and Consul's clients cannot change it.";
  }
  const [id] = incompleteChecks(entry);
  return id && `${lacksParts(id)} If the original had any, write them into the check, and apply it again.`;
}

const lacksParts = (id: string): string =>
  `The check "${id}" was copied from a read, which never shows the headers and the body.`;

/** The ids of the checks that come from a read, and to which the user has not added the hidden parts. */
function incompleteChecks({ body, complete }: FileEntry): readonly string[] {
  return (complete.checks ?? []).flatMap((check, at) => {
    const given = body.checks?.[at] ?? {};
    const isRead = 'since' in given || 'revision' in body;
    return isRead && canHaveHiddenParts(check) && !('headers' in given || 'body' in given) ? check.id : [];
  });
}
