import { formatLocalTime } from '../../shared/base/text/formats.ts';
import { type Phrase, writeLocally } from '../../shared/base/text/phrases.ts';

const quotationOrTime = /"(?:[^"\\]|\\.)*"|(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z)/g;

/**
 * Works like `writeLocally`, also for a member or a gateway before 0.8.0, which sends no typed parts. Without this search,
 * its sentences would have UTC beside the local times of the same output. Quotations are a client's text, and stay as they are.
 */
export function writeWithLocalTimes(wording: Phrase, nowMs = Date.now()): string {
  if (wording.parts) return writeLocally(wording, nowMs);
  return wording.text.replaceAll(quotationOrTime, (found, time?: string) =>
    time ? formatLocalTime(time, nowMs) : found,
  );
}
