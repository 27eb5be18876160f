/**
 * A default id depends only on the position of an entry in its file, so it can meet an instance that the file does not mean.
 * An entry without an id therefore never replaces the instance of another environment. Within one environment, nothing tells
 * an edited entry from that of another file, so a replacement that ends a lookup gets a warning.
 */

import { environmentOfWord, isFurther, isPreview, longName } from '../../shared/replicated/environment-names.ts';
import type { InstanceRecord, Registration } from '../../shared/replicated/records.ts';
import { takesForeignId } from '../../shared/replicated/taken-ids.ts';
import {
  addressesOf,
  environmentPartsOf,
  environmentsOf,
  type Findable,
  lookupsOf,
  placeOf,
  sharesAddress,
} from './lookups.ts';

type Wanted = Findable & Pick<Registration, 'name' | 'id'>;

const hasAddressesOf = (one: Findable, other: Findable): boolean =>
  addressesOf(other).every((address) => addressesOf(one).includes(address));

/**
 * Returns the default id of a service's first entry in a file. Further entries add a number. The id has the name of a
 * further environment, because such an environment is often deployed from the same files as staging.
 */
export function firstDefaultId(name: string, environment: unknown): string {
  const named = longName(environment);
  return isFurther(named) ? `${name}-${named}` : name;
}

const hasDefaultId = ({ name, id, metadata }: Wanted): boolean =>
  [id, id.replace(/-\d+$/, '')].includes(firstDefaultId(name, metadata.environment));

/** An edit can give an instance its first environment, or remove the tag of an environment. It cannot exchange the two. */
function isEditOf(entry: Findable, before: Findable): boolean {
  const [from, to] = [environmentsOf(before), environmentsOf(entry)];
  const losesOnlyTags = !before.metadata.environment && to.every((each) => from.includes(each));
  return sharesAddress(entry, before) && (losesOnlyTags || from.every((each) => to.includes(each)));
}

const labelsOf = (instance: Findable): string[] => [...environmentsOf(instance), ...environmentPartsOf(instance)];

/** Returns the labels that name an environment, which a value such as `blue` does not. */
const namesOf = (instance: Findable): string =>
  labelsOf(instance)
    .filter((label) => environmentOfWord(label) || isFurther(label))
    .join();

/**
 * Whether the labels of both name the same environments, or none. An instance without labels serves production, but an
 * unknown value in place of `prod`, such as `perf`, probably stands for another environment.
 */
function hasSameNames(one: Findable, other: Findable): boolean {
  const meantBy = (instance: Findable): string => (labelsOf(instance).length > 0 ? namesOf(instance) : 'production');
  return namesOf(one) === namesOf(other) || meantBy(one) === meantBy(other);
}

/** Returns whether the entries have only changed their positions in the file. */
const isHandedOver = (before: Findable, siblings: readonly Findable[]): boolean =>
  siblings.some((other) => sharesAddress(other, before) && placeOf(other) === placeOf(before));

/**
 * Why an entry without an id must not replace the instance that has its default id, or `undefined` if it may.
 * @param siblings all entries of the service, one of which can take over the instance's address
 */
export function replacementRefusal(entry: Wanted, before: Findable, siblings: readonly Findable[]): string | undefined {
  if (isEditOf(entry, before) || placeOf(before) === placeOf(entry)) return undefined;
  const hasOnlyLabels = !entry.metadata.environment && !before.metadata.environment;
  if (hasOnlyLabels && (hasSameNames(before, entry) || isHandedOver(before, siblings))) return undefined;
  const { id } = entry;
  const ownId = `${id}-${environmentPartsOf(entry)[0] ?? environmentsOf(entry)[0] ?? 'shared'}`;
  const cannotMove =
    takesForeignId(entry, before) || [entry, before].some(({ metadata }) => isFurther(metadata.environment));
  return (
    `The entry has no id, and would move this instance from ${placeOf(before)} to ${placeOf(entry)}. ` +
    `Add "id: ${ownId}" for a separate instance${cannotMove ? '' : `, or "id: ${id}" to move this one`}.`
  );
}

