/** Members with a data directory that run in this process until the test ends. Later flags override earlier ones. */

import { pino } from 'pino';
import { onTestFinished, vi } from 'vitest';
import { readOptions } from '../../../src/server/config/options.ts';
import { serveMember } from '../../../src/server/serve-member.ts';
import { temporaryDirectory } from '../../agent/forward/bench.ts';
import { clusterSecret, freePorts } from '../../harness/cluster.ts';

export type Flags = Readonly<Record<string, string>>;

export async function placeOf(id: string): Promise<Flags> {
  const [rest, grpc, peer] = await freePorts(3);
  const ports = { 'rest-port': `${rest}`, 'grpc-port': `${grpc}`, 'peer-port': `${peer}` };
  return { 'node-id': id, 'data-dir': temporaryDirectory(), 'cluster-secret': clusterSecret, ...ports };
}

export const peersOf = (...places: readonly Flags[]): Flags => ({
  peers: places.map((place) => `${place['node-id']}=127.0.0.1:${place['peer-port']}`).join(),
});

export async function start(...flags: readonly Flags[]) {
  const lines: string[] = [];
  const logger = pino({ level: 'debug' }, { write: (line) => void lines.push(line) });
  const running = await serveMember(readOptions({ flags: Object.assign({}, ...flags), environment: {} }), logger);
  let stopping: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopping ??= running.stop());
  onTestFinished(stop);
  return { ...running, stop, lines };
}

export async function serving(...flags: readonly Flags[]): ReturnType<typeof start> {
  const running = await start(...flags);
  await vi.waitFor(() => running.member.registry.catchUp(), 30_000);
  return running;
}
