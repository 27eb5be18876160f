/** The settings of the fleet, and what the registry must know when the bounds that follow from them have passed. */

import type { Service } from './day.ts';
import { deaths, type Place, refusals, type SpellKind, silences, type Truth } from './truth.ts';

export const ttl = { heartbeat_interval: 4, unhealthy_after: 12, remove_after: 30 } as const;
export const checkPace = { interval: 4, timeout: 1 } as const;
export const electionTimeoutMs = 2_000;

/** An election can need two attempts, each of up to twice the timeout. */
export const electionMs = 4 * electionTimeoutMs;

/** The manual states these times for a host agent: when its silence is noticed, and its longest pause between retries. */
const agentSilenceMs = 15_000;
export const reconnectMs = 30_000;

/** A request that a host sends within this time before the end of a cut can still arrive. */
export const resendMs = 2_000;

/** The time for a second member's probe, and for the write of a result. */
const reportMs = 4_000;

const probeMs = (checkPace.interval + checkPace.timeout) * 1_000;

/** A process that answers again needs a probe, which may follow one that hangs, or a heartbeat and a registration. */
const returnMs = 2 * probeMs + reportMs;

/** Returns how long a working registry may take to notice any failure of the service. Without a check, it never does. */
export function noticeMsOf({ isHosted, unchanged }: Service): number {
  if (unchanged === 'none') return Infinity;
  return (isHosted ? agentSilenceMs : ttl.unhealthy_after * 1_000) + reportMs;
}

/** Returns the time before which the registry must have noticed every failure. An outage begins the bound anew. */
export function noticedUntilMs({ nowMs, outages }: Truth, service: Service, graceMs = 0): number {
  const untilMs = nowMs - noticeMsOf(service) - graceMs;
  return outages.some((each) => each.untilMs > untilMs) ? -Infinity : untilMs;
}

/** Returns whether spells of these kinds have lasted for so long that the registry must know. */
export function isKnown(truth: Truth, place: Place, kinds: readonly SpellKind[]): boolean {
  return isNoticed(truth, place, place.unbrokenSinceMs(kinds));
}

/**
 * Returns whether the place is in the bound of a death that began so shortly before the end of a cut that the latest probe
 * of its agent can have passed, or that its own registration or heartbeat can still arrive. The registry then rightly
 * takes it as up, so the cut does not count towards that bound.
 */
function hasDiedUnseen(truth: Truth, place: Place): boolean {
  const { isHosted, health } = place.service;
  if ((!isHosted && health !== 'heartbeats') || isKnown(truth, place, deaths)) return false;
  const lateMs = isHosted ? probeMs : resendMs;
  const diedMs = place.unbrokenSinceMs(deaths);
  return place.since(diedMs, ['cut']).some(({ untilMs }) => untilMs <= Math.min(truth.nowMs, diedMs + lateMs));
}

/** Returns whether the registry must know of a failure that began at this time. */
export function isNoticed(truth: Truth, place: Place, beganMs: number): boolean {
  return boundBeginsMs(place, visibleSinceMs(place, beganMs)) <= noticedUntilMs(truth, place.service);
}

/** Returns whether a place whose failure began at this time may still be a last address of a mass silence. */
export function mayBeLastAddress(truth: Truth, place: Place, beganMs: number): boolean {
  const fromMs = boundBeginsMs(place, visibleSinceMs(place, beganMs));
  const graceMs = graceMsOf(truth, place, fromMs);
  return graceMs > 0 && fromMs > noticedUntilMs(truth, place.service, graceMs);
}

/**
 * If an agent falls silent before its next probe has ended, only that silence can tell the registry. The same holds if the
 * agent returns within the bound, and falls silent again that soon.
 */
function boundBeginsMs(place: Place, sinceMs: number): number {
  let fromMs = sinceMs;
  let probesFromMs = sinceMs;
  for (const silence of place.service.isHosted ? place.since(sinceMs, silences) : []) {
    if (silence.fromMs > probesFromMs + probeMs) break;
    fromMs = Math.max(fromMs, silence.fromMs);
    if (silence.untilMs > fromMs + noticeMsOf(place.service)) break;
    probesFromMs = Math.max(probesFromMs, silence.untilMs);
  }
  return fromMs;
}

