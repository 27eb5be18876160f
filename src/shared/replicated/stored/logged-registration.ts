import { processBudget } from '../../base/runtime/memory-budget.ts';
import type { Metadata, Registration, Ttl } from '../records.ts';
import { copySetFields, isPlain, optionalClientFields, optionalStoredFields, type StoredField } from './fields.ts';
import { estimateMemory } from './memory-estimate.ts';
import { type End, MetadataInterner, parsedWithEnd } from './metadata-interner.ts';

/** The size of this cache may differ between members, because it only saves memory and never changes a result. */
const interner = new MetadataInterner(processBudget.sharedMetadata);

/**
 * A registration that can return the exact JSON text that it was read from, which the log and every snapshot need. Most
 * registrations keep only the end of the text, which they share with others, and encode the short start again.
 */
class LoggedRegistration implements Registration {
  readonly name: string;
  readonly id: string;
  readonly version: string;
  readonly interfaces: Registration['interfaces'];
  readonly metadata: Metadata;
  readonly ttl: Ttl;
  /**
   * The whole text, or its shared end if `startOf` reproduces the rest. The field is private, so that it is omitted when
   * a registration is compared, copied or printed.
   */
  readonly #json: string | End;
  /** The cached result of `memoryOf`, or 0 if it has not been computed yet. */
  #memoryBytes = 0;

  /** @param end the end of `json`, if `startOf` reproduces the rest */
  constructor(registration: Registration, json: string, end: End | null = null, memoryBytes?: number) {
    const { name, id, version, interfaces, metadata, ttl, checks, permanent, origin, compat } = registration;
    this.name = name;
    this.id = id;
    this.version = version;
    this.interfaces = interfaces;
    this.metadata = metadata;
    this.ttl = ttl;
    // The class declares no optional field, so that those take no memory in the many instances that do not have them.
    if (!end && !isPlain(registration)) copySetFields(registration, optionalClientFields, this);
    if (checks || permanent) Object.assign(this, { origin, compat });
    if (registration.source) {
      const { source, reported, datacenter, distance } = registration;
      Object.assign(this, { compat, source, reported }, datacenter && { datacenter, distance });
    }
    this.#json = end ?? json;
    // The estimate needs the whole text, which is at hand now.
    this.#memoryBytes = memoryBytes ?? (end ? estimateMemory(this, json, end.metadataBytes) : 0);
  }

  static jsonOf(registration: Registration): string {
    const json = #json in registration ? registration.#json : written(registration);
    return typeof json === 'string' ? json : startOf(registration) + json.text;
  }

  static endOf(registration: Registration): End | null {
    if (#json in registration && typeof registration.#json !== 'string') return registration.#json;
    if (registration.source || registration.checks) return null;
    // The member that validated a registration can hold its whole text, while the others share its end.
    const json = LoggedRegistration.jsonOf(registration);
    return completingEnd(registration, json, interner.sharedEnd(json));
  }

  static memoryOf(registration: Registration): number {
    if (!(#json in registration)) return estimateMemory(registration, written(registration));
    registration.#memoryBytes ||= estimateMemory(registration, LoggedRegistration.jsonOf(registration));
    return registration.#memoryBytes;
  }
}

/** Returns the text that a registration without optional fields has before its metadata. */
export function startOf({ name, id, version, interfaces }: Registration): string {
  return JSON.stringify({ name, id, version, interfaces }).slice(0, -1);
}

/** Returns `end` if it is all that the text has after `startOf`, and otherwise `null`. */
function completingEnd(registration: Registration, json: string, end: End | null): End | null {
  // The text of a source's instance always has more fields than `startOf` writes.
  return end && !registration.source && startOf(registration) === json.slice(0, -end.text.length) ? end : null;
}

/**
 * Returns the end that follows `startOf` in the text of a registration, or `null` if the registration shares no end. The
 * result depends only on that text, so it is the same on all members.
 */
export const endOf = LoggedRegistration.endOf;

/** Returns the end of a registration's text without parsing the rest, or `null` if the text has no end. */
export const endOfText = (json: string): End | null => interner.endOf(json);

/**
 * Returns the JSON text of a registration for the log and snapshots. If the registration was read from text, that same
 * text is returned.
 */
export const registrationToJson = LoggedRegistration.jsonOf;

/**
 * Attaches its JSON text to a registration.
 * @param json must be the text that `written` returns for the registration
 */
export function withText(registration: Registration, json: string): Registration {
  return new LoggedRegistration(registration, json);
}

/** Estimated bytes of heap that a registration takes, without index entries. */
export const memoryOf = LoggedRegistration.memoryOf;

/**
 * @param memoryBytes the result of `memoryOf`, if it is known
 * @throws Error if the text is not a registration that fits on a line of a snapshot, which means a bug or damaged data
 */
export function registrationFromJson(json: string, memoryBytes?: number): Registration {
  // A snapshot has one line for each instance, and finds the registration by the first brace of that line.
  if (!json.startsWith('{') || json.includes('\n')) {
    throw new Error('A committed registration is not a JSON object on one line.');
  }
  const { registration, end } = interner.read(json);
  checkWhole(registration);
  return new LoggedRegistration(registration, json, completingEnd(registration, json, end), memoryBytes);
}

/**
 * Reads a registration from the results of `startOf` and `endOf`.
 * @param memoryBytes the result of `memoryOf`, if it is known
 * @throws Error if the start is damaged
 */
export function registrationFromParts(start: string, end: End, memoryBytes?: number): Registration {
  const registration = parsedWithEnd(start, end);
  checkWhole(registration);
  return new LoggedRegistration(registration, start + end.text, end, memoryBytes);
}

function checkWhole(registration: Registration): void {
  const { name, id, version, interfaces, metadata, ttl, compat, source } = registration;
  const ofConsul = compat && !source ? [compat.consul?.others, compat.consul?.checks] : [];
  const isWhole =
    [name, id, version].every((text) => typeof text === 'string') &&
    [interfaces, metadata, ttl, ...ofConsul].every((part) => typeof part === 'object' && part !== null);
  if (!isWhole) throw new Error('A committed registration is incomplete.');
}

/** The order of the optional fields in the text. Released logs have three of them in another place than the table has. */
const textOrder = [
  ...new Set<StoredField>(['checks', ...optionalClientFields, 'origin', 'compat', ...optionalStoredFields]),
];

/**
 * Encodes a registration as JSON with a fixed order of fields. `metadata` and `ttl` come last, so that
 * `MetadataInterner` can share them between instances.
 */
export function written(registration: Registration): string {
  const { name, id, version, interfaces, metadata, ttl } = registration;
  if (isPlain(registration)) return JSON.stringify({ name, id, version, interfaces, metadata, ttl });
  const ordered: Record<string, unknown> = { name, id, version, interfaces };
  for (const field of textOrder) if (registration[field] !== undefined) ordered[field] = registration[field];
  return JSON.stringify(Object.assign(ordered, { metadata, ttl }));
}
