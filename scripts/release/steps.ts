/** Small steps that the writers of the fixtures share. */

import type { ManifestClient } from '../../src/client/index.ts';
import { waitFor } from '../../test/harness/wait-for.ts';

/** No instance with this lease expires while a fixture is written. */
export const longTtl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };

export const until = (what: string, look: () => Promise<boolean>) =>
  waitFor(async () => (await look()) || undefined, { timeoutMs: 60_000, everyMs: 200, what });

export const untilUnhealthy = (client: ManifestClient, name: string, id: string) =>
  until(`${name}/${id} to fail`, async () =>
    (await client.list({ services: [name], status: 'unhealthy' })).some((each) => each.id === id),
  );

/** @throws Error unless the request is refused with this code */
export async function refused(code: string, request: Promise<unknown>): Promise<void> {
  const error = await request.then(
    () => undefined,
    (cause) => cause,
  );
  if (error?.code !== code) throw new Error(`The request was not refused with ${code}.`, { cause: error });
}
