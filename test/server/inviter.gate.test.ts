import { pino } from 'pino';
import { expect, test } from 'vitest';
import { initialMembership, isMember } from '../../src/consensus/raft/membership.ts';
import type { Membership } from '../../src/consensus/raft/types.ts';
import type { GrpcTransport } from '../../src/consensus/transport/grpc/grpc-transport.ts';
import type { Member } from '../../src/member/member.ts';
import { readOptions } from '../../src/server/config/options.ts';
import { type Admission, Inviter } from '../../src/server/inviter.ts';

const admin = { kind: 'admin-token', name: 'admin-token', write: ['*'], admin: true, expiresAtMs: null } as const;

/** What a new member gets from `a`, which has `a` and `b` in its --peers. */
async function admission(change: Partial<Membership>, replaces?: string, request = {}): Promise<Admission | undefined> {
  const membership = { ...initialMembership(['a', 'b', 'c']), ...change };
  const member = {
    registry: { catchUp: async () => {} },
    status: () => ({ membership }),
    hasHad: (id: string) => isMember(membership, id),
  };
  let admitted: Admission | undefined;
  const create = (_secret: string, _cluster: string, _validMs: number, admit: (asked: unknown) => Admission) => {
    admitted = admit({ address: 'new.test:8503', ...request });
    return 'token';
  };
  const options = {
    ...readOptions({ flags: { 'dns-port': '8600' }, environment: {} }),
    nodeId: 'a',
    peers: new Map(['a', 'b'].map((id) => [id, `${id}.test:8503`])),
    clusterSecrets: ['secret'],
  };
  const transport = { invitations: { create, reserves: () => false, isOpen: () => true } } as unknown as GrpcTransport;
  const inviter = new Inviter(member as unknown as Member, transport, options, pino({ level: 'silent' }), () => {});
  await inviter.invite({ replaces, valid_seconds: 60 }, admin);
  return admitted;
}

test('refuses to replace a member that waits for its first vote', async () => {
  await expect(admission({ learners: ['d'] }, 'd')).rejects.toThrow(/^d does not vote yet.*member remove d/);
  const joined = [{ id: 'd', incarnation: '', address: '', role: 'returning' } as const];
  expect((await admission({ learners: ['d'], joined }, 'd'))?.options).toMatchObject({ replaces: 'd', role: 'voter' });
});

test.each([
  [true, 'b.test:8503'],
  [false, 'stored-b.test:8503'],
])('--peers wins only over an address from the --peers of the leader (%s)', async (isConfigured, b) => {
  const joined = ['b', 'c'].map((id) => ({ id, incarnation: '', address: `stored-${id}.test:8503`, isConfigured }));
  expect((await admission({ joined }))?.peers).toEqual({ b, c: 'stored-c.test:8503' });
});

test('passes on the DNS port, also to a new member on the machine of a member', async () => {
  expect((await admission({}, undefined, { address: 'b.test:8513' }))?.options['dns-port']).toBe(8600);
});
