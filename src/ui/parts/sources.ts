import type { SourceRecord } from '../../shared/replicated/sources/sources.ts';
import { nowMs } from '../live/clock.ts';
import { hasLeader, knownAtMs } from '../live/freshness.ts';
import { type ShownSource, shownSource } from '../live/shown-source.ts';
import { useView } from '../live/use-view.ts';

/** The age of a source changes without a new revision, so a page reads the sources again at this interval. */
const sourcesEveryMs = 2_000;

export function sourceNow(source: SourceRecord): ShownSource {
  return shownSource(source, hasLeader.value ? null : nowMs.value - knownAtMs.value);
}

/** Returns the sources, including the peer regions. */
export function useSources(): readonly SourceRecord[] {
  return useView('sources', [], sourcesEveryMs).value ?? [];
}

export function byDistance(one: SourceRecord, other: SourceRecord): number {
  return (one.distance ?? 0) - (other.distance ?? 0);
}
