import { durationSecondsOf } from '../../server/config/duration.ts';
import { isObject } from '../../shared/base/is-object.ts';

type Fields = Readonly<Record<string, unknown>>;

const timeFields = ['interval', 'timeout', 'heartbeat_interval', 'unhealthy_after', 'remove_after'];

/**
 * Converts the times in a registration from a file to seconds. The API takes only seconds, but people write `10s` or
 * `1m30s`. Invalid values stay as they are, so that the validation reports them.
 */
export function withTimesInSeconds(registration: Fields): Fields {
  const { ttl, checks } = registration;
  return {
    ...registration,
    ...(ttl !== undefined && { ttl: inSeconds(ttl) }),
    ...(Array.isArray(checks) && { checks: checks.map(inSeconds) }),
  };
}

function inSeconds(object: unknown): unknown {
  if (!isObject(object)) return object;
  const converted = Object.entries(object).map(([field, value]) => [
    field,
    timeFields.includes(field) && typeof value === 'string' ? secondsIn(value) : value,
  ]);
  return Object.fromEntries(converted);
}

/** Templates put quotes around their numbers. */
function secondsIn(text: string): number | string {
  return /^\d+(\.\d+)?$/.test(text) ? Number(text) : (durationSecondsOf(text) ?? text);
}
