import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import tls from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import {
  clientAuthorities,
  issueClientPortCertificate,
} from '../../../src/consensus/transport/tls/client-certificates.ts';
import { issuePeerCertificates } from '../../../src/consensus/transport/tls/peer-certificates.ts';
import { warningsOf } from '../../../src/server/config/describe-options.ts';
import { inheritedOptionsOf } from '../../../src/server/config/inheritance.ts';
import { readOptions } from '../../../src/server/config/options.ts';
import { clusterSecret } from '../../harness/cluster.ts';
import { adminToken, ca, instanceOf, startSecured, temporaryDirectory } from './secured.ts';

async function started(flags = {}) {
  const member = await startSecured(flags);
  onTestFinished(() => member.stop());
  return member;
}

function closing<Client extends ManifestClient | GrpcClient>(client: Client): Client {
  onTestFinished(() => client.close());
  return client;
}

const optionsWith = (flags: Record<string, string>) =>
  readOptions({ flags: { 'cluster-secret': clusterSecret, ...flags }, environment: {} });

test('both clients work with the CA, and report what is missing without it', async () => {
  const { url, grpc } = await started();
  const settings = { authToken: adminToken, retries: 0 };
  for (const client of [new ManifestClient(url, { ...settings, ca }), new GrpcClient(grpc, { ...settings, ca })]) {
    const watch = closing(client).watch();
    await watch.next();
    await client.register(instanceOf('web'));
    await expect.poll(async () => (await watch.next()).value).toMatchObject({ record: { name: 'web' } });
    await client.deregister({ name: 'web', id: 'web-1' });
  }
  const foreign = { ...settings, ca: clientAuthorities(['the secret of another cluster']) };
  for (const [client, message] of [
    [new ManifestClient(url, settings), 'Set MANIFEST_CA_FILE'],
    [new ManifestClient(url, foreign), 'Set MANIFEST_CA_FILE'],
    [new ManifestClient(url.replace('https', 'http'), settings), 'requires TLS'],
    [new GrpcClient(grpc, settings), 'requires TLS'],
    [new GrpcClient(grpc, foreign), 'certificate'],
  ] as const) {
    await expect(closing(client).list()).rejects.toThrow(message);
  }
});

test('probes need neither TLS nor a token', async () => {
  const { restPort } = await started();
  for (const path of ['livez', 'readyz'])
    expect((await fetch(`http://127.0.0.1:${restPort}/${path}`)).status).toBe(200);
});

test('connections that stay silent or send nonsense harm nobody, and do not delay the stop', async () => {
  const member = await startSecured();
  const sockets = [member.restPort, Number(member.grpc.split(':')[1])].flatMap((port) =>
    ['', '\x16', '\x16\x03\x01\x00\x05hello'].map((bytes) => {
      const socket = net.connect(port, '127.0.0.1', () => socket.write(bytes, 'latin1'));
      const closed = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
      return { socket: socket.resume(), closed };
    }),
  );
  await Promise.all([sockets[2]?.closed, sockets[5]?.closed]);
  expect((await member.ask(adminToken, 'GET', '/v1/services')).status).toBe(200);
  await member.stop();
  await Promise.all(sockets.map(({ closed }) => closed));
});

test('a certificate has the names and addresses that clients use, and is of no use between members', () => {
  const names = [
    'localhost',
    '10.0.0.1',
    '::1',
    'fd00:1::a:b',
    '::ffff:10.0.0.2',
    '1:2:3:4:5:6:7:8',
    'fe80::1%eth0',
    '[',
  ];
  const certificate = new X509Certificate(issueClientPortCertificate(clusterSecret, names).cert);
  expect(certificate.checkHost('localhost')).toBe('localhost');
  for (const address of names.slice(1, 6)) expect(certificate.checkIP(address)).toBe(address);
  expect(certificate.checkIP('10.0.0.3')).toBeUndefined();
  const peer = issuePeerCertificates([clusterSecret], '', 'node-1');
  const [ofClients, ofPeers] = [ca, peer.authorities[0] ?? ''].map((each) => new X509Certificate(each).publicKey);
  const validity = (each: X509Certificate) => [ofClients, ofPeers].map((key) => key && each.verify(key));
  expect([validity(certificate), validity(new X509Certificate(peer.certificate))]).toEqual([
    [true, false],
    [false, true],
  ]);
});

test('files are read again, and the last pair stays while only one of them is new, and no request fails', async () => {
  const directory = temporaryDirectory();
  onTestFinished(directory.remove);
  const files = { 'tls-cert': join(directory.path, 'cert'), 'tls-key': join(directory.path, 'key') };
  const [first, second] = ['first', 'second'].map((name) =>
    issueClientPortCertificate(clusterSecret, [name, '127.0.0.1']),
  );
  writeFileSync(files['tls-cert'], `\uFEFF${first?.cert.replaceAll('\n', '\r\n')}`);
  writeFileSync(files['tls-key'], second?.key ?? '');
  await expect(startSecured(files)).rejects.toThrow(/tls-cert and tls-key cannot be used.*must belong/);
  writeFileSync(files['tls-key'], first?.key ?? '');
  const { restPort, lines, url, grpc, ask } = await started(files);
  const settings = { ca, authToken: adminToken, retries: 0 };
  const clients = [closing(new ManifestClient(url, settings)), closing(new GrpcClient(grpc, settings))];
  const served = async () => {
    // On connections that stay, and on a new one.
    await Promise.all(clients.map((client) => client.register(instanceOf('billing'))));
    expect((await ask(adminToken, 'GET', '/v1/services')).status).toBe(200);
    const socket = tls.connect({ port: restPort, host: '127.0.0.1', ca });
    await once(socket, 'secureConnect');
    const { subjectaltname } = socket.getPeerCertificate();
    socket.destroy();
    return subjectaltname;
  };
  writeFileSync(files['tls-cert'], second?.cert ?? '');
  do expect(await served()).toContain('first');
  while (!lines.some((line) => line.includes('keeps its last certificate')));
  writeFileSync(files['tls-key'], second?.key ?? '');
  while (!(await served())?.includes('second'));
});

test.each([
  [{ tls: 'off' }, 'secure: clients can use this member without TLS'],
  [{ secure: 'true', 'allow-plaintext': 'true' }, 'secure: clients can use this member without TLS'],
  [{}, null],
  [{ secure: 'false' }, null],
  [{ secure: 'true' }, null],
  [{ secure: 'true', anonymous: 'read' }, null],
  [{ host: '127.0.0.1' }, null],
])('beyond loopback, %j causes the warning %j', (flags, text) => {
  const warnings = warningsOf(optionsWith({ host: '10.0.0.1', ...flags })).filter((each) => each.startsWith('secure'));
  expect(warnings).toEqual(text === null ? [] : [expect.stringContaining(text)]);
});

test('a new member gets the settings, and none that it does not need', () => {
  const ofSecurity = (flags: Record<string, string>) =>
    Object.entries(inheritedOptionsOf(optionsWith(flags))).filter(([name]) => /secure|tls|anonym|plain|jwt/.test(name));
  expect(ofSecurity({})).toEqual([]);
  expect(Object.fromEntries(ofSecurity({ 'tls-cert': 'a', 'tls-key': 'b', anonymous: 'none' }))).toEqual({
    tls: 'auto',
    anonymous: 'none',
  });
});

test('several members need the same secret before they can be secure', () => {
  const flags = { secure: 'true', peers: 'node-1=127.0.0.1:8503,node-2=127.0.0.1:8513', 'data-dir': '/nonexistent' };
  expect(() => readOptions({ flags, environment: {} })).toThrow('chora-manifest secret --file');
});
