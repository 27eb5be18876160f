import type { Registration } from '../records.ts';

/*
 * Heap that the state takes, estimated in the same way on every member. The bytes of the JSON alone say little: 10 KB take
 * between 20 KB and 390 KB of heap, depending on what is in them. Measured on Node 20; for records that share their
 * metadata the estimate is up to twice as high as the use.
 */

/** The instance, its lease and its places in the indexes. */
const bytesPerInstance = 500;

/** A member of an object or an element of an array. */
const bytesPerValue = 48;

/** V8 keeps members whose names are numbers in an array of their own, with up to 35 places for one of them. */
const bytesPerNumberedMember = 7 * bytesPerValue;

/** V8 describes all objects that have the same names in the same order together. Names can be new in each object. */
const bytesPerShape = 180;

/** V8 also describes each beginning of such a list of names. So each further name costs this. */
const bytesPerNameOfShape = 140;

/** The first names of the metadata and the interfaces. Most instances have the same ones. */
const commonNames = 8;

/** The index entries for a tag, dependency, version or other value that no other instance has. */
export const bytesPerIndexedValue = 320;

/** The part of this that each service with the value needs again. */
const bytesPerValueOfService = 64;

/** A service, without its instances. */
const bytesPerService = 1_000;

/** The state of a check with its output, and what its prober keeps. Also the index entries of Consul's ids. */
const bytesPerCheck = 800;

const needsTwoBytes = /[^\0-\xff]/;

/** Of one registration without the index entries that only it needs. @param json its text, which the state keeps */
export function estimateMemory({ interfaces, metadata, checks, origin, compat }: Registration, json: string): number {
  const bytes = bytesPerInstance + estimateJsonMemory(json, interfaces) + estimateValues(metadata);
  if (!checks && !compat) return bytes;
  return bytes + estimateValues([checks, origin, compat]) + bytesPerCheck * ((checks?.length ?? 0) + (compat ? 1 : 0));
}

/** Of a JSON text together with the value that was read from it. */
export function estimateJsonMemory(json: string, value: unknown): number {
  // The value has the strings of the text once more.
  const textBytes = 2 * json.length * (needsTwoBytes.test(json) ? 2 : 1);
  return textBytes + estimateValues(value);
}

/**
 * Of all services and indexes.
 * @param values distinct in the whole registry
 * @param valuesOfServices distinct in each service
 */
export function estimateCatalogMemory(services: number, values: number, valuesOfServices: number): number {
  const bytesOfValues = (bytesPerIndexedValue - bytesPerValueOfService) * values;
  return bytesPerService * services + bytesOfValues + bytesPerValueOfService * valuesOfServices;
}

/** Of the index entries that a registration needs if no other instance has any of its values. */
export function estimateIndexMemory({ interfaces, metadata }: Registration): number {
  const { tags = [], dependencies = [] } = metadata;
  // The last four: version, environment, region, owner.
  const values = tags.length + dependencies.length + Object.keys(interfaces).length + 4;
  return bytesPerService + bytesPerIndexedValue * values;
}

/** Of the index entries that a registration needs in place of another one, if no other instance has its new values. */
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

/** Validated records are at most 32 levels deep. */
function estimateValues(value: unknown, known?: Set<string>): number {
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

/** JavaScript lists them before the others. */
function numberedIn(names: readonly string[]): number {
  const others = names.findIndex((name) => !/^(0|[1-9]\d{0,9})$/.test(name));
  return others < 0 ? names.length : others;
}
