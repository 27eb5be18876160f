import { type Sliced, slice } from '../../base/slices.ts';
import { statedVersion } from '../../model/nodes/instance-names.ts';
import { isRemoval } from '../../roster/observations.ts';
import type { Release } from '../why/losses.ts';
import { releaseClauseOf, sentence, timeOf } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import type { FoundFact, Scene } from './scene.ts';

/** Finds the latest new version, if it came recently or shortly before one of the other facts, and has not been rolled back. */
export function* findingRelease(
  { service, listed, covers, events, nowMs }: Scene,
  others: readonly FoundFact[],
): Sliced<FoundFact[]> {
  const [running, known] = [new Set<string>(), new Set<string>()];
  for (const { registration, revision } of events[0] ? (listed?.headers() ?? []) : []) {
    if (slice.isOver()) yield;
    if (!covers(registration.metadata.environment)) continue;
    running.add(registration.version);
    if (revision < (events[0]?.revision ?? 0)) known.add(registration.version);
  }
  const release = yield* findingLatest(events, known);
  if (!release) return [];
  const { atMs, instance } = release.event;
  for (const loss of others.flatMap(({ losses = [] }) => losses)) running.add(loss.instance.registration.version);
  const times = others.flatMap(({ atMs, losses = [] }) => [atMs, ...losses.map(({ event }) => event?.atMs)]);
  const isRecent = [nowMs, ...times].some((ms = 0) => atMs <= ms && ms <= atMs + shortlyMs);
  const text = sentence(`${releaseClauseOf(release)} at ${timeOf(atMs)}`);
  return isRecent && running.has(instance.registration.version)
    ? [{ kind: 'release', subject: service, atMs, text, release }]
    : [];
}

/** @param known the versions that ran before the events */
function* findingLatest(events: Scene['events'], known: Set<string>): Sliced<Release | undefined> {
  let release: Release | undefined;
  // These ids have the version of the release now.
  const released = new Set<string>();
  for (const event of events) {
    if (slice.isOver()) yield;
    const { id, version } = event.instance.registration;
    if (event.previous) known.add(event.previous.registration.version);
    const previousVersion = known.has(version) || isRemoval(event) ? undefined : [...known].at(-1);
    if (previousVersion && statedVersion(version)) {
      release = { event, previousVersion };
      released.clear();
    }
    known.add(version);
    const latest = release?.event.instance.registration.version ?? '';
    if (version === latest && !isRemoval(event)) released.add(id);
    else released.delete(id);
    // After a rollback, the next attempt with the same version is a new release.
    if (released.size === 0 && version !== (event.previous?.registration.version ?? latest)) known.delete(latest);
  }
  return release;
}
