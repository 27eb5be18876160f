/** Formats durations, local times and lists for people. The reports, the command and the web UI all use these functions. */

const units = [
  [86_400, 'd'],
  [3_600, 'h'],
  [60, 'min'],
] as const;

/**
 * - `rounded` suits an age in a sentence: `12 s`, `5 min` or `3 d`.
 * - `exact` suits a configured duration: `150 s`, `100 min` or `2 h`.
 * - `compact` suits a terminal, because options accept it: `7s`, `4m10s` or `2h03m`.
 */
export type DurationNotation = 'rounded' | 'exact' | 'compact';

export function formatDuration(seconds: number, notation: DurationNotation = 'rounded'): string {
  const whole = Math.max(0, Math.floor(seconds));
  if (notation === 'compact') {
    const [hours, minutes] = [Math.floor(whole / 3_600), Math.floor(whole / 60) % 60];
    if (hours > 0) return `${hours}h${twoDigits(minutes)}m`;
    return minutes > 0 ? `${minutes}m${twoDigits(whole % 60)}s` : `${whole}s`;
  }
  if (notation === 'exact') {
    const [size, unit] = units.find(([size]) => seconds >= 2 * size && seconds % size === 0) ?? [1, 's'];
    return `${seconds / size} ${unit}`;
  }
  const [size, unit] = units.find(([size]) => whole >= Math.max(100, 1.5 * size)) ?? [1, 's'];
  return `${Math.round(whole / size)} ${unit}`;
}

/** A time of day is unambiguous for this long, even if the clocks change in between. */
export const datelessMs = 20 * 3_600_000;

/**
 * Formats a time in the local time zone as `2026-01-01 04:00:00`, which options such as `--since` accept.
 * @param nowMs with the present time, a recent time has no date: `04:00:00`
 */
export function formatLocalTime(time: string | number, nowMs?: number): string {
  const date = new Date(time);
  const shifted = new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString();
  const [day, timeOfDay] = [shifted.slice(0, 10), shifted.slice(11, 19)];
  const isRecent = nowMs !== undefined && Math.abs(nowMs - date.getTime()) <= datelessMs;
  return isRecent ? timeOfDay : `${day} ${timeOfDay}`;
}

/**
 * Formats a number with its noun, such as `3 services`.
 * @param many the plural, if it is irregular
 * @param digits the number as it is shown
 */
export function counted(count: number, one: string, many = `${one}s`, digits = String(count)): string {
  return `${digits} ${count === 1 ? one : many}`;
}

export interface ListOptions {
  /** The word before the last item. The default is `and`. */
  readonly word?: 'and' | 'or';
  /** The list names at most this many items, and counts the others: `a, b and 3 more`. */
  readonly most?: number;
  /** The number of all items, if the caller has only the first of them. */
  readonly total?: number;
}

/** Formats names as `a, b and c`. */
export function formatList(names: readonly string[], options?: ListOptions): string {
  return punctuateList(names, options).join('');
}

/** Returns the items of `formatList` with its separators between them, for items that are no strings, such as links. */
export function punctuateList<Item>(
  items: readonly Item[],
  { word = 'and', most, total = items.length }: ListOptions = {},
): (Item | string)[] {
  const shown: (Item | string)[] = items.slice(0, most);
  if (total > shown.length) shown.push(`${total - shown.length} more`);
  return shown.flatMap((item, at) => (at === 0 ? [item] : [at < shown.length - 1 ? ', ' : ` ${word} `, item]));
}

function twoDigits(value: number): string {
  return String(value).padStart(2, '0');
}
