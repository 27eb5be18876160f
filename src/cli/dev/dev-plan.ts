import { join } from 'node:path';
import { secretFileIn } from '../../server/config/secret-files.ts';
import { backoffMs } from '../../shared/base/backoff.ts';
import { usageError } from '../terminal/exit-codes.ts';

/** How `dev` reaches members that were secured through variables, such as `MANIFEST_SECURE=true`. */
export interface DevAccess {
  readonly scheme: 'http' | 'https';
  readonly ca: string;
  readonly adminToken: string;
  readonly secretFile: string;
}

export interface PlannedProcess {
  /** The journal calls the process by this name. */
  readonly id: string;
  readonly logFile: string;
  /** The arguments of `chora-manifest`. */
  readonly commandLine: readonly string[];
}

export interface PlannedMember {
  readonly id: string;
  readonly restPort: number;
  readonly grpcPort: number;
  readonly peerPort: number;
  /** The port is absent if the member does not serve DNS. */
  readonly dnsPort?: number;
  /** The credentials are absent if the member serves reads without TLS and without a token. */
  readonly access?: DevAccess;
  readonly dataDirectory: string;
  readonly logFile: string;
  /** The member is started as `chora-manifest serve` with these arguments. */
  readonly serveArguments: readonly string[];
}

export const maxMembers = 7;

/** Distance between the REST ports of two members. The gRPC port is REST + 2, the peer port REST + 3. */
const portStep = 10;
const grpcAbove = 2;
const peersAbove = 3;

export const highestPort = 65_535;

export const restUrlOf = ({ restPort, access }: PlannedMember) => `${access?.scheme ?? 'http'}://localhost:${restPort}`;

/** @throws CommandError unless `text` is an odd number from 1 to `maxMembers` */
export function parseMemberCount(text: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && count >= 1 && count <= maxMembers && count % 2 === 1) return count;
  throw usageError(`--nodes must be 1, 3, 5 or 7, not "${text}"`);
}

/**
 * @param portsAbove how far the ports of further regions reach above those of the first region
 * @throws CommandError unless `text` is a port that leaves room for the ports of all members above it
 */
export function parseBasePort(text: string, memberCount: number, portsAbove = 0): number {
  const basePort = Number(text);
  const highestBase = highestPort - portStep * (memberCount - 1) - peersAbove - portsAbove;
  if (/^\d+$/.test(text) && basePort >= 1 && basePort <= highestBase) return basePort;
  throw usageError(
    `--base-port must be from 1 to ${highestBase} for ${memberCount} members${portsAbove > 0 ? ' in each region' : ''}, not "${text}"`,
  );
}

/** Chooses the ports, files and arguments of the members `node-1`, `node-2`, …, which all listen on loopback. */
export function planCluster(memberCount: number, basePort: number, dataDirectory: string): readonly PlannedMember[] {
  const members = Array.from({ length: memberCount }, (_, i) => ({
    id: `node-${i + 1}`,
    restPort: basePort + portStep * i,
  }));
  const peers = members.map(({ id, restPort }) => `${id}=127.0.0.1:${restPort + peersAbove}`).join(',');
  return members.map(({ id, restPort }) => {
    const [grpcPort, peerPort] = [restPort + grpcAbove, restPort + peersAbove];
    const directory = join(dataDirectory, id);
    return {
      id,
      restPort,
      grpcPort,
      peerPort,
      dataDirectory: directory,
      logFile: `${directory}.log`,
      serveArguments: [
        ...['--node-id', id, '--cluster-id', 'dev', '--peers', peers, '--host', '127.0.0.1', '--data-dir', directory],
        // The secret is stored outside the members' data directories, so that it survives the deletion of any of them.
        ...['--cluster-secret-file', secretFileIn(dataDirectory)],
        ...['--rest-port', String(restPort), '--grpc-port', String(grpcPort), '--peer-port', String(peerPort)],
        ...['--rest-address', `http://localhost:${restPort}`, '--grpc-address', `localhost:${grpcPort}`],
      ],
    };
  });
}

const ownVariables: ReadonlySet<string> = new Set(
  ['NODE_ID', 'CLUSTER_ID', 'PEERS', 'HOST', 'DATA_DIR', 'STORAGE', 'REST_PORT', 'GRPC_PORT', 'PEER_PORT', 'DNS_PORT']
    .concat(['REST_ADDRESS', 'GRPC_ADDRESS', 'PEER_HOST', 'CLUSTER_SECRET', 'CLUSTER_SECRET_FILE', 'CONFIG'])
    .map((name) => `MANIFEST_${name}`),
);

/** Returns the environment without the variables whose value must differ between members, such as ports. */
export function environmentOfMembers(
  environment: Readonly<Record<string, string | undefined>>,
): Record<string, string | undefined> {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !ownVariables.has(name)));
}

const firstRestartMs = 1_000;
const lastRestartMs = 30_000;

/** A member that ends sooner than this is restarted with growing delays. */
const stableRunMs = 10_000;

/**
 * Returns the delay before a member is restarted. The delay doubles while the member keeps ending soon after its start.
 * @param previousMs the previous delay, or `null` before the first restart
 */
export function restartDelayMs(previousMs: number | null, ranMs: number): number {
  if (previousMs === null || ranMs >= stableRunMs) return firstRestartMs;
  return backoffMs(previousMs, lastRestartMs, 1);
}
