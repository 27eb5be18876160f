import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { phrase, timeOf, toSentence } from '../../../shared/base/text/phrases.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { isRemoval } from '../../roster/observations.ts';
import type { Release } from '../why/losses.ts';
import { releaseClauseOf } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import type { FoundFact, Scene } from './scene.ts';

/**
 * Finds the latest new version, if it came recently or shortly before one of the other facts, and has not been rolled back.
 * If that version came during an outage of calls, it also finds the version that came shortly before the outage.
 */
export function* findingRelease(scene: Scene, others: readonly FoundFact[]): Sliced<FoundFact[]> {
  const { service, listed, covers, nowMs } = scene;
  const releases = yield* findingReleases(scene);
  const latest = releases.at(-1);
  if (!latest) return [];
  const { atMs, instance } = latest.event;
  const { version } = instance.registration;
  let isRunning = others.some(({ losses = [] }) =>
    losses.some((loss) => loss.instance.registration.version === version),
  );
  for (const { registration } of listed?.headers() ?? []) {
    if (slice.isOver()) yield;
    isRunning ||= registration.version === version && covers(registration.metadata.environment);
    if (isRunning) break;
  }
  const times = others.flatMap(({ atMs, losses = [] }) => [atMs, ...losses.map(({ event }) => event?.atMs)]);
  const steady = scene.verdict.failing_calls?.steady?.map(({ since }) => Date.parse(since)) ?? [];
  const isRecent = [nowMs, ...times, ...steady].some((ms = 0) => atMs <= ms && ms <= atMs + shortlyMs);
  const beganMs = others.find(({ seen }) => seen === 'calls')?.atMs ?? 0;
  const before = releases.findLast(({ event }) => event.atMs <= beganMs && beganMs <= event.atMs + shortlyMs);
  return [atMs > beganMs && before, isRecent && isRunning && latest].flatMap((release): FoundFact[] => {
    if (!release) return [];
    const words = toSentence(phrase`${releaseClauseOf(release)} at ${timeOf(release.event.atMs)}`);
    return [{ kind: 'release', seen: 'release', subject: service, atMs: release.event.atMs, ...words, release }];
  });
}

/** Maps each version to the time since which it is known to run. */
type KnownVersions = Map<string, number>;

/** Returns the releases among the events of a scene, oldest first. */
export function* findingReleases({ listed, covers, events }: Scene): Sliced<Release[]> {
  const known: KnownVersions = new Map();
  for (const { registration, revision, registeredAtMs } of events[0] ? (listed?.headers() ?? []) : []) {
    if (slice.isOver()) yield;
    const { version, metadata } = registration;
    if (covers(metadata.environment) && revision < (events[0]?.revision ?? 0))
      known.set(version, Math.min(registeredAtMs, known.get(version) ?? registeredAtMs));
  }
  return yield* findingAmong(events, known);
}

/** @param known the versions that ran before the events */
function* findingAmong(events: Scene['events'], known: KnownVersions): Sliced<Release[]> {
  const releases: Release[] = [];
  // These ids have the version of the latest release now.
  const released = new Set<string>();
  for (const event of events) {
    if (slice.isOver()) yield;
    const { id, version } = event.instance.registration;
    const older = event.previous ?? (isRemoval(event) ? event.instance : undefined);
    if (older && !known.has(older.registration.version)) known.set(older.registration.version, older.registeredAtMs);
    const previousVersion = known.has(version) || isRemoval(event) ? undefined : newestOf(known);
    if (previousVersion && statedVersion(version)) {
      releases.push({ event, previousVersion });
      released.clear();
    }
    if (!known.has(version)) known.set(version, event.atMs);
    const latest = releases.at(-1)?.event.instance.registration.version ?? '';
    if (version === latest && !isRemoval(event)) released.add(id);
    else released.delete(id);
    // After a rollback, the next attempt with the same version is a new release.
    if (released.size === 0 && version !== (event.previous?.registration.version ?? latest)) known.delete(latest);
  }
  return releases;
}

/** The order in which the events name the versions says nothing, because the events can begin at any time. */
function newestOf(known: KnownVersions): string | undefined {
  return [...known].sort(([, oneMs], [, otherMs]) => oneMs - otherMs).at(-1)?.[0];
}
