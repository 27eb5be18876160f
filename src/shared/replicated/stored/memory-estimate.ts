import type { RegistrationHeader } from '../instance-header.ts';
import type { Registration } from '../records.ts';

/*
 * These functions estimate the heap memory of the state, with the same result on every member. The size of the JSON is
 * not enough: 10 KB of JSON take between 20 KB and 390 KB of heap, depending on the content. The constants describe
 * parsed records, so a record that is packed or shares its metadata takes much less. They decide which commands the
 * state machine refuses, and must not follow the version of Node.js.
 */

/** The fixed memory of an instance, including its lease and its entries in the indexes. */
const bytesPerInstance = 500;

/** The memory of one property of an object, or of one element of an array. */
const bytesPerValue = 48;

/** V8 stores properties with numeric names in a separate array, which can have up to 35 slots for each property. */
const bytesPerNumberedMember = 7 * bytesPerValue;

/** The memory of a hidden class, which V8 creates for each distinct sequence of property names. */
const bytesPerShape = 180;

/** V8 also creates a hidden class for each prefix of the sequence of names, so each further name costs this much. */
const bytesPerNameOfShape = 140;

/** This many property names of the metadata and of the interfaces count as free, because most instances share them. */
const commonNames = 8;

/** The memory of the index entries for a tag, dependency, version or other value that no other instance has. */
export const bytesPerIndexedValue = 320;

/** The part of `bytesPerIndexedValue` that is needed again for each service that has the value. */
const bytesPerValueOfService = 64;

/** The memory of a service, not counting its instances. */
const bytesPerService = 1_000;

/**
 * The memory of a check: its state, its output and the data of its prober. The index entries for the Consul ids of an
 * instance count as one more check.
 */
const bytesPerCheck = 800;

const needsTwoBytes = /[^\0-\xff]/;

/**
 * Estimates the memory of one registration, without the index entries for values that only it has.
 * Snapshots store the result, so a change of it needs a feature level.
 * @param json the text of the registration, which always counts, although most instances share the greater part of it
 */
export function estimateMemory(
  { interfaces, metadata, checks, origin, compat }: Registration,
  json: string,
  metadataBytes = estimateValues(metadata),
): number {
  const bytes = bytesPerInstance + estimateJsonMemory(json, interfaces) + metadataBytes;
  if (!checks && !compat) return bytes;
  return bytes + estimateValues([checks, origin, compat]) + bytesPerCheck * ((checks?.length ?? 0) + (compat ? 1 : 0));
}

/** Estimates the memory of a JSON text together with the value that was parsed from it. */
export function estimateJsonMemory(json: string, value: unknown): number {
  return estimateTextMemory(json) + estimateValues(value);
}

/** A JSON text counts twice, because the parsed value holds copies of its strings. */
export function estimateTextMemory(json: string): number {
  return 2 * json.length * (needsTwoBytes.test(json) ? 2 : 1);
}

/**
 * Estimates the memory of all services and indexes.
 * @param values the number of distinct indexed values in the whole registry
 * @param valuesOfServices the number of distinct indexed values of each service, summed over all services
 */
export function estimateCatalogMemory(services: number, values: number, valuesOfServices: number): number {
  const bytesOfValues = (bytesPerIndexedValue - bytesPerValueOfService) * values;
  return bytesPerService * services + bytesOfValues + bytesPerValueOfService * valuesOfServices;
}

/** Estimates the memory of a registration's index entries, assuming that no other instance has any of its values. */
export function estimateIndexMemory({
  interfaces,
  metadata,
}: Pick<Registration, 'interfaces'> & Pick<RegistrationHeader, 'metadata'>): number {
  const { tags = [], dependencies = [] } = metadata;
  // The 4 stands for the version, the environment, the region and the owner.
  const values = tags.length + dependencies.length + Object.keys(interfaces).length + 4;
  return bytesPerService + bytesPerIndexedValue * values;
}

/**
 * Estimates the additional index memory when `after` replaces `before`, assuming that no other instance has the new
 * values.
 */
export function estimateNewIndexMemory(after: Registration, before: Registration): number {
  const known = new Set(indexedValuesOf(before));
  return bytesPerIndexedValue * indexedValuesOf(after).filter((value) => !known.has(value)).length;
}

function indexedValuesOf({ version, interfaces, metadata }: Registration): readonly string[] {
  const { tags = [], dependencies = [], environment = '', region = '', owner = '' } = metadata;
  const values = { version: [version], interfaces: Object.keys(interfaces), tags, dependencies };
  const all = Object.entries({ ...values, environment: [environment], region: [region], owner: [owner] });
  return all.flatMap(([kind, each]) => each.map((value) => `${kind} ${value}`));
}

/** Estimates the memory of a parsed JSON value. The recursion is safe, because validation allows only 32 levels. */
export function estimateValues(value: unknown, known?: Set<string>): number {
  if (typeof value !== 'object' || value === null) return 0;
  const isArray = Array.isArray(value);
  const members: readonly unknown[] = isArray ? value : Object.values(value);
  // Most values have only one object, so there are no shapes to compare.
  const shapes = known ?? (members.some(hasObject) ? new Set<string>() : undefined);
  let bytes = bytesPerValue * members.length;
  if (!isArray) {
    const names = Object.keys(value);
    const numbered = numberedIn(names);
    const furtherNames = Math.max(0, names.length - numbered - (shapes?.size ? 1 : commonNames));
    const isNew = !shapes || shapes.size < shapes.add(JSON.stringify(names)).size;
    if (isNew) bytes += bytesPerShape + bytesPerNameOfShape * furtherNames;
    bytes += bytesPerNumberedMember * numbered;
  }
  for (const member of members) if (typeof member === 'object') bytes += estimateValues(member, shapes);
  return bytes;
}

function hasObject(value: unknown): boolean {
  return Array.isArray(value) ? value.some(hasObject) : typeof value === 'object';
}

/** Counts the numeric property names, which `Object.keys` lists before all others. */
function numberedIn(names: readonly string[]): number {
  const others = names.findIndex((name) => !/^(0|[1-9]\d{0,9})$/.test(name));
  return others < 0 ? names.length : others;
}

/** Share of `max-state-bytes` that is reserved for listed instances, so that services can update while the registry is full. */
export const shareForUpdates = 1 / 8;

/** @param stateBytes `max-state-bytes` */
export function roomForNewInstances(stateBytes: number): number {
  return stateBytes * (1 - shareForUpdates);
}
