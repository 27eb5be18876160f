import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Level } from 'level';
import { checksum } from '../../../consensus/log-encoding/checksum.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import { memoryOfHeader } from '../../../state/registry/catalog/packed-registration.ts';
import { encodeIndexRow } from '../event-index.ts';
import { encodePage } from '../event-page.ts';
import type { StoredRestarts } from '../mass-restarts.ts';
import { isOmitted } from '../omitted-events.ts';

/** The most events in a page. A page is stored under one key, with one write. */
export const eventsPerPage = 100;
/** An omitted event takes one place of a page, and any other event takes this many. */
const placesPerEvent = 20;
export const placesPerPage = eventsPerPage * placesPerEvent;
/** The estimated heap of a placeholder. */
const bytesPerOmitted = 80;
/**
 * The limit for the estimated heap size of a decoded page. Pages with large registrations therefore have fewer events.
 */
export const maxPageBytes = 256 * 1024;

export type Events = readonly RegistryEvent[];

export type Database = Level<string, Buffer>;

/** The methods that `level` has only in Node.js. Its portable type omits them. */
interface SizedDatabase {
  readonly location: string;
  approximateSize(from: string, to: string): Promise<number>;
  compactRange(from: string, to: string): Promise<void>;
}

export const sized = (database: Database) => database as unknown as SizedDatabase;

/** Returns the key of the page that begins with this revision. The padding makes keys sort by revision. */
export const keyOf = (revision: number) => String(revision).padStart(16, '0');

/**
 * Returns the key of the index row for the page that begins with this revision. All index keys sort before all page
 * keys.
 */
export const indexKeyOf = (revision: number) => `!${keyOf(revision)}`;

/** The key of the cluster's identity. It sorts before all index rows. */
export const clusterKey = ' cluster';

export const clusterPuts = (cluster?: string) =>
  cluster ? [{ type: 'put', key: clusterKey, value: Buffer.from(cluster) } as const] : [];

/** The key of the latest mass restarts. It also sorts before all index rows. */
const restartsKey = ' restarts';

export const restartsPut = (restarts: StoredRestarts) =>
  ({ type: 'put', key: restartsKey, value: sealed(Buffer.from(JSON.stringify(restarts))) }) as const;

/** A damaged value counts as missing. The history then omits no further change of those restarts. */
export async function readRestarts(database: Database): Promise<StoredRestarts | undefined> {
  try {
    const value = await database.get(restartsKey);
    return value && (JSON.parse(unsealed(value).toString()) as StoredRestarts);
  } catch {
    return undefined;
  }
}

export const placesOf = (event: RegistryEvent): number => (isOmitted(event) ? 1 : placesPerEvent);

export const placesIn = (events: Events): number => events.reduce((sum, event) => sum + placesOf(event), 0);

/** Whether a page with these events may have no room for the next one. */
export function fillsPage(events: Events): boolean {
  return placesIn(events) + placesPerEvent > placesPerPage || memoryOfEvents(events) > maxPageBytes;
}

export function pagesOf(events: Events): Events[] {
  const pages: RegistryEvent[][] = [];
  // The count starts at the limit, so that the first event begins a new page.
  let [bytes, places] = [maxPageBytes, 0];
  for (const event of events) {
    bytes += memoryOfEvent(event);
    places += placesOf(event);
    if (bytes > maxPageBytes || places > placesPerPage) {
      pages.push([]);
      [bytes, places] = [memoryOfEvent(event), placesOf(event)];
    }
    pages.at(-1)?.push(event);
  }
  return pages;
}

export function putsOf(page: Events) {
  const revision = page[0]?.revision ?? 0;
  return [
    { type: 'put', key: keyOf(revision), value: sealed(Buffer.from(encodePage(page))) } as const,
    { type: 'put', key: indexKeyOf(revision), value: sealed(encodeIndexRow(page)) } as const,
  ];
}

/** Returns the batch operations that delete a page and its index row. */
export function deletionsOf([first]: Events) {
  return [keyOf, indexKeyOf].map((key) => ({ type: 'del', key: key(first?.revision ?? 0) }) as const);
}

/** Deletes the pages that begin before a revision, and frees their space. */
export async function deleteBefore(database: Database, revision: number): Promise<void> {
  for (const key of [keyOf, indexKeyOf]) {
    await database.clear({ gte: key(0), lt: key(revision) });
    await sized(database).compactRange(key(0), key(revision));
  }
}

/** Makes all writes so far durable. A synced write does not: LevelDB closes a full log without syncing it. */
export async function syncLogs(database: Database): Promise<void> {
  const { location } = sized(database);
  const logs = (await readdir(location)).filter((name) => name.endsWith('.log'));
  for (const name of logs) {
    try {
      const file = await open(join(location, name), 'r+');
      await file.datasync().finally(() => file.close());
    } catch (error) {
      // A deleted log is fine: LevelDB deletes a log only when a synced table has its content.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

/** Estimated heap of events that were read from the archive. */
export function memoryOfEvents(events: Events): number {
  return events.reduce((sum, event) => sum + memoryOfEvent(event), 0);
}

function memoryOfEvent(event: RegistryEvent): number {
  if (isOmitted(event)) return bytesPerOmitted;
  const { instance, previous } = eventHeaderOf(event);
  return (
    memoryOfHeader(instance.registration) +
    (previous && previous !== instance ? memoryOfHeader(previous.registration) : 0)
  );
}

/** Prepends a checksum to the bytes, because LevelDB does not always report damage. */
function sealed(bytes: Buffer): Buffer {
  const value = Buffer.concat([Buffer.alloc(4), bytes]);
  value.writeUInt32LE(checksum(bytes));
  return value;
}

/** @throws Error if the value is damaged */
export function unsealed(value: Buffer): Buffer {
  if (value.length < 4 || checksum(value.subarray(4)) !== value.readUInt32LE()) {
    throw new Error('A page of the history fails its checksum.');
  }
  return value.subarray(4);
}
