/** A source as the state and its snapshots store it, and what follows from its times. */

import { datacenterKeywords, maxDistance } from '../../../shared/replicated/datacenters.ts';
import type { OpenSourceCommand } from '../../../shared/replicated/sources/source-commands.ts';
import type { SourceRecord, SourceTimes } from '../../../shared/replicated/sources/sources.ts';
import { serviceName } from '../../../shared/replicated/validation/registration-schemas.ts';
import { formatTimestamp } from '../catalog/views.ts';

export interface Holder {
  readonly name: string;
  readonly id: string;
  readonly leaseId: number;
  /** The lease clock at the holder's last command. */
  readonly renewedAtMs: number;
}

/** What the holders of a source have reported about their work. */
export type HolderProgress = Pick<SourceRecord, 'position' | 'omitted'>;

/** The objects are immutable, so a snapshot needs no copy of them. */
export interface StoredSource extends HolderProgress {
  readonly name: string;
  readonly kind: string;
  readonly origin: string;
  readonly times: SourceTimes;
  /** The lease id by which an `expire` command names the source. It stays the same when the holder changes. */
  readonly expiryId: number;
  /** The log index at which the deadlines last moved. An expiry that names an older index is ignored. */
  readonly deadlinesIndex: number;
  readonly holder: Holder | null;
  /** The lease clock when the source was last in sync, or when it was created. */
  readonly syncedAtMs: number;
  /** The leader's wall clock when the source was last in sync; `null` before its first sync. */
  readonly syncedWallMs: number | null;
  /**
   * The lease clock from which `unknown_after` counts. It is `null` from the time when the instances become `unknown`
   * until the next `open`, because a new holder needs time for its first sync, and may die before it has finished.
   */
  readonly trustedAtMs: number | null;
  /** Whether the instances have become `unknown` since the source was last in sync. */
  readonly isStale: boolean;
  /** The distance is present exactly if the source is remote. */
  readonly distance?: number | undefined;
  /** The number of instances when a deletion began. It is present only while that deletion is unfinished. */
  readonly sizeAtDeletion?: number | undefined;
}

/**
 * Replaces the progress of a source. Its fields always come last, and are never present as `undefined`. A snapshot
 * would drop such a field, and the order of the fields, on which the state hash depends, would then differ between members.
 */
export function withProgress(source: StoredSource, { position, omitted }: HolderProgress): StoredSource {
  const { position: _position, omitted: _omitted, ...others } = source;
  return { ...others, ...(position !== undefined && { position }), ...(omitted && { omitted }) };
}

/** Returns the holder, unless it has been silent for so long that a standby may replace it. */
export function activeHolder({ holder, times }: StoredSource, leaseMs: number): Holder | null {
  return holder && leaseMs - holder.renewedAtMs < times.takeover_after * 1_000 ? holder : null;
}

/** Returns the expiry that is due at this time on the lease clock, if any. `unhealthy` makes the instances `unknown`. */
export function dueExpiry(source: StoredSource, leaseMs: number): 'unhealthy' | 'removed' | null {
  const { syncedAtMs, trustedAtMs, times } = source;
  // A new holder may have brought a shorter `remove_after`, and needs time for its first sync.
  if (leaseMs >= syncedAtMs + times.remove_after * 1_000 && !activeHolder(source, leaseMs)) return 'removed';
  return trustedAtMs !== null && leaseMs >= trustedAtMs + times.unknown_after * 1_000 ? 'unhealthy' : null;
}

export function recordOfSource(source: StoredSource, instances: number, leaseMs: number): SourceRecord {
  const { name, kind, origin, times, syncedAtMs, syncedWallMs, isStale, distance, position, omitted } = source;
  const holder = activeHolder(source, leaseMs);
  const ageMs = Math.max(0, leaseMs - syncedAtMs);
  const isCurrent = holder !== null && syncedWallMs !== null && ageMs < times.takeover_after * 1_000;
  return {
    name,
    kind,
    ...(origin && { origin }),
    ...(holder && { holder: holder.name }),
    state: isStale ? 'stale' : isCurrent ? 'current' : 'behind',
    instances,
    ...(distance !== undefined && { remote: true, distance }),
    ...(position !== undefined && { position }),
    ...(omitted && { omitted }),
    synced_at: syncedWallMs === null ? null : formatTimestamp(syncedWallMs),
    age: Math.floor(ageMs / 1_000),
    ...times,
  };
}

/** This limit only bounds the state. The API has narrower limits for each text. */
const maxTextLength = 1_024;

export function checkOpening(opening: Omit<OpenSourceCommand, 'type'>): void {
  const { name, kind, origin, holder, holderId, times, distance } = opening;
  serviceName.parse(name);
  if (![kind, origin, holder, holderId].every((text) => typeof text === 'string' && text.length <= maxTextLength))
    throw new Error('A text of its source is too long.');
  if (![times.takeover_after, times.unknown_after, times.remove_after].every((time) => time > 0 && time < 2 ** 32))
    throw new Error('A time of its source is out of range.');
  if (distance === undefined) return;
  if (!(Number.isInteger(distance) && distance >= 1 && distance <= maxDistance))
    throw new Error('The distance of its source is out of range.');
  if (datacenterKeywords.includes(name)) throw new Error('The name of its remote source is reserved.');
}

export function checkProgress({ position = 0, omitted }: HolderProgress): void {
  if (![position, omitted ? omitted.count : 0].every((count) => Number.isSafeInteger(count) && count >= 0))
    throw new Error('Its position or its number of omitted instances is out of range.');
  if (omitted && !(typeof omitted.example === 'string' && omitted.example.length <= maxTextLength))
    throw new Error('Its example of an omitted instance is too long.');
}

/** Decodes a line of a snapshot. */
export function parseSourceLine(line: string): StoredSource {
  try {
    const source: StoredSource = JSON.parse(line);
    const { expiryId, deadlinesIndex, holder, syncedAtMs, syncedWallMs, trustedAtMs, isStale } = source;
    checkOpening({ ...source, holder: holder === null ? '' : holder.name, holderId: holder === null ? '' : holder.id });
    checkProgress(source);
    const counts = [expiryId, deadlinesIndex, syncedAtMs, ...(holder ? [holder.leaseId, holder.renewedAtMs] : [])];
    counts.push(source.sizeAtDeletion ?? 0, ...[syncedWallMs, trustedAtMs].filter((time) => time !== null));
    if (typeof isStale === 'boolean' && counts.every((count) => Number.isSafeInteger(count) && count >= 0))
      return source;
  } catch {
    // The error below covers this case too.
  }
  throw new Error('The snapshot is damaged: the line of a source is not valid.');
}
