import { filtering, type Sliced, slice } from '../../../shared/base/slices.ts';
import { joinPhrases, phrase, timeOf, type Wording } from '../../../shared/base/text/phrases.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { instanceOf } from '../../../state/registry/catalog/packed-registration.ts';
import { isRemoval } from '../../roster/observations.ts';
import type { CallFinding } from '../verdict/calls.ts';
import { environmentOf } from '../why/losses.ts';
import { labelOf, listOf, nameInstances } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import type { FoundFact, Scene } from './scene.ts';

const failingRoles = new Set<CallFinding['role']>(['fails', 'disputed', 'fails_some']);

/**
 * Finds the latest new version, if it came recently or shortly before one of the other facts, and has not been rolled back.
 * If that version came during an outage of calls, it also finds the version that came shortly before the outage.
 */
export function* findingRelease(scene: Scene, others: readonly FoundFact[]): Sliced<FoundFact[]> {
  const { service, nowMs } = scene;
  const releases = yield* findingReleases(scene);
  const latest = releases.at(-1);
  if (!latest) return [];
  const { atMs, instance } = latest;
  const { version } = instance.registration;
  const versions = yield* sortingVersions(scene);
  // After a rollback, the version stays only beside its own failures.
  const lost = others.flatMap(({ losses = [] }) => losses.map((loss) => loss.instance.registration.version));
  const failed = versions.failing.size > 0 ? [...versions.failing.values()] : lost;
  const isRunning = versions.listed.has(version) || failed.includes(version);
  const times = others.flatMap(({ atMs, losses = [] }) => [atMs, ...losses.map(({ event }) => event?.atMs)]);
  const steady = scene.verdict.failing_calls?.steady?.map(({ since }) => Date.parse(since)) ?? [];
  const isRecent = [nowMs, ...times, ...steady].some((ms = 0) => atMs <= ms && ms <= atMs + shortlyMs);
  const beganMs = others.find(({ seen }) => seen === 'calls')?.atMs ?? 0;
  const before = releases.findLast((event) => event.atMs <= beganMs && beganMs <= event.atMs + shortlyMs);
  const stated = [atMs > beganMs && before, isRecent && isRunning && latest].flatMap((release) => release || []);
  return stated.map((release) => {
    const deployment = phrase`Version ${release.instance.registration.version} was deployed at ${timeOf(release.atMs)}.`;
    const words = joinPhrases([deployment, release === stated.at(-1) && describeVersions(versions, release)]);
    return { kind: 'release', seen: 'release', subject: service, atMs: release.atMs, ...words, release };
  });
}

interface Versions {
  /** Maps the name of each instance that has failed, or that fails calls, to its version. */
  readonly failing: Map<string, string>;
  /** The versions of the other serving instances. */
  readonly others: Set<string>;
  readonly listed: Set<string>;
}

function* sortingVersions({ service, listed, covers, roster, findings }: Scene): Sliced<Versions> {
  const failed = roster?.vacancies
    .all()
    .filter(({ kind, of }) => kind === 'failure' && of.fate !== 'expected' && covers(of.environment));
  const failing = new Map(failed?.map(({ of }) => [of.label ?? of.id, of.version]));
  const versions: Versions = { failing, others: new Set(), listed: new Set() };
  const calls = findings.get(service) ?? [];
  const reported = new Set(calls.flatMap(({ role, callReport }) => (failingRoles.has(role) ? callReport.id : [])));
  for (const row of listed?.headers() ?? []) {
    if (slice.isOver()) yield;
    const { id, version, metadata } = row.registration;
    if (!covers(metadata.environment)) continue;
    versions.listed.add(version);
    if (reported.has(id)) failing.set(labelOf(instanceOf(row)), version);
    else if (isServing(row)) versions.others.add(version);
  }
  return versions;
}

/** A release alone reads like the cause, also if the failing instances do not run it. */
function describeVersions({ failing, others }: Versions, event: RegistryEvent): Wording {
  const all = new Set([event.instance.registration.version, ...failing.values(), ...others]);
  if (failing.size === 0 || all.size === 1) return null;
  const list = (versions: Iterable<string>) =>
    listOf([...new Set(versions)].map((each) => statedVersion(each) ?? 'no stated version').sort());
  const own = phrase`${nameInstances([...failing.keys()].sort())} ${failing.size > 1 ? 'have' : 'has'} ${list(failing.values())}`;
  return phrase`The failing ${own}${others.size > 0 ? `, and the others have ${list(others)}` : ''}.`;
}

/** Returns the first registration of each version that has joined another version, oldest first. */
function* findingReleases({ listed, covers, events }: Scene): Sliced<RegistryEvent[]> {
  const ranBefore = (row: InstanceHeader) => covers(environmentOf(row)) && row.revision < (events[0]?.revision ?? 0);
  const earlier = yield* filtering(events[0] ? (listed?.headers() ?? []) : [], ranBefore);
  const known = new Set(earlier.map(({ registration }) => registration.version));
  const releases: RegistryEvent[] = [];
  // These ids have the version of the latest release now.
  const released = new Set<string>();
  for (const event of events) {
    if (slice.isOver()) yield;
    const { id, version } = event.instance.registration;
    const older = event.previous ?? (isRemoval(event) ? event.instance : undefined);
    if (older) known.add(older.registration.version);
    if (known.size > 0 && !known.has(version) && !isRemoval(event) && statedVersion(version)) {
      releases.push(event);
      released.clear();
    }
    known.add(version);
    const latest = releases.at(-1)?.instance.registration.version ?? '';
    if (version === latest && !isRemoval(event)) released.add(id);
    else released.delete(id);
    // After a rollback, the next attempt with the same version is a new release.
    if (released.size === 0 && version !== (event.previous?.registration.version ?? latest)) known.delete(latest);
  }
  return releases;
}
