/** Derives from the truth which changes of a place the registry must have recorded. It takes no rule from the product. */

import { electionMs, isKnown, noticeMsOf, reconnectMs, standingOf, tracesAt } from './bounds.ts';
import { deaths, lasts, type Period, type Place, type SpellKind, silences, type Truth } from './truth.ts';

export interface TrueChange {
  readonly what: 'added' | 'deployed' | 'restarted' | 'lost' | 'drained' | 'moved' | 'rebooted';
  readonly atMs: number;
  /** The version that was deployed. */
  readonly version?: string;
}

/** A process that lives this long after it could register has done so. */
const registersMs = 3_000;

const endings: readonly SpellKind[] = ['crashed', 'killed', 'memory', 'hung', 'stopped', 'power'];

export function findRecordedChanges(truth: Truth, place: Place): TrueChange[] {
  return [findStarts, findLosses, findDrains, findMoves, findBoots].flatMap((find) => find(truth, place));
}

/**
 * Returns the first drain of a place, once a drain is confirmed. A later one changes nothing while another one lasts, and
 * a place that was added can have had the drain of its node from the start.
 */
function findDrains(truth: Truth, place: Place): TrueChange[] {
  // A host agent confirms a maintenance before the registry has it.
  const isRecorded = ({ fromMs, untilMs }: Period) =>
    fromMs + registersMs < Math.min(untilMs, truth.nowMs) && isConnected(truth, place, fromMs, fromMs + registersMs);
  const [first] = place.since(0, ['drain']);
  const isOriginal = (place.installed[0]?.atMs ?? 0) <= electionMs;
  return first && isOriginal && place.since(0, ['drained']).some(isRecorded)
    ? [{ what: 'drained', atMs: first.fromMs }]
    : [];
}

function findStarts(truth: Truth, place: Place): TrueChange[] {
  const { installed, service } = place;
  return installed.flatMap(({ atMs, program: { version } }, at): TrueChange | [] => {
    if (atMs <= electionMs || !hasRegistered(truth, place, atMs, installed[at + 1]?.atMs)) return [];
    const before = installed[at - 1]?.program.version;
    if (before === undefined) return { what: 'added', atMs };
    // The sync does not know the version of a pod.
    if (before !== version && service.health !== 'pods') return { what: 'deployed', atMs, version };
    // An agent does not notice a process that restarts between two of its probes.
    return service.isHosted ? [] : { what: 'restarted', atMs };
  });
}

/** Returns whether the program that was installed at a time has surely registered before the next one was installed. */
function hasRegistered(truth: Truth, place: Place, installedMs: number, nextMs = Infinity): boolean {
  const { health, unchanged } = place.service;
  const starts = place.since(installedMs, ['starting', 'broken']).filter(({ fromMs }) => fromMs >= installedMs);
  // If two restarts overlap, the second one can install its program beside a running process, and start none.
  if (starts.length === 0 && !place.service.isHosted) return false;
  if (nextMs === Infinity && standingOf(truth, place) === 'serves' && unchanged !== 'none') return true;
  const start = starts.find(({ fromMs }) => fromMs === installedMs);
  // The sync copies a pod only when it is ready.
  if (!start || health === 'pods') return false;
  // An engine can lose its events, and its agent then finds a container only when it reads all of them.
  const delayMs = health === 'container' ? noticeMsOf(place.service) : registersMs;
  const registeredMs = (health === 'heartbeats' || unchanged ? start.untilMs : installedMs) + delayMs;
  const hasEnded = place.since(installedMs + 1, endings).some(({ fromMs }) => fromMs <= registeredMs);
  return (
    registeredMs < Math.min(nextMs, truth.nowMs) && !hasEnded && isConnected(truth, place, installedMs, registeredMs)
  );
}

/** Returns the death of a process that had served until then, if it has lasted for so long that the registry must know. */
function findLosses(truth: Truth, place: Place): TrueChange[] {
  const atMs = place.unbrokenSinceMs(deaths);
  if (!isKnown(truth, place, deaths) || place.has('starting', 'broken')) return [];
  const traces = tracesAt(truth, place, atMs);
  const later = place.since(atMs).filter(({ fromMs }) => fromMs >= atMs);
  const hadServed = traces.length === later.length && !traces.includes('drain');
  const isOneDeath = place.since(atMs, deaths).length === 1;
  const wasHeard = isConnected(truth, place, atMs - noticeMsOf(place.service), atMs - 1);
  return hadServed && isOneDeath && wasHeard ? [{ what: 'lost', atMs }] : [];
}

/** A place that serves after its host has moved is registered with the new address. */
function findMoves(truth: Truth, place: Place): TrueChange[] {
  // Only a move ends an address.
  const former = [...truth.addresses.values()].filter((each) => each.host === place.host && !lasts(each));
  const atMs = former.at(-1)?.untilMs;
  if (atMs === undefined || place.service.isBalanced || standingOf(truth, place) !== 'serves') return [];
  // A pod has an address of its own. It keeps that address unless the move has stopped it, so that a new pod replaces it.
  const hasKeptPod = place.service.health === 'pods' && place.since(atMs, ['stopped']).length === 0;
  return hasKeptPod ? [] : [{ what: 'moved', atMs }];
}

/** Only a host agent tells the registry of a boot, which it has done if a place of that agent serves again. */
function findBoots(truth: Truth, place: Place): TrueChange[] {
  const atMs = place.since(electionMs, ['power']).at(-1)?.fromMs ?? 0;
  const isTold = atMs > electionMs && place.service.isHosted && standingOf(truth, place) === 'serves';
  return isTold ? [{ what: 'rebooted', atMs }] : [];
}

/** Returns whether the host of a place could write to the registry throughout a period. */
function isConnected({ outages }: Truth, place: Place, fromMs: number, untilMs: number): boolean {
  const gaps = [...outages, ...place.since(0, [...silences, 'engine', 'moved', 'power'])];
  return gaps.every((gap) => gap.untilMs + reconnectMs < fromMs || gap.fromMs > untilMs);
}
