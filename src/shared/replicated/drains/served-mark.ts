/**
 * After a crash, another service can get the same address. So `serve` marks its registration with the service and the
 * environment, a caller by name copies that mark into a header, and `serve` refuses a request with another mark.
 *
 * A request without the header is never refused, so a process keeps the calls of its other registrations. The caller
 * copies the mark and does not derive it, so an operator's change of the instance's environment refuses no call.
 */

import type { Metadata } from '../records.ts';

/** The key of the metadata that has the mark. */
export const servedAsKey = 'manifest_served_as';

/** Returns the mark of an instance. Any client can write metadata, so a value that is no mark never reaches a header. */
export function markOf(metadata: Metadata): string | undefined {
  const mark = metadata[servedAsKey];
  return typeof mark === 'string' && /^[a-z0-9-]{1,64}(\/[a-z0-9-]{1,63})?$/.test(mark) ? mark : undefined;
}
