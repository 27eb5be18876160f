import { readFileSync } from 'node:fs';
import type { Cluster } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';

export const frequentSnapshots = { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '200', MANIFEST_KEEP_ENTRIES: '20' };

/** No heartbeat follows a registration here. */
const ttl = { unhealthy_after: 3_600, remove_after: 7_200 };

/** Registers `count` instances through any running member and returns the ids that were acknowledged. */
export async function registerMany(target: Cluster, name: string, count: number, padBytes = 0): Promise<string[]> {
  const acknowledged: string[] = [];
  const urls = target.urls.filter((_, i) => target.isRunning(i));
  let next = 0;
  const worker = async () => {
    while (next < count) {
      const i = next++;
      const id = `${name}-${i}`;
      const url = urls[i % urls.length] ?? '';
      const metadata = { padding: 'x'.repeat(padBytes) };
      const answer = await call(url, 'POST', '/v1/services', registration(name, id, { metadata, ttl })).catch(
        () => null,
      );
      if (answer?.status === 201) acknowledged.push(id);
    }
  };
  await Promise.all(Array.from({ length: 16 }, worker));
  return acknowledged;
}

export async function idsListed(url: string, name: string): Promise<Set<string>> {
  const { status, body } = await call(url, 'GET', `/v1/services/${name}/instances`);
  if (status !== 200) throw new Error(`${url} answered ${status}`);
  return new Set(body.map((record: { id: string }) => record.id));
}

export function logOf(target: Cluster, i: number): string {
  return readFileSync(target.members[i]?.logFile ?? '', 'utf8');
}
