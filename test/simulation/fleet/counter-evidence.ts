/** Finds in the truth the facts that speak against a guess, and that the registry must know. */

import { noticeMsOf, tracesAt } from './bounds.ts';
import type { Place, Truth } from './truth.ts';

/** A survivor proves something only when it has outlived the failed instance by this time. */
const clearlyMs = 60_000;

/** Whether nothing has happened to a place from `fromMs` until clearly after `untilMs`. */
function hasOutlived(truth: Truth, place: Place, fromMs: number, untilMs: number): boolean {
  return tracesAt(truth, place, fromMs).length === 0 && truth.nowMs > untilMs + clearlyMs + noticeMsOf(place.service);
}

function latestTroubleMs(place: Place, fromMs: number): number {
  return Math.max(fromMs, ...place.since(fromMs).map((spell) => spell.fromMs));
}

/** Whether another instance of the service has kept serving since before the loss at `fromMs`. */
export function hasSurvivor(truth: Truth, failed: Place, fromMs: number): boolean {
  const failedMs = latestTroubleMs(failed, fromMs);
  return truth.placesOf(failed.service.label).some((place) => hasOutlived(truth, place, fromMs, failedMs));
}

/** Whether another instance has run the same release for clearly longer than the failed one. */
export function hasSurvivorOfRelease(truth: Truth, failed: Place, fromMs: number): boolean {
  const release = failed.installed.at(-1);
  return truth.placesOf(failed.service.label).some((place) => {
    if (!release || place.installed.at(-1)?.program.version !== release.program.version) return false;
    const servesSinceMs = Math.max(...place.since(0).map(({ untilMs }) => untilMs));
    return hasOutlived(truth, place, fromMs, servesSinceMs + latestTroubleMs(failed, fromMs) - release.atMs);
  });
}

/** Whether an unrelated service has reported a crash in the same second in which this place crashed and the loss began. */
export function hasCrashedWithStranger(truth: Truth, failed: Place, fromMs: number): boolean {
  const { label, needs, environment } = failed.service;
  const hasCrashed = (place: Place) =>
    ['heartbeats', 'both'].includes(place.service.health) &&
    tracesAt(truth, place, fromMs).join() === 'crashed' &&
    Math.abs(place.unbrokenSinceMs(['crashed']) - fromMs) < 1_000;
  const isStranger = ({ service: other }: Place) =>
    other.environment === environment && ![label, needs].includes(other.label) && other.needs !== label;
  return hasCrashed(failed) && truth.places.filter(isStranger).some(hasCrashed);
}
