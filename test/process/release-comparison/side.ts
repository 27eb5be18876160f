import http2 from 'node:http2';
import { Agent } from 'undici';
import { onTestFinished } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, freePorts, patientRequests } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { patienceMs, waitFor } from '../../harness/wait-for.ts';
import { destroySession } from '../../server/http2/destroy-session.ts';
import { type Entrance, sendHttp } from '../../visibility/channels.ts';
import { programOf } from '../released-packages/packages.ts';

export const adminToken: string = adminTokenOf(clusterSecret);

/** One release in the comparison, with a member of its own. */
export interface Side {
  /** The directory of the build, with its clients and its command line. */
  readonly root: string;
  readonly entrance: Entrance;
  readonly ports: Readonly<Record<string, number>>;
  /** Each cluster begins with another revision and another index of Consul, and counts on in the same way. */
  readonly origin: { readonly revision: number; readonly index: number };
  /** The values that this member has chosen and that later requests repeat, such as lease ids and secrets. */
  readonly chosen: Map<string, string | number>;
}

/** No heartbeat is due and no lease ends during a test, unless its registration asks for that. */
const longLeases = {
  MANIFEST_HEARTBEAT_INTERVAL: '200',
  MANIFEST_UNHEALTHY_AFTER: '600',
  MANIFEST_REMOVE_AFTER: '1200',
};

/** Starts a member that runs until the test ends. Anybody may read, and a write needs a token. */
export async function startSide(root: string, options: Readonly<Record<string, string>>): Promise<Side> {
  const [dns = 0] = await freePorts(1);
  const env = {
    ...patientRequests,
    ...longLeases,
    MANIFEST_ANONYMOUS: 'read',
    MANIFEST_DNS_PORT: `${dns}`,
    ...options,
  };
  const program = root === projectDirectory ? undefined : programOf(root);
  const cluster = await Cluster.start({ nodes: 1, program, env });
  onTestFinished(() => cluster.stop());
  const [dispatcher, session] = [new Agent(), http2.connect(`http://${cluster.grpcAddresses[0]}`)];
  onTestFinished(async () => void (await Promise.all([dispatcher.destroy(), destroySession(session)])));
  const entrance = { url: cluster.url(0), dispatcher, grpc: session, xds: session, dnsPort: dns };
  const { rest = 0, grpc = 0, peer = 0 } = cluster.members[0] ?? {};
  return { root, entrance, ports: { rest, grpc, peer, dns }, origin: await originOf(entrance), chosen: new Map() };
}

/** The member's registration of itself is the last change before the test begins. */
async function originOf(entrance: Entrance): Promise<Side['origin']> {
  const get = (path: string) => sendHttp(entrance, adminToken, { method: 'GET', path });
  const { revision } = await waitFor(async () => (await get('/v1/services/manifest/instances')).body[0], {
    timeoutMs: patienceMs,
    what: 'the member to list itself',
  });
  return { revision, index: Number((await get('/v1/health/state/any')).headers['x-consul-index']) };
}
