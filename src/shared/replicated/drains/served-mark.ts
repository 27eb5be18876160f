/** Reads the mark that `serve` puts on its registration. `model/served-as.ts` explains the protocol. */

import type { Metadata } from '../records.ts';

/** The key of the metadata that has the mark. */
export const servedAsKey = 'manifest_served_as';

/** Returns the mark of an instance. Any client can write metadata, so a value that is no mark never reaches a header. */
export function markOf(metadata: Metadata): string | undefined {
  const mark = metadata[servedAsKey];
  return typeof mark === 'string' && /^[a-z0-9-]{1,64}(\/[a-z0-9-]{1,63})?$/.test(mark) ? mark : undefined;
}
