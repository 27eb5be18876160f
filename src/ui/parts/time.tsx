import { computed } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { datelessMs, formatDuration, formatLocalTime } from '../../shared/base/text/formats.ts';
import { nowMs } from '../live/clock.ts';
import { connection } from '../live/freshness.ts';

/** The milliseconds by which the registry's clock is ahead of this browser's. */
export const clockOffsetMs = computed(() => connection.value.clockAheadMs);

export function secondsSince(time: string): number {
  return Math.max(0, (nowMs.value + clockOffsetMs.value - Date.parse(time)) / 1_000);
}

export function secondsUntil(time: string): number {
  return Math.max(0, (Date.parse(time) - nowMs.value - clockOffsetMs.value) / 1_000);
}

/** Formats a countdown, such as `in 14 s`. It ends with `now`, and never shows `in 0 s`. */
export function inSeconds(seconds: number): string {
  return seconds > 0 ? `in ${formatDuration(Math.ceil(seconds))}` : 'now';
}

/** Shows the time that has passed since `time`, with the exact time as a tooltip. */
export function Since({ time, suffix = '' }: { readonly time: string; readonly suffix?: string }) {
  // The text is a signal, so each second updates only the text node and does not render the component again.
  const since = useMemo(() => computed(() => formatDuration(secondsSince(time))), [time]);
  return (
    <time dateTime={time} title={exactTime(time)}>
      {since}
      {suffix}
    </time>
  );
}

const exactFormat = new Intl.DateTimeFormat(undefined, { dateStyle: 'short', timeStyle: 'long' });

export function exactTime(time: string): string {
  return exactFormat.format(new Date(time));
}

const hourMs = 3_600_000;

/**
 * The current hour. Lists of times depend on it instead of `nowMs`, so they are rendered again each hour and not each
 * second.
 */
const hour = computed(() => Math.floor(nowMs.value / hourMs));

const zoneFormat = new Intl.DateTimeFormat(undefined, { timeZoneName: 'short' });

/** Returns the name of the browser's time zone, such as `UTC` or `GMT+2`. */
export function timeZone(): string {
  return zoneFormat.formatToParts(hour.value * hourMs).find(({ type }) => type === 'timeZoneName')?.value ?? '';
}

/** Tests whether a time is so long ago that it needs a date as well as the time of day. */
export function isLongAgo(time: string): boolean {
  return hour.value * hourMs - Date.parse(time) > datelessMs;
}

/** Formats the time of day, and adds the date if the time is long ago. */
export function clockTime(time: string): string {
  return formatLocalTime(time, hour.value * hourMs);
}
