import { durationSecondsOf } from '../../server/config/duration.ts';
import { formatLocalTime } from '../../shared/base/text/formats.ts';
import { unixMsOf } from '../../shared/base/text/unix-time.ts';
import { isTime } from '../../shared/model/queries/query-parameters.ts';
import { usageError } from '../terminal/exit-codes.ts';

/** Help texts and errors show these examples of a point in time. */
export const timeExamples =
  '30m (ago), 04:00, yesterday, "2026-01-01 04:00" (local time), 2026-01-01T04:00:00Z or 1767240000 (Unix time)';

const dayAndClock =
  /^(today|yesterday|\d{4}-\d\d-\d\d)?(?:(?:^|t| +)(\d\d?):(\d\d)(?::(\d\d(?:\.\d+)?))?(?: *(z|utc|[+-]\d\d:?\d\d))?)?$/;

/**
 * Parses a point in time into milliseconds since 1970. A duration means that long ago, a day without a time means its
 * start, and a time without a day means its latest occurrence. A time without a zone is local.
 * @throws CommandError that names the option
 */
export function parseTimeMs(text: string, flag: string, nowMs: number = Date.now()): number {
  const words = text.trim().toLowerCase();
  const ms = words === 'now' ? nowMs : (unixMsOf(words) ?? agoMsOf(words, nowMs) ?? calendarMsOf(words, nowMs));
  if (ms >= 0) return ms;
  throw usageError(`${flag} must be a time such as ${timeExamples}, not "${text}"`);
}

function agoMsOf(words: string, nowMs: number): number | null {
  // `date +%Y%m%d` prints such a number, which would be an age of about eight months.
  if (/^20\d\d[01]\d[0-3]\d$/.test(words) && isTime(words.replace(/(..)(..)$/, '-$1-$2T00:00:00Z'))) return null;
  const seconds = /^\d+(\.\d+)?$/.test(words) ? Number(words) : durationSecondsOf(words.replace(/ +ago$/, ''));
  return seconds === null ? null : Math.round(nowMs - seconds * 1_000);
}

/** @returns `NaN` if the text is no time, or if that time does not exist, such as February 30 */
function calendarMsOf(words: string, nowMs: number): number {
  const [, day, hours, minutes = '00', seconds = '00', zone] = dayAndClock.exec(words) ?? [];
  if (day === undefined && hours === undefined) return Number.NaN;
  const clock = `${(hours ?? '').padStart(2, '0')}:${minutes}:${seconds}`;
  const offset = zone?.replace(/^(z|utc)$/, 'Z').replace(/(\d\d)(\d\d)$/, '$1:$2') ?? '';
  // JavaScript reads a date and time without an offset as local time.
  const on = (date: string) => (isTime(`${date}T${clock}Z`) ? Date.parse(`${date}T${clock}${offset}`) : Number.NaN);
  const daysAgo = (days: number) => {
    const noon = new Date(nowMs);
    noon.setHours(12 - 24 * days);
    return on(formatLocalTime(noon.getTime()).slice(0, 10));
  };
  // In another time zone, the latest occurrence can have the date of tomorrow.
  if (day === undefined) return [-1, 0, 1, 2].map(daysAgo).find((ms) => ms <= nowMs) ?? Number.NaN;
  return day === 'today' ? daysAgo(0) : day === 'yesterday' ? daysAgo(1) : on(day);
}
