import { readFileSync, writeFileSync } from 'node:fs';
import http2 from 'node:http2';
import { join } from 'node:path';
import { Agent } from 'undici';
import { onTestFinished } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type Entrance, sendHttp } from '../../visibility/channels.ts';
import { noInstallation } from '../no-installation.ts';
import { commandOf, programOf } from '../released-packages/packages.ts';

export const adminToken: string = adminTokenOf(clusterSecret);

/** One release in the comparison, with a member of its own. */
export interface Side {
  /** The directory of the build, with its clients and its command line. */
  readonly root: string;
  readonly member: Entrance;
  /** The steps go here: to the member, or to a gateway or a host agent in front of it. */
  readonly entrance: Entrance;
  /** The steps use this token, unless they name their own. */
  readonly token: string;
  /** The CA of a member that uses TLS. */
  readonly caFile: string | undefined;
  /** The ports of the member, and those that are reserved for a program in front of it and for a service. */
  readonly ports: Readonly<Record<string, number>>;
  /** Each cluster begins with another revision and another index of Consul. */
  readonly origin: { readonly revision: number; readonly index: number };
  /** The revisions after the origin at which an instance has changed. The other revisions belong to name events. */
  readonly changes: Set<number>;
  /** The values that this member has chosen and that later requests repeat, such as lease ids and secrets. */
  readonly chosen: Map<string, string | number>;
}

/** The options of a member that requires TLS and a token. */
export const secured = { MANIFEST_SECURE: 'true', MANIFEST_ANONYMOUS: 'none', MANIFEST_DNS_ALLOW: '127.0.0.0/8' };

/** Opens a session of HTTP/2, which lasts until the test ends. */
export function connect(url: string, ca?: string): http2.ClientHttp2Session {
  const session = http2.connect(url, { ca });
  onTestFinished(() => session.destroy());
  return session;
}

/** Starts a member that runs until the test ends. By default, anybody may read, and a write needs a token. */
export async function startSide(root: string, options: Readonly<Record<string, string>>): Promise<Side> {
  const [dns = 0, front = 0, frontXds = 0, frontDns = 0, service = 0] = await freePorts(5);
  const env = {
    // No heartbeat is due during a test, unless its registration asks for that.
    MANIFEST_HEARTBEAT_INTERVAL: '200',
    MANIFEST_ANONYMOUS: 'read',
    MANIFEST_DNS_PORT: `${dns}`,
    ...options,
  };
  const program = root === projectDirectory ? undefined : programOf(root);
  const cluster = await Cluster.start({ nodes: 1, program, env, manual: true });
  onTestFinished(() => cluster.stop());
  cluster.startMember(0);
  const isReady = async () => (await cluster.get(0, '/readyz')).ok || undefined;
  await waitFor(isReady, { timeoutMs: 90_000, everyMs: 100, what: 'the member' });

  const { rest = 0, grpc = 0, peer = 0 } = cluster.members[0] ?? {};
  const scheme = options.MANIFEST_SECURE ? 'https' : 'http';
  const url = `${scheme}://127.0.0.1:${rest}`;
  const caFile = options.MANIFEST_SECURE && (await saveCa(root, url, cluster.directory));
  const ca = caFile && readFileSync(caFile, 'utf8');
  const [dispatcher, session] = [new Agent({ connect: { ca } }), connect(`${scheme}://127.0.0.1:${grpc}`, ca)];
  onTestFinished(() => dispatcher.destroy());
  const member = { url, dispatcher, grpc: session, xds: session, dnsPort: dns };
  const ports = { rest, grpc, peer, dns, front, frontXds, frontDns, service };
  const origin = await originOf(member);
  return {
    root,
    member,
    entrance: member,
    token: adminToken,
    caFile,
    ports,
    origin,
    changes: new Set(),
    chosen: new Map(),
  };
}

/** Saves the CA that the build's own command prints. @returns the path of the file */
async function saveCa(root: string, url: string, directory: string): Promise<string> {
  const [secretFile, caFile] = [join(directory, 'cluster-secret'), join(directory, 'ca.pem')];
  writeFileSync(secretFile, clusterSecret);
  const env = { ...noInstallation, MANIFEST_URL: url, MANIFEST_CLUSTER_SECRET_FILE: secretFile };
  writeFileSync(caFile, await commandOf(root, ['ca'], env));
  return caFile;
}

/** The member's registration of itself is the last change before the test begins. */
async function originOf(entrance: Entrance): Promise<Side['origin']> {
  const get = (path: string) => sendHttp(entrance, adminToken, { method: 'GET', path });
  const { revision } = await waitFor(async () => (await get('/v1/services/manifest/instances')).body[0], {
    what: 'the member to list itself',
  });
  return { revision, index: Number((await get('/v1/health/state/any')).headers['x-consul-index']) };
}

/** Brings `changes` up to date. */
export async function noteChanges({ member, origin, changes }: Side): Promise<void> {
  for (let limit = 5, known = false; !known; limit *= 10) {
    const path = `/v1/history?datacenter=*&include_environment=*&limit=${Math.min(limit, 1_000)}`;
    const { body } = await sendHttp(member, adminToken, { method: 'GET', path });
    const revisions: number[] = body.changes.map(({ revision }: { revision: number }) => revision);
    known = revisions.length < limit || revisions.some((each) => changes.has(each));
    for (const revision of revisions) if (revision > origin.revision) changes.add(revision);
  }
}
