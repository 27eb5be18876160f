import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { PeerListener } from '../../../src/consensus/transport/grpc/peer-listener.ts';
import { Invitations, redeem } from '../../../src/consensus/transport/tls/invitations.ts';
import { peerTls } from '../../../src/consensus/transport/tls/peer-tls.ts';
import type { Identity } from '../../../src/server/api/access/identity.ts';
import { IssuedInvitations } from '../../../src/server/security/issued-invitations.ts';
import type { AuditNote } from '../../../src/shared/replicated/access/audit.ts';
import type { StoredToken } from '../../../src/shared/replicated/access/tokens.ts';
import { clusterSecret, freePorts } from '../../harness/cluster.ts';

const admin: Identity = { kind: 'admin-token', name: 'admin-token', write: ['*'], admin: true, expiresAtMs: null };
const ops: Identity = { ...admin, kind: 'token', name: 'ops', hash: 'of-ops' };

const catchUp = vi.fn<() => Promise<void>>();
const admit = vi.fn(() => ({ nodeId: 'node-2' }));
let hashes: Set<string>;
let notes: AuditNote[];
let issued: IssuedInvitations;
let listener: PeerListener;
let address: string;
let isAdmin: boolean;

beforeEach(async () => {
  catchUp.mockReset().mockResolvedValue();
  admit.mockClear();
  hashes = new Set(['of-ops']);
  notes = [];
  isAdmin = true;
  const invitations = new Invitations();
  const tokens = {
    catchUp,
    find: (hash: string) => (hashes.has(hash) ? ({ hash, admin: isAdmin } as StoredToken) : undefined),
  };
  const member = { registry: { tokens }, audit: { record: async (note: AuditNote) => void notes.push(note) } };
  const names = { nodeId: 'node-1', clusterId: 'test' };
  issued = new IssuedInvitations(invitations, member, names, pino({ level: 'silent' }));
  address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const tls = peerTls([clusterSecret], 'test', 'node-1');
  const options = { listenAddress: address, tls, handshakeTimeoutMs: 30_000, maxConnections: 10, invitations };
  listener = await PeerListener.listen(options, { accepted: () => {}, refused: () => {} });
});
afterEach(() => {
  vi.useRealTimers();
  listener.close();
});

const invite = (creator: Identity) =>
  issued.create(clusterSecret, { node: 'node-2', role: 'voter', validMs: 60_000 }, creator, admit);
const use = ({ token }: { readonly token: string }) => redeem(address, token, () => ({}));
const listed = async () => (await issued.list()).invitations;

/** Each function returns an identity, and a function that ends it. */
const endings: Readonly<Record<string, () => readonly [Identity, () => unknown]>> = {
  // The member learns of the deletion only when it catches up.
  'was deleted': () => [ops, () => catchUp.mockImplementation(async () => hashes.clear())],
  'is no admin any more': () => [ops, () => (isAdmin = false)],
  'has expired': () => {
    const expiresAtMs = Date.now() + 30_000;
    return [{ ...admin, expiresAtMs }, () => vi.useFakeTimers({ toFake: ['Date'], now: expiresAtMs })];
  },
  'was signed with a key that its issuer has withdrawn': () => {
    const isWithdrawn = vi.fn(() => false);
    return [{ ...admin, kind: 'workload', isWithdrawn }, () => isWithdrawn.mockReturnValue(true)];
  },
};

test.each(Object.entries(endings))('an invitation is refused if its token %s', async (reason, prepare) => {
  const [creator, end] = prepare();
  const invitation = invite(creator);
  end();
  await expect(use(invitation)).rejects.toThrow(`the token that created it ${reason}.`);
  expect(admit).not.toHaveBeenCalled();
  expect(notes).toMatchObject([{ identity: creator.name, result: 'refused', error: 'unauthorized' }]);
});

test.each(Object.entries(endings))('an invitation is not listed if its token %s', async (_reason, prepare) => {
  const [creator, end] = prepare();
  const invitation = invite(creator);
  expect(await listed()).toEqual([invitation.record]);
  end();
  expect(await listed()).toEqual([]);
  await expect(use(invitation)).rejects.toThrow(/does not accept the invitation/);
});

test('an invitation shows the expiry of its token if that comes first', () => {
  const expiresAtMs = Date.now() + 30_000;
  expect(invite({ ...ops, expiresAtMs }).record.expires_at).toBe(new Date(expiresAtMs).toISOString());
});

test('without a leader, the invitation of a named token is listed and can be used only later', async () => {
  const [ofToken, ofSecret] = [invite(ops), invite(admin)];
  catchUp.mockRejectedValue(new Error('no leader'));
  await expect(use(ofToken)).rejects.toThrow(/cannot reach a leader/);
  await use(ofSecret);
  expect(await listed()).toEqual([ofToken.record]);
  catchUp.mockResolvedValue();
  await use(ofToken);
});

test('a revocation ends an invitation whose use waits for the leader', async () => {
  const invitation = invite(ops);
  catchUp.mockImplementation(async () => issued.revoke(invitation.record.id));
  await expect(use(invitation)).rejects.toThrow(/was used or revoked/);
  expect(admit).not.toHaveBeenCalled();
});

test('of two uses that wait for the leader together, one is admitted', async () => {
  const invitation = invite(ops);
  catchUp.mockImplementation(async () => void (await vi.waitUntil(() => catchUp.mock.calls.length === 2, 20_000)));
  const outcomes = await Promise.allSettled([use(invitation), use(invitation)]);
  expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
});

test('the audit names the creator, the new member and its address, and no secret', async () => {
  const invitation = invite(ops);
  await use(invitation);
  const target = `node-2 (invitation ${invitation.record.id})`;
  expect(notes).toEqual([
    { operation: 'use-invitation', target, identity: 'ops', address: '127.0.0.1', result: 'done' },
  ]);
  expect(() => issued.revoke(invitation.record.id)).toThrow(/no open invitation/);
});
