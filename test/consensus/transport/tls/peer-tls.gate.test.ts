import { once } from 'node:events';
import { type AddressInfo, connect as connectTcp, createServer as createTcpServer, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { type ConnectionOptions, connect as connectTls, createServer } from 'node:tls';
import * as grpc from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { PeerListener } from '../../../../src/consensus/transport/grpc/peer-listener.ts';
import { channelPath, toBuffer } from '../../../../src/consensus/transport/grpc/peer-service.ts';
import { encodeBatch } from '../../../../src/consensus/transport/peer-codec.ts';
import { issuePeerCertificates } from '../../../../src/consensus/transport/tls/peer-certificates.ts';
import { clientOptions, peerTls } from '../../../../src/consensus/transport/tls/peer-tls.ts';
import { ServerNames } from '../../../../src/consensus/transport/tls/server-names.ts';
import { PROTOCOL_VERSION } from '../../../../src/consensus/transport/transport.ts';
import { clusterSecret } from '../../../harness/cluster.ts';
import { Link } from '../../../harness/link.ts';
import { type GrpcWorld, grpcWorld, quickTimings } from '../grpc/grpc-world.ts';
import { numbered } from '../recorder.ts';
import { connected, eventually, identityOf, type Member, Members } from '../world.ts';

const otherSecret = clusterSecret.toUpperCase();

let world: GrpcWorld;
let members: Members;
beforeEach(async () => {
  world = await grpcWorld({ ...quickTimings, problemMs: 500 }, [clusterSecret]);
  members = new Members(world);
});
afterEach(() => members.closeAll());

/** Starts a member of the same network with other secrets. */
async function startWith(secrets: readonly string[] | null, address: string): Promise<Member> {
  return members.start(address, { variant: { secrets } });
}

describe('members with different secrets', () => {
  const other =
    'it has another cluster-secret, cluster-id or node-id, or an address in peers is wrong or belongs to a replaced member';

  it.each<[string, readonly string[] | null, string, string]>([
    ['another secret', [otherSecret], other, other],
    [
      'no secret',
      null,
      'it does not use TLS: start it with the cluster secret, and check that peers has peer ports, not client ports',
      'it requires TLS, and this member has no cluster-secret',
    ],
  ])('exchange nothing, and both name the cause: %s', async (_what, secrets, reason, ownReason) => {
    const a = await members.start('a');
    const b = await startWith(secrets, 'b');
    await eventually('the report', () => {
      a.transport.send('b', numbered(1));
      b.transport.send('a', numbered(1));
      return a.heard.refusals.some((refusal) => refusal.peer === 'b' && refusal.reason === reason);
    });
    expect([...a.heard.received, ...b.heard.received]).toStrictEqual([]);
    await eventually('the problem', () => b.transport.problemWith('a')?.message === ownReason);
    expect(a.transport.problemWith('b')).toMatchObject({ kind: 'refused', message: reason });
    // It does not run.
    const unanswered = {
      kind: 'unanswered',
      message: expect.stringMatching(/^it does not answer at .* \(ECONNREFUSED\)$/),
    };
    expect(a.transport.problemWith('c')).toMatchObject(unanswered);
  });

  it('can replace the secret in three rolling restarts', async () => {
    const steps = [[clusterSecret], [clusterSecret, otherSecret], [otherSecret, clusterSecret], [otherSecret]];
    let a = await startWith(steps[0] ?? null, 'a');
    let b = await startWith(steps[0] ?? null, 'b');
    for (const secrets of steps.slice(1)) {
      await a.transport.close();
      a = await startWith(secrets, 'a');
      await connected(a, 'b', b);
      await connected(b, 'a', a);
      await b.transport.close();
      b = await startWith(secrets, 'b');
      await connected(a, 'b', b);
      await expect(connected(b, 'a', a)).resolves.not.toThrow();
    }
  });
});

it('a member sends nothing to another member that answers at the address of its peer', async () => {
  const a = await members.start('a');
  const x = await members.start('b', { identity: { nodeId: 'x' } });
  await eventually('the report', () => {
    a.transport.send('b', numbered(1));
    return a.heard.refusals.some(({ peer }) => peer === 'b');
  });
  expect(a.heard.refusals).toContainEqual({
    peer: 'b',
    reason: expect.stringMatching(/an address in peers is wrong or belongs to a replaced member$/),
  });
  expect(x.heard.received).toStrictEqual([]);
});

it('a member sends nothing to a server with the certificate of another member', async () => {
  const tls = peerTls([clusterSecret], 'cluster-1', 'x');
  if (!tls) throw new Error('There is a secret.');
  const server = createServer({ ...tls, ALPNProtocols: ['h2'] }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  world.redirect('b', (server.address() as AddressInfo).port);
  const a = await members.start('a');
  await eventually('the report', () => a.heard.refusals.some(({ peer }) => peer === 'b'));
  expect(a.heard.refusals).toContainEqual({ peer: 'b', reason: 'x answers at the address of b: check the peers' });
});

it('a member repeats a handshake that was interrupted with another server name', async () => {
  // Otherwise the next attempt would begin after this time.
  world = await grpcWorld({ ...quickTimings, handshakeTimeoutMs: 60_000 }, [clusterSecret]);
  members = new Members(world);
  const b = await members.start('b');
  let connections = 0;
  const server = createTcpServer((socket) => {
    const forwarded = connectTcp(world.portOf('b'), '127.0.0.1');
    socket.on('error', () => {}).pipe(forwarded.on('error', () => {}));
    // The first two only find out whether `b` runs.
    if (++connections === 3) forwarded.once('data', () => socket.destroy());
    else forwarded.pipe(socket);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  world.redirect('b', (server.address() as AddressInfo).port);
  await expect(connected(await members.start('a'), 'b', b)).resolves.not.toThrow();
});

// OpenSSL would verify a chain of 100 certificates, which blocks a member for half a second.
it('a member reads no long handshake of a server at the address of its peer', async () => {
  // A record of 16 KB.
  const record = Buffer.from([22, 3, 3, 0x40, 0, ...Buffer.alloc(10_000)]);
  const server = createTcpServer((socket) => socket.on('error', () => {}).write(record));
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  world.redirect('b', (server.address() as AddressInfo).port);
  const a = await members.start('a');
  await eventually('the report', () => a.heard.refusals.length > 0);
  expect(a.heard.refusals).toContainEqual({ peer: 'b', reason: expect.stringMatching(/another cluster-secret/) });
});

// Its certificates can take 0.1 s to verify. With ten attempts a second, it would block all members that still run.
it('a member waits before it connects again to a server that interrupts the handshake', async () => {
  const never = 60_000;
  const timings = { connectTimeoutMs: never, handshakeTimeoutMs: never, firstRefusedRetryMs: never };
  world = await grpcWorld({ ...timings, longestRefusedRetryMs: never }, [clusterSecret]);
  members = new Members(world);
  let connections = 0;
  const server = createTcpServer((socket) => {
    connections++;
    // The first bytes of a record.
    socket.on('error', () => {}).once('data', () => socket.end(Buffer.from([22, 3, 3, 0, 100, 2])));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  world.redirect('b', (server.address() as AddressInfo).port);
  const a = await members.start('a');
  await eventually('the report', () => a.heard.refusals.length > 0);
  expect(a.heard.refusals).toStrictEqual([{ peer: 'b', reason: 'it interrupts the TLS handshake' }]);
  await setTimeout(600);
  // One for each channel.
  expect(connections).toBe(2);
});

describe('a server', () => {
  let b: Member;
  beforeEach(async () => {
    b = await members.start('b');
  });

  /** Sends a message to `b` as `name`. @returns the error that ends the stream */
  async function sendAs(name: string, credentials: grpc.ChannelCredentials): Promise<grpc.ServiceError> {
    const client = new grpc.Client(`127.0.0.1:${world.portOf('b')}`, credentials, {
      // Somebody has read it on its way, and it did not arrive.
      'grpc.ssl_target_name_override': new ServerNames([clusterSecret], 'cluster-1', 'a').create('b'),
      // It is valid once.
      'grpc.initial_reconnect_backoff_ms': 60_000,
    });
    try {
      return await new Promise((resolve) => {
        const stream = client.makeClientStreamRequest<Uint8Array, Uint8Array>(
          channelPath('exchange'),
          toBuffer,
          (bytes) => bytes,
          new grpc.Metadata(),
          { deadline: Date.now() + 2_000 },
          (error) => resolve(error as grpc.ServiceError),
        );
        stream.on('error', () => {});
        const batch = { sender: identityOf(name), to: 'b', protocolVersion: PROTOCOL_VERSION, messages: [numbered(1)] };
        stream.write(encodeBatch(batch));
      });
    } finally {
      client.close();
    }
  }

  function certificateOf(name: string, secret = clusterSecret): grpc.ChannelCredentials {
    const tls = peerTls([secret], 'cluster-1', name);
    if (!tls) throw new Error('There is a secret.');
    const options = clientOptions(tls, 'b');
    return grpc.credentials.createFromSecureContext(options.secureContext, {
      ...options,
      // An attacker does not mind who answers.
      rejectUnauthorized: false,
    });
  }

  it.each<[string, () => grpc.ChannelCredentials, RegExp]>([
    ['plaintext', () => grpc.credentials.createInsecure(), /it does not use TLS/],
    [
      'no certificate',
      () => grpc.credentials.createSsl(null, null, null, { rejectUnauthorized: false }),
      /ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE/,
    ],
    ['a certificate of another secret', () => certificateOf('a', otherSecret), /it has another cluster-secret/],
  ])('rejects %s in the handshake, and logs each cause once', async (_what, credentials, reason) => {
    for (let attempt = 0; attempt < 3; attempt++) {
      expect((await sendAs('a', credentials())).code).toBeOneOf([
        grpc.status.UNAVAILABLE,
        grpc.status.DEADLINE_EXCEEDED,
      ]);
    }
    expect(b.heard.received).toStrictEqual([]);
    expect(b.heard.refusals).toStrictEqual([{ peer: expect.any(String), reason: expect.stringMatching(reason) }]);
  });

  it('rejects a member that sends under the name of another one', async () => {
    const { code, details } = await sendAs('c', certificateOf('a'));
    expect(code).toBe(grpc.status.FAILED_PRECONDITION);
    expect(details).toContain("'c' sent messages on the stream of 'a'");
    expect(b.heard.received).toStrictEqual([]);
    expect(b.heard.refusals).toStrictEqual([{ peer: 'a', reason: details }]);
  });

  it('rejects members that are not among its peers, unless they introduce themselves, and logs each of them once', async () => {
    const { code, details } = await sendAs('node-4', certificateOf('node-4'));
    expect(code).toBe(grpc.status.PERMISSION_DENIED);
    await sendAs('node-4', certificateOf('node-4'));
    await sendAs('node-5', certificateOf('node-5'));
    expect(b.heard.received).toStrictEqual([]);
    expect(b.heard.refusals).toStrictEqual(['node-4', 'node-5'].map((peer) => ({ peer, reason: details })));
  });

  it('ends the handshake of a client without the secret before it sends a certificate', async () => {
    const tls = peerTls([otherSecret], 'cluster-1', 'a');
    if (!tls) throw new Error('There is a secret.');
    // With TLS 1.3, a client for which this succeeds has sent its certificates.
    const connect = (servername?: string) => {
      const options = { ...tls, ...(servername && { servername }), rejectUnauthorized: false };
      const socket = connectTls({ host: '127.0.0.1', port: world.portOf('b'), ...options });
      return once(socket, 'secureConnect').finally(() => socket.destroy());
    };
    const names = new ServerNames([clusterSecret], 'cluster-1', 'a');
    // Everybody on the network can read the names that members send.
    const read = names.create('b');
    await connect(read);
    for (const name of [undefined, tls.serverNames.create('b'), read, names.create('c')]) {
      await expect(connect(name)).rejects.toMatchObject({ code: expect.stringMatching(/ALERT_HANDSHAKE_FAILURE$/) });
    }
    expect(b.heard.refusals.map(({ reason }) => reason)).toContain('it repeats an earlier handshake');
  });

  // A host at the address of a stopped member reads server names that are still valid.
  it('ends the handshake of a client that sends a chain of certificates', async () => {
    const tls = peerTls([clusterSecret], 'cluster-1', 'a');
    if (!tls) throw new Error('There is a secret.');
    const chain = { ...tls, cert: String(tls.cert).repeat(10) };
    const socket = connectTls({ ...clientOptions(chain, 'b'), host: '127.0.0.1', port: world.portOf('b') });
    const received: Buffer[] = [];
    socket.on('error', () => {}).on('data', (bytes: Buffer) => received.push(bytes));
    await once(socket, 'close');
    expect(received).toStrictEqual([]);
    expect(b.heard.refusals).toHaveLength(1);
  });

  // Each of its certificates could take 50 ms to verify.
  it('lets an address wait that sent a valid server name with a wrong certificate', async () => {
    const tls = peerTls([otherSecret], 'cluster-1', 'a');
    if (!tls) throw new Error('There is a secret.');
    const names = new ServerNames([clusterSecret], 'cluster-1', 'a');
    /** Whether the member answered and verified the certificate. */
    const isVerified = () =>
      new Promise<boolean>((resolve) => {
        let isAnswered = false;
        const options = { ...tls, servername: names.create('b'), rejectUnauthorized: false };
        connectTls({ host: '127.0.0.1', port: world.portOf('b'), ...options })
          .on('error', () => {})
          .once('secureConnect', () => {
            isAnswered = true;
          })
          .once('close', () => resolve(isAnswered))
          .resume();
      });
    // On a busy machine, the next handshake could begin after the wait.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    try {
      expect(await isVerified()).toBe(true);
      expect(await isVerified()).toBe(false);
      vi.advanceTimersByTime(1_000);
      expect(await isVerified()).toBe(true);
    } finally {
      vi.useRealTimers();
    }
  });

  // Node would throw an error that nobody can catch, and the member would stop.
  it('goes on when a client sends data together with a certificate that has a wrong signature', async () => {
    const { certificate, privateKey, authorities } = issuePeerCertificates([otherSecret], 'cluster-1', 'a');
    const wrong = Buffer.from(certificate.replace(/-----.*-----/g, ''), 'base64');
    wrong[wrong.length - 1] = 1 ^ (wrong.at(-1) ?? 0);
    const socket = connectTls({
      host: '127.0.0.1',
      port: world.portOf('b'),
      cert: `-----BEGIN CERTIFICATE-----\n${wrong.toString('base64')}\n-----END CERTIFICATE-----\n${authorities[0]}`,
      key: privateKey,
      // Somebody has read it on its way, and it did not arrive.
      servername: new ServerNames([clusterSecret], 'cluster-1', 'a').create('b'),
      rejectUnauthorized: false,
    });
    socket.on('error', () => {}).once('secureConnect', () => socket.write('data'));
    await once(socket, 'close');
    expect(b.heard.refusals).toHaveLength(1);
  });

  // OpenSSL compares each key share with each supported group, before it knows the sender.
  it.each<[string, readonly number[]]>([
    ['that is long', [22, 3, 1, 0x40, 0, 1, 0, 0xff, 0]],
    ['in a long record', [22, 3, 1, 0xff, 0xff, 1, 0, 1, 0]],
    ['whose length is in another record', [22, 3, 1, 0, 1, 1, 22, 3, 1]],
  ])('closes a connection that begins with a message %s', async (_what, header) => {
    const stranger = connectTcp(world.portOf('b'), '127.0.0.1').on('error', () => {});
    stranger.write(Buffer.from(header));
    // OpenSSL would wait for the rest.
    await once(stranger.resume(), 'close');
    expect(b.heard.refusals).toHaveLength(1);
  });

  it('takes a handshake that arrives byte by byte, and goes on after one that ends within its first bytes', async () => {
    const ending = connectTcp(world.portOf('b'), '127.0.0.1').on('error', () => {});
    ending.end(Buffer.from([22, 3, 1]));
    await once(ending.resume(), 'close');
    const tls = peerTls([clusterSecret], 'cluster-1', 'a');
    if (!tls) throw new Error('There is a secret.');
    const secure = connectTls({ ...clientOptions(tls, 'b'), socket: await dividing(world.portOf('b')) });
    await expect(once(secure, 'secureConnect')).resolves.toStrictEqual([]);
    secure.destroy();
  });

  it('accepts TLS 1.3 only', async () => {
    const tls = peerTls([clusterSecret], 'cluster-1', 'a');
    const options: ConnectionOptions = {
      ...tls,
      servername: tls?.serverNames.create('b'),
      minVersion: 'TLSv1.2',
      maxVersion: 'TLSv1.2',
      rejectUnauthorized: false,
    };
    const socket = connectTls({ host: '127.0.0.1', port: world.portOf('b'), ...options });
    const [error] = await once(socket, 'error');
    expect(error.code).toBe('ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION');
  });

  it('stays reachable for its peers while strangers open connections and send nothing', async () => {
    const strangers = Array.from({ length: 300 }, () =>
      connectTcp(world.portOf('b'), '127.0.0.1').on('error', () => {}),
    );
    const a = await members.start('a');
    await connected(a, 'b', b);
    await eventually('the end of the strangers', () => strangers.every((socket) => socket.closed));
    expect(strangers.every((socket) => socket.closed)).toBe(true);
  });
});

/** A connection that sends each of its first bytes alone. */
async function dividing(port: number): Promise<Duplex> {
  const socket = connectTcp({ port, host: '127.0.0.1', noDelay: true });
  await once(socket, 'connect');
  let left = 20;
  const stream = new Duplex({
    read: () => {},
    async write(bytes: Buffer, _encoding, done) {
      const alone = Math.min(left, bytes.length);
      left -= alone;
      for (const byte of bytes.subarray(0, alone)) {
        socket.write(Buffer.of(byte));
        await setTimeout(2);
      }
      socket.write(bytes.subarray(alone), done);
    },
    destroy: (_error, done) => {
      socket.destroy();
      done(null);
    },
  });
  socket.on('data', (bytes: Buffer) => stream.push(bytes));
  return stream;
}

it('a member finishes the handshake of a peer while another host opens connections', async () => {
  const tls = peerTls([clusterSecret], 'cluster-1', 'a');
  if (!tls) throw new Error('There is a secret.');
  const port = world.portOf('b');
  const listener = await PeerListener.listen(
    { listenAddress: `127.0.0.1:${port}`, tls, handshakeTimeoutMs: 60_000, maxConnections: 1 },
    { accepted: () => {}, refused: () => {} },
  );
  const peer = connectTcp(port, '127.0.0.1');
  await once(peer, 'connect');
  const strangers = Array.from({ length: 100 }, () =>
    connectTcp({ port, host: '127.0.0.1', localAddress: '127.0.0.2' }).on('error', () => {}),
  );
  await eventually('the end of some strangers', () => strangers.filter(({ closed }) => closed).length > 30);
  const secure = connectTls({ ...clientOptions(tls, 'a'), socket: peer });
  await expect(once(secure, 'secureConnect')).resolves.toStrictEqual([]);
  for (const socket of [secure, ...strangers]) socket.destroy();
  listener.close();
});

// Without a limit, one host without the secret opens more connections than the member may open files, and stops it.
it('a member limits the connections of a host that uses each port again', async () => {
  const port = world.portOf('b');
  const listener = await PeerListener.listen(
    {
      listenAddress: `127.0.0.1:${port}`,
      tls: peerTls([clusterSecret], 'cluster-1', 'a'),
      handshakeTimeoutMs: 60_000,
      maxConnections: 1,
    },
    { accepted: () => {}, refused: () => {} },
  );
  const strangers: Socket[] = [];
  for (let i = 0; i < 100; i++) {
    const stranger = { port, host: '127.0.0.1', localAddress: '127.0.0.2' };
    const first = connectTcp(stranger);
    await once(first, 'connect');
    const { localPort } = first;
    // The member accepts the next connection before it has closed this one.
    first.resetAndDestroy();
    const next = connectTcp({ ...stranger, localPort }).on('error', () => {});
    await once(next, 'connect');
    strangers.push(next);
  }
  await eventually('the end of some strangers', () => strangers.filter(({ closed }) => closed).length > 30);
  for (const socket of strangers) socket.destroy();
  expect(strangers).toHaveLength(100);
  listener.close();
});

it.each([
  ['a connection may take', 120],
  ['its first timeout', 250],
])('a member reaches a peer whose handshake takes longer than %s', async (_limit, delayMs) => {
  const link = await Link.open(world.portOf('b'), () => 0);
  link.set({ kind: 'slow', delayMs, jitterMs: 0, bytesPerSecond: null });
  const b = await members.start('b');
  world.redirect('b', link.port);
  const a = await members.start('a');
  await expect(connected(a, 'b', b)).resolves.not.toThrow();
  await members.closeAll();
  await link.close();
});