/** While an engine is silent, an agent can see that the port of a container is closed, but no other failure. */
function visibleSinceMs(place: Place, beganMs: number): number {
  if (place.answers) return beganMs;
  const closedMs = place.unbrokenSinceMs([...refusals, ...silences]);
  let sinceMs = beganMs;
  for (const { fromMs, untilMs } of place.since(beganMs, ['engine'])) {
    if (fromMs <= sinceMs + agentSilenceMs) sinceMs = Math.max(sinceMs, Math.min(untilMs, closedMs));
  }
  return sinceMs;
}

/**
 * Returns whether the port of a dead container has opened again while its engine was silent, and the registry need not know
 * more yet. Without the engine's check, a release that never becomes ready looks like a good one, which must get traffic.
 */
export function hasReopenedUnchecked(truth: Truth, place: Place, diedMs: number): boolean {
  const hadAt = (atMs: number, kinds: readonly SpellKind[]) =>
    place.since(atMs, kinds).some(({ fromMs, untilMs }) => fromMs <= atMs && atMs < untilMs);
  const opensAt = (atMs: number) => atMs > diedMs && hadAt(atMs, ['engine']) && !hadAt(atMs, refusals);
  return place.since(diedMs, refusals).some(({ untilMs }) => opensAt(untilMs)) && !isNoticed(truth, place, diedMs);
}

/** Returns whether the place's file says `status: passing`, and its agent may not have reported a first result yet. */
export function isDeclaredPassing({ nowMs }: Truth, place: Place): boolean {
  if (place.installed.at(-1)?.program.firstStatus !== 'passing') return false;
  return place.since(nowMs - probeMs - reportMs, ['agent']).some(({ untilMs }) => untilMs <= nowMs);
}

/** Only a failure that heartbeats or an agent must tell can leave a last address. */
function graceMsOf({ graces }: Truth, { service }: Place, sinceMs: number): number {
  const grace = graces.find(({ fromMs, untilMs }) => fromMs <= sinceMs + noticeMsOf(service) && sinceMs <= untilMs);
  return grace && service.health !== 'probes' ? grace.untilMs - grace.fromMs : 0;
}

/** Returns the kinds of the spells that may still show in the registry at a time, or that have come since. */
export function tracesAt({ outages }: Truth, place: Place, atMs: number): SpellKind[] {
  // A process that has died can still become unhealthy after its successor has begun to serve.
  let fromMs = atMs - Math.max(returnMs, noticeMsOf(place.service));
  // What has happened during a gap reaches the registry only when the host has connected again.
  const gaps = [...outages, ...place.since(0, [...silences, 'engine'])].sort(
    (one, other) => other.untilMs - one.untilMs,
  );
  for (const gap of gaps) {
    if (gap.untilMs + reconnectMs >= fromMs + returnMs) fromMs = Math.min(fromMs, gap.fromMs - returnMs);
  }
  return place.since(fromMs).map(({ kind }) => kind);
}

/** Returns whether one of these has happened to a place, or to one of its workers, so that it may show at a time or later. */
export function hasBefallen(truth: Truth, place: Place, kinds: readonly SpellKind[], atMs: number): boolean {
  const hasLostWorker = place.workerLostMs >= atMs - ttl.remove_after * 1_000 - reportMs;
  return [...tracesAt(truth, place, atMs), ...(hasLostWorker ? (['killed'] as const) : [])].some((kind) =>
    kinds.includes(kind),
  );
}

/** A place is `changing` while the registry may rightly take it for serving or for not serving. */
export type Standing = 'serves' | 'out' | 'changing';

export function standingOf(truth: Truth, place: Place): Standing {
  if (isKnown(truth, place, [...deaths, ...silences]) && !hasDiedUnseen(truth, place)) return 'out';
  const isOnly = (atMs: number, ...kinds: readonly SpellKind[]) =>
    tracesAt(truth, place, atMs).every((kind) => kind === 'warning' || kind === 'engine' || kinds.includes(kind));
  // Whether a drain outlasts a failure is a matter of the first promise.
  if (isKnown(truth, place, ['drained']) && isOnly(place.unbrokenSinceMs(['drained']), 'drain', 'drained'))
    return 'out';
  return isOnly(truth.nowMs) ? 'serves' : 'changing';
}

/** Returns whether a process has started behind a cut that still lasts, and its predecessor had deregistered before that cut. */
export function hasStartedUnheard(place: Place): boolean {
  const cutMs = place.unbrokenSinceMs(['cut']);
  if (cutMs === Infinity || place.service.isHosted) return false;
  return place.since(cutMs, ['stopped']).some(({ fromMs }) => fromMs < cutMs);
}