/**
 * Says which lookups end if an entry without an id replaces an instance.
 * @param remaining the instances of the service after `apply`
 */
export function replacementWarning(
  entry: Findable,
  before: Findable,
  remaining: readonly Findable[],
): string | undefined {
  if (sharesAddress(entry, before)) return moveWarning(entry, before) ?? lostTagsWarning(before, remaining);
  if (isHandedOver(before, remaining)) return lostTagsWarning(before, remaining);
  const kept = new Set(lookupsOf(entry));
  const lost = lookupsOf(before).filter((lookup) => !kept.has(lookup));
  if (lost.length === 0) return undefined;
  return (
    `The entry has no id, and replaces the instance at ${Object.values(before.interfaces)[0]}, which lookups found by ` +
    `${lost.join(', ')}. If that is a separate instance, give each entry its own id, and apply both again.`
  );
}

/**
 * Why an entry without an id must not take the address of another numbered instance, or `undefined` if it may.
 * @param before the instance that has the entry's default id
 * @param fixed the instances whose addresses must not go to another id
 */
export function twinRefusal(
  entry: Wanted,
  before: InstanceRecord | undefined,
  fixed: readonly InstanceRecord[],
): string | undefined {
  const { name } = entry;
  const twin = fixed.find(
    (other) =>
      other.name === name &&
      other.permanent &&
      hasDefaultId(other) &&
      placeOf(other) === placeOf(entry) &&
      hasAddressesOf(entry, other) &&
      !(before && placeOf(before) === placeOf(other) && hasAddressesOf(before, other)),
  );
  return (
    twin &&
    `The entry has no id, and its address belongs to ${name}/${twin.id}. Add "id: ${twin.id}" to the entry. To remove an instance, use "deregister".`
  );
}

/**
 * An entry without an id gets another id when it is edited into a separate environment, so its earlier instance stays.
 * @param unmentioned the listed instances that no entry replaces
 */
export function leftBehindWarning(entry: Wanted, unmentioned: readonly InstanceRecord[]): string | undefined {
  const { environment } = entry.metadata;
  if (!isFurther(environment) || isPreview(environment)) return undefined;
  const earlier = unmentioned.find(
    (other) =>
      other.name === entry.name &&
      other.permanent &&
      hasDefaultId(other) &&
      !isFurther(other.metadata.environment) &&
      hasAddressesOf(entry, other),
  );
  return (
    earlier &&
    `${earlier.name}/${earlier.id} has the same address, and stays in ${placeOf(earlier)}. If the entry replaces that instance, remove it with "deregister".`
  );
}

/** An explicit id may move an instance, but two files can also have the same id by mistake. */
export function moveWarning(entry: Findable, before: Findable): string | undefined {
  // An instance without an environment already serves production.
  const [from = 'production', ...more] = environmentsOf(before);
  const stays = [from, ...more].every((each) => environmentsOf(entry).includes(each));
  if (stays || environmentsOf(before).join() === environmentsOf(entry).join()) return onlyTagWarning(entry, before);
  return `The entry moves this instance from ${placeOf(before)} to ${placeOf(entry)}.`;
}

/** A tag keeps the instance's name in DNS, but the filter `environment` does not read tags. */
function onlyTagWarning(entry: Findable, { metadata: { environment } }: Findable): string | undefined {
  if (!environment || entry.metadata.environment) return undefined;
  return `The entry has ${environment} only as a tag, so lookups by that environment no longer find this instance. To keep them, give the entry its environment again.`;
}

/**
 * Tags are names in DNS, so an edit without an id says if it ends one.
 * @param remaining the instances of the service after `apply`
 */
function lostTagsWarning(before: Findable, remaining: readonly Findable[]): string | undefined {
  const isFound = (tag: string) =>
    remaining.some(({ metadata: { tags, environment } }) => tags?.includes(tag) || environment === tag);
  const lost = before.metadata.tags?.filter((tag) => !isFound(tag)) ?? [];
  if (lost.length === 0) return undefined;
  return `Lookups by the ${lost.length > 1 ? 'tags' : 'tag'} ${lost.join(', ')} no longer find this instance.`;
}
