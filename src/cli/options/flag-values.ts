import { InvalidArgumentError } from 'commander';
import { durationSecondsOf } from '../../server/config/duration.ts';
import { maxTimerMs } from '../../shared/base/clock.ts';
import { usageError } from '../terminal/exit-codes.ts';

/** Collects the values of an option that can be repeated. */
export function collect(value: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, value];
}

/** Refuses a second value of an option. Otherwise, the first one would be ignored without a message. */
export function once(value: string, earlier?: string): string {
  if (earlier === undefined) return value;
  throw new InvalidArgumentError('It cannot be repeated.');
}

const dayMs = 86_400_000;

/**
 * Parses a duration such as `500ms` or `1h30m` into milliseconds. A number without a unit means seconds.
 * @param longestMs the upper limit; the default is the longest delay that `setTimeout` supports
 * @throws CommandError that names the option
 */
export function parseDurationMs(text: string, flag: string, longestMs = maxTimerMs): number {
  const seconds = /^\d+(\.\d+)?$/.test(text) ? Number(text) : (durationSecondsOf(text) ?? Number.NaN);
  const ms = Math.round(seconds * 1e6) / 1e3;
  if (ms >= 1 && ms <= longestMs) return ms;
  if (ms > longestMs) {
    throw usageError(`${flag} must be at most ${Math.floor(longestMs / dayMs)}d, not "${text}"`);
  }
  throw usageError(`${flag} must be a time such as 500ms, 10s, 2m, 3h or 7d, not "${text}"`);
}

/** @throws CommandError that names the option */
export function parseWholeNumber(text: string, flag: string, least: number): number {
  const number = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
  if (number >= least) return number;
  throw usageError(`${flag} must be a whole number, at least ${least}, not "${text}"`);
}

/**
 * Splits `KEY=VALUE` at the first `=`.
 * @param like the expected form, which the error message shows
 */
export function parsePair(text: string, flag: string, like: string): [string, string] {
  const at = text.indexOf('=');
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
  throw usageError(`${flag} must be ${like}, not "${text}"`);
}

/**
 * Returns the service name and the instance id from two arguments, or from one argument NAME/ID, as commands print it.
 */
export function nameAndIdOf(name: string, id: string | undefined): [name: string, id: string | undefined] {
  const [, service, instance] = /^([\w-]+)\/([\w-]+)$/.exec(name) ?? [];
  return id === undefined && service ? [service, instance] : [name, id];
}

/** @throws CommandError if the id is missing */
export function parseInstanceWords(first: string, second: string | undefined): [name: string, id: string] {
  const [name, id] = nameAndIdOf(first, second);
  if (id) return [name, id];
  const hint = `run "chora-manifest get ${name}" to see the ids`;
  throw usageError("missing required argument 'ID'", hint);
}

/**
 * Refuses a comma-separated list in an option that must be repeated instead. Users try commas because `--url` accepts
 * them.
 */
export function withoutCommas(values: readonly string[] | undefined, flag: string): readonly string[] | undefined {
  const list = values?.find((value) => value.includes(','));
  if (list === undefined) return values;
  const repeated = list.split(/ *, */).map((value) => `${flag} ${value}`);
  throw usageError(`${flag} takes one value; repeat it: ${repeated.join(' ')}`);
}
