/** Small steps that the writers of the fixtures share. */

import type { ManifestClient } from '../../src/client/index.ts';
import type { HostNode } from '../../src/shared/model/nodes/node-records.ts';
import { callAsAdmin } from '../../test/harness/released-level-9.ts';
import { waitFor } from '../../test/harness/wait-for.ts';

/** No instance with this lease expires while a fixture is written. */
export const longTtl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };

export const shortTtl = { heartbeat_interval: 1, unhealthy_after: 1.1, remove_after: 1.2 };

export const until = (what: string, look: () => Promise<boolean>) =>
  waitFor(async () => (await look()) || undefined, { timeoutMs: 60_000, everyMs: 200, what });

export const untilUnhealthy = (client: ManifestClient, name: string, id: string) =>
  until(`${name}/${id} to fail`, async () =>
    (await client.list({ services: [name], status: 'unhealthy' })).some((each) => each.id === id),
  );

export const untilExpired = (client: ManifestClient, name: string, id: string) =>
  until(`${name}/${id} to expire`, async () =>
    (await client.list({ services: [name] })).every((each) => each.id !== id),
  );

/** The letter decides the address of the node. */
export function nodeOf(letter: string, prefix: string): HostNode {
  return { name: `${letter}-${prefix}`, address: `192.0.2.${letter.charCodeAt(0)}`, meta: {}, version: '1.0.0' };
}

/** Registers a node and one of its services as a host agent does, and sends the first heartbeat of the service. */
export async function hostService(
  { url, client }: { readonly url: string; readonly client: ManifestClient },
  node: HostNode,
  fields: object,
): Promise<{ name: string; id: string }> {
  await callAsAdmin(url, 'PUT', 'agent/hosted', { node, service: null, checks: [] });
  const { name, id } = await callAsAdmin(url, 'PUT', 'agent/hosted', { node, checks: [], ...fields });
  await client.heartbeat({ name, id });
  return { name, id };
}

/** @throws Error unless the request is refused with this code */
export async function refused(code: string, request: Promise<unknown>): Promise<void> {
  const error = await request.then(
    () => undefined,
    (cause) => cause,
  );
  if (error?.code !== code) throw new Error(`The request was not refused with ${code}.`, { cause: error });
}
