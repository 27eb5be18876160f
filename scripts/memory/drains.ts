/** This file fills a member with the drains of removed instances, and has the requests that drain single instances. */
import { setTimeout } from 'node:timers/promises';
import { maxReasonCharacters } from '../../src/shared/replicated/causes/reasons.ts';
import { maxIdCharacters, maxNameCharacters } from '../../src/shared/replicated/validation/registration-schemas.ts';
import { maxDrainedTombstones } from '../../src/state/registry/memories.ts';
import { call, registration } from '../../test/harness/rest.ts';
import { grpcRequest, jsonRequest, largeService, type Topic, times } from './requests.ts';

/** JSON needs two characters for a quote, so this reason has the greatest estimate of memory. */
const reason = '"'.repeat(maxReasonCharacters);

/**
 * Registers instances, drains them for a restart, and deregisters them, well beyond the limit of such drains.
 * @returns how many instances it has removed
 * @throws Error if the member refuses a registration, because waiting would not help: these drains do not age
 */
export async function fillWithDrains(url: string): Promise<number> {
  const name = 'restarted'.padEnd(maxNameCharacters, 'x');
  const send = async (method: 'POST' | 'PATCH' | 'DELETE', path: string, request?: object): Promise<void> => {
    const { status, body } = await call(url, method, path, request);
    // The member limits the rate of writes with 503.
    if (status === 503) return setTimeout(1_000).then(() => send(method, path, request));
    if (status >= 300) throw new Error(`Filling with drains got ${status}: ${JSON.stringify(body)}`);
  };
  let sent = 0;
  const write = async () => {
    while (sent < 1.25 * maxDrainedTombstones) {
      const id = String(sent++).padEnd(maxIdCharacters, 'x');
      await send('POST', '/v1/services', registration(name, id));
      await send('PATCH', `/v1/services/${name}/${id}/maintenance`, { draining: true, restart: true, reason });
      await send('DELETE', `/v1/services/${name}/${id}`);
    }
  };
  await Promise.all(Array.from({ length: 64 }, write));
  return sent;
}

/** Each instance gets two holders and loses them again. The guard counts the whole service for each drain. */
const updates = [
  { draining: true, min_up: 1, reason },
  { draining: true, min_up: 1, restart: true },
  { draining: false },
].flatMap((update) => times(1_000, (i) => ({ id: `i-${i}`, update })));

export const drainTopics: Record<string, Topic> = {
  'guarded-drains': {
    rest: () =>
      updates.map(({ id, update }) => jsonRequest('PATCH', `/v1/services/${largeService}/${id}/maintenance`, update)),
    grpc: () =>
      updates.map(({ id, update }) =>
        grpcRequest('Registry/SetGuardedMaintenance', { name: largeService, id, ...update }),
      ),
  },
};
