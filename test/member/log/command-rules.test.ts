import { describe, expect, test } from 'vitest';
import { Proposals } from '../../../src/member/log/proposals.ts';
import { Quotas } from '../../../src/member/log/quotas.ts';
import type { KeyOperation } from '../../../src/shared/replicated/keys/keys.ts';
import { type ClientCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { registration } from '../../harness/machine-driver.ts';
import { Candidates } from '../../state/registry/locks/candidates.ts';
import { claimCommand, claimIdOf, sessionRequest } from '../../state/registry/locks/lock-commands.ts';
import { testContext, testReports } from '../test-context.ts';
import { CallsWorld, settled, watched } from './calls-world.ts';

const session = '00000000-0000-4000-8000-000000000001';
const otherSession = '00000000-0000-4000-8000-000000000002';
const keys = (step: KeyOperation): ClientCommand => ({
  type: 'transact-keys',
  operations: [step],
  quota: { keys: 10, bytes: 10_000 },
});
const onKey = (verb: 'lock' | 'unlock', session: string, valueBytes = 0) =>
  keys({ verb, key: 'k', value: Buffer.alloc(valueBytes), flags: '0', session });
const createSession = (id: string): ClientCommand => ({
  type: 'create-session',
  session: sessionRequest(id),
  maxBytes: 1e6,
});
const registering: ClientCommand = {
  type: 'register',
  registration: registration('web', 'w'),
  validateDependencies: false,
};

/** The leader of a cluster in which a claim, a session and the instance `a` each hold a lock. */
function leaderWithLocks({ isRateLimited }: { readonly isRateLimited: boolean }) {
  const machine = new Candidates({ confirms_handover: true });
  machine.apply(createSession(session));
  machine.apply(onKey('lock', session));
  for (let count = 0; count < (isRateLimited ? 2_000 : 1); count++) machine.apply(claimCommand('holder'));
  const context = testContext({
    state: machine.state,
    nowMs: () => 0,
    raft: {
      standing: () => ({ ...testContext().standing, role: 'leader', term: 1 }),
      unapplied: () => [],
      refusalOf: () => null,
      propose: () => ({ ok: true, firstIndex: 1, term: 1 }),
    },
  });
  const proposals = new Proposals(context, {
    notes: { opening: () => ({}) },
    leases: { stampMs: () => machine.leaseMs },
    levels: { atOpening: undefined, holdsWrites: false, check() {} },
    quotas: new Quotas(context, testReports({ smallestHeapBytes: 2 ** 20 })),
  });
  let requests = 0;
  /** Returns `proposed`, or the message of the rejection. */
  const propose = (command: ClientCommand): string | undefined => {
    const requestId = `r${requests++}`;
    const commands = [{ requestId, command: encodeCommand(requestId, command) }];
    const [rejected] = proposals.propose({ commands, appliedIndex: 0 });
    return rejected ? rejected.error?.message : 'proposed';
  };
  return { machine, proposals, propose };
}

const tooFast = 'too many writes in the last minute';
const leaderToken = leaderWithLocks({ isRateLimited: false }).machine.tokenOf('a');
const resign = { type: 'resign', name: 'billing', id: 'a', leaderToken } as const;

describe.each<{ way: string; command: ClientCommand }>([
  { way: 'the release of a claim', command: { type: 'release-claim', name: 'report', claimId: claimIdOf('holder') } },
  { way: 'the end of a session', command: { type: 'destroy-session', id: session } },
  { way: 'the resignation of a leader', command: { ...resign, stopped: true } },
  { way: "Consul's release of a key", command: onKey('unlock', session) },
])('$way', ({ command }) => {
  test('passes the rate limit, but only while the lock is held', () => {
    const { machine, propose } = leaderWithLocks({ isRateLimited: true });
    expect(propose(claimCommand('waiter'))).toContain(tooFast);
    expect(propose(command)).toBe('proposed');
    machine.apply(command);
    expect(propose(command)).toContain(tooFast);
  });

  test('finds room in a queue that is full for new claims and registrations, and is sent before them', async () => {
    const world = new CallsWorld();
    const write = (each: ClientCommand, id: string) => watched(world.calls.write(each, 5_000, id));
    const others = [claimCommand('waiter'), createSession(otherSession), onKey('lock', otherSession), registering];
    for (const [at, other] of others.entries()) write(other, `other-${at}`);
    const fillers = Array.from({ length: 5 }, (_, at) => write(registering, `filler-${at}`));
    const freeing = write(command, 'freeing');
    world.leaderId = 'b';
    world.iterate();
    await settled();
    expect([fillers.at(-1)?.ended, freeing.ended]).toEqual(['service_unavailable', null]);
    expect(world.sentIds.flat()[0]).toBe('freeing');
  });

  test('is reported at once to a member that has sent no write', () => {
    const { proposals, propose } = leaderWithLocks({ isRateLimited: false });
    expect(propose(claimCommand('waiter'))).toBe('proposed');
    expect(proposals.hasWriters('c')).toBe(false);
    expect(propose(command)).toBe('proposed');
    expect(proposals.hasWriters('c')).toBe(true);
  });
});

test('a former leader can confirm its handover above the rate limit, but only once', () => {
  const { machine, propose } = leaderWithLocks({ isRateLimited: true });
  machine.drain('a');
  const confirmation = { ...resign, stopped: true };
  expect(propose(resign)).toContain(tooFast);
  expect(propose({ ...confirmation, within: ['staging'] })).toContain(tooFast);
  expect(propose(confirmation)).toBe('proposed');
  machine.apply(confirmation);
  expect(machine.leaders).toEqual(['b']);
  expect(propose(confirmation)).toContain(tooFast);
});

test("a resignation that the caller's environments forbid does not pass the rate limit", () => {
  expect(leaderWithLocks({ isRateLimited: true }).propose({ ...resign, within: ['staging'] })).toContain(tooFast);
});

test("Consul's release overtakes neither the acquisition by its own session nor, with a large value, a registration", () => {
  const world = new CallsWorld();
  watched(world.calls.write(onKey('lock', session), 5_000, 'acquire'));
  watched(world.calls.write(onKey('unlock', session), 5_000, 'release'));
  watched(world.calls.write(onKey('unlock', otherSession, 20_000), 5_000, 'large'));
  watched(world.calls.write(registering, 5_000, 'register'));
  world.leaderId = 'b';
  world.iterate();
  expect(world.sentIds.flat()).toEqual(['register', 'acquire', 'release', 'large']);
});

test("Consul's release finds room when other writes of keys have used up their memory", async () => {
  const world = new CallsWorld();
  const set = (bytes: number) => keys({ verb: 'set', key: 'k', value: Buffer.alloc(bytes), flags: '0' });
  const calls = [set(49_700), set(0), onKey('unlock', session)].map((each) => watched(world.calls.write(each, 5_000)));
  await settled();
  expect(calls.map(({ ended }) => ended)).toEqual([null, 'service_unavailable', null]);
});
