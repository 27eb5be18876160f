import * as grpc from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { channelPath, toBuffer } from '../../../src/consensus/transport/grpc/peer-service.ts';
import { encodeBatch } from '../../../src/consensus/transport/peer-codec.ts';
import { clientOptions, peerTls } from '../../../src/consensus/transport/tls/peer-tls.ts';
import { ServerNames } from '../../../src/consensus/transport/tls/server-names.ts';
import { type PeerMessage, PROTOCOL_VERSION } from '../../../src/consensus/transport/transport.ts';
import { encodeCommand } from '../../../src/state/registry/commands.ts';
import { type Cluster, clusterSecret, startCluster } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await startCluster({ hasDefaultTimers: true });
});
afterEach(() => cluster.stop());

interface Attacker {
  readonly credentials: (target: string) => grpc.ChannelCredentials;
  /** The name in its messages. */
  readonly sender: string;
}

function withCertificate(name: string, secret: string) {
  return (target: string) => {
    const tls = peerTls([secret], 'test', name);
    if (!tls) throw new Error('There is a secret.');
    const options = clientOptions(tls, target);
    return grpc.credentials.createFromSecureContext(options.secureContext, { ...options, rejectUnauthorized: false });
  };
}

const attackers: readonly Attacker[] = [
  { sender: 'evil', credentials: () => grpc.credentials.createInsecure() },
  { sender: 'evil', credentials: () => grpc.credentials.createSsl(null, null, null, { rejectUnauthorized: false }) },
  { sender: 'node-2', credentials: withCertificate('node-2', clusterSecret.toUpperCase()) },
  // Has the secret, and a certificate under its own name.
  { sender: 'node-2', credentials: withCertificate('node-4', clusterSecret) },
  { sender: 'n'.repeat(1_000_000), credentials: withCertificate('node-1', clusterSecret) },
];

/** The attacks a to h that docs/security.md excludes; each of them succeeded while peers used plaintext. */
function attacks(from: string, to: string, term: number, index: number): readonly PeerMessage[] {
  const stamps = { from, to, acknowledgedTerm: 0, acknowledgedIndex: 0 };
  const membership = { voters: ['evil'], votersOutgoing: [], learners: [], learnersNext: [], joined: [] };
  const forged = {
    ...registration('forged', 'one'),
    metadata: {},
    ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 },
  };
  return [
    {
      ...stamps,
      type: 'append-request',
      term: term + 1,
      prevLogIndex: index,
      prevLogTerm: term,
      commitIndex: index + 1,
      entries: [
        { index: index + 1, term: term + 1, kind: 'membership', data: Buffer.from(JSON.stringify(membership)) },
      ],
    },
    { type: 'forward-commands', appliedIndex: 0, commands: [{ requestId: 'empty', command: new Uint8Array() }] },
    { ...stamps, type: 'heartbeat-request', term, commitIndex: 0, commitTerm: 0, readRound: 1 },
    { ...stamps, type: 'heartbeat-request', term: 2 ** 53 - 2, commitIndex: 0, commitTerm: 0, readRound: 1 },
    {
      type: 'forward-commands',
      appliedIndex: 0,
      commands: [
        { requestId: 'time', command: encodeCommand('time', { type: 'open-term', term: 2 ** 52, coldStart: false }) },
        {
          requestId: 'forged',
          command: encodeCommand('forged', {
            type: 'register',
            registration: forged,
            validateDependencies: false,
          } as never),
        },
      ],
    },
    // Compresses to a thousandth of its size.
    { type: 'forward-commands', appliedIndex: 0, commands: [{ requestId: 'bomb', command: Buffer.alloc(60_000_000) }] },
  ];
}

/** Sends one message on a stream of its own. @returns the code with which the member ends it */
function send({ credentials, sender }: Attacker, to: string, port: number, message: PeerMessage): Promise<grpc.status> {
  const client = new grpc.Client(`127.0.0.1:${port}`, credentials(to), {
    // Somebody has read it on its way, and it did not arrive.
    'grpc.ssl_target_name_override': new ServerNames([clusterSecret], 'test', 'evil').create(to),
    'grpc.default_compression_algorithm': 2,
    'grpc.max_send_message_length': -1,
  });
  return new Promise<grpc.status>((resolve) => {
    const stream = client.makeClientStreamRequest<Uint8Array, Uint8Array>(
      channelPath('exchange'),
      toBuffer,
      (bytes) => bytes,
      new grpc.Metadata(),
      { deadline: Date.now() + 5_000 },
      (error) => resolve(error ? error.code : grpc.status.OK),
    );
    stream.on('error', () => {});
    const identity = { clusterId: 'test', nodeId: sender, incarnation: 'f'.repeat(32) };
    stream.write(encodeBatch({ sender: identity, to, protocolVersion: PROTOCOL_VERSION, messages: [message] }));
    stream.end();
  }).finally(() => client.close());
}

async function observe() {
  const hash = await cluster.sameState();
  const status = await cluster.status(0);
  const services = (await call(cluster.url(0), 'GET', '/v1/services')).body;
  const ready = await Promise.all(cluster.urls.map(async (url) => (await call(url, 'GET', '/readyz')).status));
  const members = status.members.map(({ id }) => id);
  const names = new Set(services.map(({ name }: { name: string }) => name));
  return { hash, ready, members, services: [...names].sort() };
}

test('attackers on the peer port change nothing, even after a restart', async () => {
  const lease = { ttl: { heartbeat_interval: 1_000, unhealthy_after: 2_000, remove_after: 3_000 } };
  expect((await call(cluster.url(0), 'POST', '/v1/services', registration('billing', 'one', lease))).status).toBe(201);
  const expected = {
    members: ['node-1', 'node-2', 'node-3'],
    ready: [200, 200, 200],
    services: ['billing', 'manifest'],
  };
  // Members register themselves after they are ready.
  await expect.poll(observe).toMatchObject(expected);
  const { term } = await cluster.status(0);

  for (const attacker of attackers) {
    for (const [i, { id, peer }] of cluster.members.entries()) {
      const { state } = await cluster.status(i);
      for (const message of attacks(attacker.sender, id, term, state.applied_index)) {
        expect(await send(attacker, id, peer, message)).not.toBe(grpc.status.OK);
      }
    }
  }
  expect(cluster.members.map((_, i) => cluster.isRunning(i))).toEqual([true, true, true]);
  expect(await observe()).toMatchObject(expected);
  expect((await cluster.status(0)).term).toBeLessThan(1_000);
  for (let i = 0; i < 3; i++) expect(cluster.lastWords(i).length).toBeLessThan(100_000);

  await Promise.all(cluster.members.map((_, i) => cluster.kill(i, 'SIGTERM')));
  for (let i = 0; i < 3; i++) cluster.startMember(i);
  await cluster.ready();
  await expect.poll(observe).toMatchObject(expected);
}, 300_000);
