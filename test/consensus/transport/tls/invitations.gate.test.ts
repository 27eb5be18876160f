import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { connect } from 'node:tls';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { parseAddress } from '../../../../src/consensus/transport/address.ts';
import { PeerListener } from '../../../../src/consensus/transport/grpc/peer-listener.ts';
import {
  type Admit,
  Invitations,
  maxInvitations,
  redeem,
} from '../../../../src/consensus/transport/tls/invitations.ts';
import { peerTls } from '../../../../src/consensus/transport/tls/peer-tls.ts';
import { ServerNames } from '../../../../src/consensus/transport/tls/server-names.ts';
import { freePorts } from '../../../harness/cluster.ts';

const secret = 'a-secret-of-a-cluster-that-only-tests-know';
const accepted = vi.fn();
const admit = vi.fn<Admit>();
let invitations: Invitations;
let listener: PeerListener;
let address: string;

beforeEach(async () => {
  admit.mockReset().mockImplementation((request) => ({ request }));
  invitations = new Invitations();
  address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const tls = peerTls([secret], 'test', 'node-1');
  const options = { listenAddress: address, tls, handshakeTimeoutMs: 30_000, maxConnections: 10, invitations };
  listener = await PeerListener.listen(options, { accepted, refused: () => {} });
});
afterEach(() => {
  vi.useRealTimers();
  listener.close();
  expect(accepted, 'connections that reached the peer protocol').not.toHaveBeenCalled();
});

const invite = (ofSecret = secret) => invitations.create(ofSecret, 'test', 60_000, admit);
const use = (invitation: string) => redeem(address, invitation, (from) => ({ from }));
const refusal = /does not accept the invitation/;

test('reserves a name only until its invitation expires', () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  invitations.create(secret, 'test', 60_000, admit, { name: 'node-4' });
  expect(['node-4', 'node-5'].map((name) => invitations.reserves(name))).toEqual([true, false]);
  vi.advanceTimersByTime(60_000);
  expect(invitations.reserves('node-4')).toBe(false);
});

/** A connection after the handshake, as somebody has it who copied the server name of a new member. */
async function connectWith(invitation: string) {
  const servername = new ServerNames([invitation.slice(-32)], 'invitation', '').create('');
  const socket = connect({ ...parseAddress(address), servername, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  let received = '';
  socket.on('data', (text) => (received += text)).on('error', () => {});
  const closed = new Promise<string>((resolve) => socket.once('close', () => resolve(received)));
  return { socket, closed };
}

test('a host with many addresses cannot end a handshake that began with a valid server name', async () => {
  const invitation = invite();
  const { socket, closed } = await connectWith(invitation);
  const others = Array.from({ length: 100 }, (_, i) =>
    connectTcp({ ...parseAddress(address), localAddress: `127.0.1.${i + 1}` }).on('error', () => {}),
  );
  await vi.waitUntil(() => others.filter((other) => other.closed).length > 30, 20_000);
  socket.write(`${invitation.slice(-32)}{}\n`);
  expect(await closed).toContain('granted');
});

test('an invitation works once', async () => {
  const invitation = invite();
  expect(await use(invitation)).toEqual({ request: { from: '127.0.0.1' } });
  await expect(use(invitation)).rejects.toThrow(refusal);
});

test('of two connections with the same invitation, one is admitted', async () => {
  const invitation = invite();
  const late = await connectWith(invitation);
  await use(invitation);
  late.socket.write(`${invitation.slice(-32)}{}\n`);
  expect(await late.closed).toBe('');
});

test('an invitation expires', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const invitation = invite();
  vi.advanceTimersByTime(60_000);
  await expect(use(invitation)).rejects.toThrow(refusal);
});

test('an invitation stays valid when the wall clock jumps', async () => {
  const invitation = invite();
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 60_000 });
  await use(invitation);
});

test('a member keeps a limited number of invitations', async () => {
  const [oldest = '', next = ''] = Array.from({ length: maxInvitations + 1 }, () => invite());
  await expect(use(oldest)).rejects.toThrow(refusal);
  await use(next);
});

test('a refused request does not use up the invitation', async () => {
  const invitation = invite();
  admit.mockImplementationOnce(() => {
    throw new Error('The name was used before.');
  });
  await expect(use(invitation)).rejects.toThrow('The name was used before.');
  await use(invitation);
});

test('a new member sends nothing to a server with another CA', async () => {
  await expect(use(invite(`another-${secret}`))).rejects.toThrow(/is not a member of the cluster that issued/);
  expect(admit).not.toHaveBeenCalled();
});

test.each([
  ['a wrong key', `${'x'.repeat(32)}{}\n`],
  ['more than a handshake may take', 'x'.repeat(5_000)],
])('a valid server name with %s gets nothing', async (_what, sent) => {
  const { socket, closed } = await connectWith(invite());
  socket.write(sent);
  expect(await closed).toBe('');
  expect(admit).not.toHaveBeenCalled();
});
