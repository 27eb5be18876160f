import { computed } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { nowMs } from '../live/clock.ts';
import { connection } from '../live/freshness.ts';

/** How far the clock of the registry is ahead of this browser's. */
export const clockOffsetMs = computed(() => connection.value.clockAheadMs);

export function secondsSince(time: string): number {
  return Math.max(0, (nowMs.value + clockOffsetMs.value - Date.parse(time)) / 1_000);
}

export function secondsUntil(time: string): number {
  return Math.max(0, (Date.parse(time) - nowMs.value - clockOffsetMs.value) / 1_000);
}

/** Such as `12 s`, `5 min` or `3 d`. */
export function duration(seconds: number): string {
  if (seconds < 100) return `${Math.floor(seconds)} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 36 * 3_600) return `${Math.round(seconds / 3_600)} h`;
  return `${Math.round(seconds / 86_400)} d`;
}

/** For countdowns: `in 14 s`, and then `now`, but never `in 0 s`. */
export function inSeconds(seconds: number): string {
  return seconds > 0 ? `in ${duration(Math.ceil(seconds))}` : 'now';
}

const exactUnits = [
  [86_400, 'd'],
  [3_600, 'h'],
  [60, 'min'],
] as const;

/** For settings, which must not be rounded: `150 s`, `100 min` or `2 h`. */
export function exactDuration(seconds: number): string {
  const [size, unit] = exactUnits.find(([size]) => seconds >= 2 * size && seconds % size === 0) ?? [1, 's'];
  return `${seconds / size} ${unit}`;
}

/** The time since then, and the exact time when the pointer is on it. */
export function Since({ time, suffix = '' }: { readonly time: string; readonly suffix?: string }) {
  // As a signal, only its text is drawn again each second.
  const since = useMemo(() => computed(() => duration(secondsSince(time))), [time]);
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

/** Lists of times are drawn again when it changes, not each second. */
const hour = computed(() => Math.floor(nowMs.value / hourMs));

// Making a format takes longer than using it for a hundred rows.
const dayFormat = new Intl.DateTimeFormat(undefined, {
  hourCycle: 'h23',
  day: 'numeric',
  month: 'short',
  hour: '2-digit',
  minute: '2-digit',
});
const timeFormat = new Intl.DateTimeFormat(undefined, {
  hourCycle: 'h23',
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
});

const zoneFormat = new Intl.DateTimeFormat(undefined, { timeZoneName: 'short' });

/** The time zone of the browser, such as `UTC` or `GMT+2`. */
export function timeZone(): string {
  return zoneFormat.formatToParts(hour.value * hourMs).find(({ type }) => type === 'timeZoneName')?.value ?? '';
}

/** So long that the time of day is not enough. */
export function isLongAgo(time: string): boolean {
  return hour.value - Date.parse(time) / hourMs > 20;
}

/** The time of day, with the date if it is long ago. */
export function clockTime(time: string): string {
  return (isLongAgo(time) ? dayFormat : timeFormat).format(new Date(time));
}

const countFormat = new Intl.NumberFormat('en');

export function count(value: number): string {
  return countFormat.format(value);
}

/** @param many by default with an `s` */
export function counted(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}
