import { join } from 'node:path';
import { renderFlags, unusedPath } from '../../server/member-files.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { tryToListen } from '../serve/ports.ts';

const defaultRestPort = 8_500;
const highestRestPort = 65_532;

/**
 * If a port is taken, the next candidate is this much higher. The step exceeds the distance of 10 between members, so
 * that two pending invitations get different ports.
 */
const retryStep = 100;

const numberOf = (id: string) => Number(/^node-(\d+)$/.exec(id)?.[1] ?? 1);

const portOf = (url: string) => Number(/:(\d+)\/?$/.exec(url)?.[1] ?? 0);

/**
 * Returns the data directory and port flags of `join` for a new member on the same machine as the cluster. The ports of
 * the members are 10 apart, as in `dev`.
 */
export async function optionsOnSameMachine(node: string, status: ClusterStatus | null): Promise<string> {
  const taken = (status?.members ?? []).map(({ id, rest_address }) => ({ id, port: portOf(rest_address) }));
  const { id, port } = taken.find((each) => each.port > 0) ?? { id: 'node-1', port: defaultRestPort };
  const isFree = async (rest: number) => {
    if (rest < 1_024 || taken.some((each) => Math.abs(each.port - rest) <= 3)) return false;
    const codes = await Promise.all([rest, rest + 2, rest + 3].map((each) => tryToListen(each, '127.0.0.1')));
    return !codes.includes('EADDRINUSE');
  };
  const offset = 10 * (numberOf(node) - numberOf(id));
  let rest = port + offset;
  while (rest <= highestRestPort && !(await isFree(rest))) rest += retryStep;
  if (rest > highestRestPort) rest = defaultRestPort + 10 * (numberOf(node) - 1);
  const dataDir = unusedPath(join('.manifest', node));
  return renderFlags({ 'data-dir': dataDir, 'rest-port': rest, 'grpc-port': rest + 2, 'peer-port': rest + 3 });
}
