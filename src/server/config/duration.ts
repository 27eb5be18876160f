import { secondsOf } from '../../shared/consul/go-duration.ts';

const secondsPerDay = 86_400;

/**
 * Parses a duration with units, such as `500ms`, `1m30s` or `7d`, into seconds. Every flag, option and file uses this
 * parser, so that all of them accept the same forms.
 * @returns `null` for any other text. That includes a number without a unit, whose meaning depends on the caller.
 */
export function durationSecondsOf(text: string): number | null {
  const [, days, rest = ''] = /^(?:(\d{1,9}(?:\.\d+)?)d)?(.*)$/s.exec(text) ?? [];
  if (days === undefined) return text === '0' ? null : secondsOf(text);
  const seconds = rest === '' ? 0 : secondsOf(rest);
  return seconds === null ? null : Math.round(Number(days) * secondsPerDay * 1_000) / 1_000 + seconds;
}
