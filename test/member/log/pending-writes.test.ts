import { beforeEach, describe, expect, test } from 'vitest';
import type { ForwardedError, ForwardRejected } from '../../../src/consensus/transport/transport.ts';
import { maxEntriesMissed } from '../../../src/member/log/proposals.ts';
import { type ClientCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { registration } from '../../harness/machine-driver.ts';
import { claimCommand, claimIdOf } from '../../state/registry/locks/lock-commands.ts';
import { CallsWorld, settled, watched } from './calls-world.ts';

/** It takes twice as much memory as its text has characters. */
function register(characters = 1): ClientCommand {
  const metadata = { text: 'x'.repeat(characters) };
  return { type: 'register', registration: registration('svc', 'one', metadata), validateDependencies: false };
}

const command = register();
const deregister: ClientCommand = { type: 'deregister', name: 'svc', id: 'one', leaseId: null };
const heartbeats: ClientCommand = { type: 'heartbeats', leaseIds: [1] };

const overloaded: ForwardedError = {
  code: 'service_unavailable',
  message: 'Too many writes are in progress.',
  field: '',
  retryAfterSeconds: 1,
};

function rejected(error: ForwardedError | null, appliedIndex = world.appliedIndex): ForwardRejected {
  return { type: 'forward-rejected', appliedIndex, requestIds: ['r1'], error };
}

let world: CallsWorld;

beforeEach(() => {
  world = new CallsWorld();
});

function submit(requestId: string, what = command, timeoutMs = 5_000) {
  return watched(world.calls.write(what, timeoutMs, requestId));
}

const apply = (requestId: string) => world.calls.applied({ requestId, command, result: { type: 'done' } });

describe('a write', () => {
  test('is sent to the leader together with all others of the turn', async () => {
    world.leaderId = 'a';
    const one = submit('r1');
    const two = submit('r2');
    world.iterate();
    expect(world.sentIds).toEqual([['r1', 'r2']]);
    apply('r1');
    apply('r2');
    await settled();
    expect([one.ended, two.ended]).toEqual(['done', 'done']);
    expect(apply('r1')).toBeNull();
  });

  test('overtakes registrations, but never an earlier write for its own instance', () => {
    world.leaderId = 'a';
    submit('register');
    submit('drain', { type: 'set-maintenance', name: 'svc', id: 'one', draining: true });
    submit('deregister', deregister);
    submit('other', { ...deregister, id: 'two' });
    world.iterate();
    expect(world.sentIds).toEqual([['other', 'register', 'drain', 'deregister']]);
  });

  test('frees a lock before new claims, but never before its own claim or session', () => {
    world.leaderId = 'a';
    const lock = { verb: 'lock', key: 'k', value: Buffer.alloc(0), flags: '0', session: 's1' } as const;
    submit('claim', claimCommand('a'));
    submit('release', { type: 'release-claim', name: 'report', claimId: claimIdOf('a') });
    submit('lock', { type: 'transact-keys', operations: [lock], quota: { keys: 1, bytes: 1 } });
    submit('destroy', { type: 'destroy-session', id: 's1' });
    submit('other claim', { type: 'release-claim', name: 'report', claimId: claimIdOf('b') });
    submit('other session', { type: 'destroy-session', id: 's2' });
    world.iterate();
    expect(world.sentIds).toEqual([['other claim', 'other session', 'claim', 'release', 'lock', 'destroy']]);
  });

  test('ends together with the same one that a client sent again', async () => {
    world.leaderId = 'a';
    const both = [submit('r1'), submit('r1')];
    world.iterate();
    expect(world.sentIds).toEqual([['r1']]);
    apply('r1');
    await settled();
    expect(both.map(({ ended }) => ended)).toEqual(['done', 'done']);
  });

  test('reports how long it took until it was applied here', async () => {
    world.leaderId = 'a';
    submit('r1');
    await world.pass(150);
    expect([apply('r1'), apply('of another member')]).toEqual([150, null]);
  });

  test('is passed on to the leader in one message, and ends when its entry is applied here', async () => {
    world.leaderId = 'b';
    const write = submit('r1');
    world.iterate();
    expect(world.sent).toEqual([
      {
        to: 'b',
        message: {
          type: 'forward-commands',
          appliedIndex: 7,
          commands: [{ requestId: 'r1', command: encodeCommand('r1', command) }],
        },
      },
    ]);
    apply('r1');
    await settled();
    expect(write.ended).toBe('done');
  });

  test('is sent in a message of its own when it is large, so that the leader can stop in between', async () => {
    world.leaderId = 'b';
    for (const id of ['r1', 'r2', 'r3', 'r4']) {
      submit(id, { ...deregister, id: 'x'.repeat(id === 'r3' ? 100_000 : 30_000) } as ClientCommand);
    }
    world.iterate();
    expect(world.sentIds).toEqual([['r1', 'r2'], ['r3'], ['r4']]);
  });

  test('waits for a leader, but not longer than it may: then it certainly never happened', async () => {
    const write = submit('r1');
    await world.pass(1_450);
    expect(write.ended).toBeNull();
    await world.pass(100);
    expect(write.ended).toBe('service_unavailable');
    expect(world.sent).toEqual([]);
  });

  test('that waited too long while the process was paused is not sent by the first turn afterwards', async () => {
    const write = submit('r1');
    world.nowMs += 20_000;
    world.leaderId = 'b';
    world.iterate();
    await settled();
    expect([write.ended, world.sent]).toEqual(['service_unavailable', []]);
  });

  test('goes to the leader that appears while it waits', async () => {
    submit('r1');
    await world.pass(500);
    world.leaderId = 'b';
    world.iterate();
    expect(world.sent).toHaveLength(1);
  });

  test('duplicate retry: is passed on again, under the same request id, when its leader is lost', async () => {
    world.leaderId = 'b';
    const write = submit('r1');
    world.iterate();
    world.leaderId = 'c';
    world.term = 2;
    world.iterate();
    expect(world.sent.map(({ to }) => to)).toEqual(['b', 'c']);
    expect(world.sent[0]?.message).toEqual(world.sent[1]?.message);
    apply('r1');
    await settled();
    expect(write.ended).toBe('done');
  });

  test('whose leader is lost and not replaced ends as unknown, never as unavailable', async () => {
    world.leaderId = 'b';
    const write = submit('r1');
    world.iterate();
    world.leaderId = null;
    await world.pass(1_600);
    expect(write.ended).toBe('outcome_unknown');
  });

  test('that nobody answers ends at its deadline as unknown', async () => {
    world.leaderId = 'a';
    const write = submit('r1', command, 2_000);
    await world.pass(1_950);
    expect(write.ended).toBeNull();
    await world.pass(100);
    expect(write.ended).toBe('outcome_unknown');
  });

  test('does not blame the leader for a timeout, because this member can be the slow one', async () => {
    world.leaderId = 'a';
    const write = world.calls.write(command, 1_000, 'r1');
    const ended = expect(write).rejects.toThrow(/^No confirmation arrived in time, so the write may or may not/);
    await world.pass(1_050);
    await ended;
  });

  test('whose message was lost with the connection is passed on again at the next tick', async () => {
    world.leaderId = 'b';
    submit('r1');
    world.iterate();
    world.calls.unreachable('b');
    world.iterate();
    expect(world.sent).toHaveLength(1);
    await world.pass(50);
    expect(world.sent).toHaveLength(2);
  });

  test('is sent only once, however long its entry takes', async () => {
    world.leaderId = 'b';
    submit('r1');
    world.iterate();
    await world.pass(4_900);
    expect(world.sent).toHaveLength(1);
  });

  test('is sent again after a snapshot, which may have replaced its entry', async () => {
    world.leaderId = 'b';
    submit('r1');
    world.iterate();
    world.appliedIndex = 100;
    world.calls.restored();
    await world.pass(50);
    expect(world.sent.map(({ message }) => message.appliedIndex)).toEqual([7, 100]);
  });

  test('is not sent again after a snapshot when the registry may have applied and forgotten it', async () => {
    world.leaderId = 'b';
    const write = submit('r1');
    const heartbeat = submit('r2', heartbeats);
    world.iterate();
    const later = submit('r3');
    world.appliedIndex += maxEntriesMissed + 1;
    world.calls.restored();
    await world.pass(50);
    expect([write.ended, heartbeat.ended, later.ended]).toEqual(['outcome_unknown', null, null]);
    expect(world.sentIds.at(-1)).toEqual(['r2', 'r3']);
  });

  test('ends with the error that its leader gives', async () => {
    world.leaderId = 'b';
    const failure = world.calls.write(command, 5_000, 'r1').catch((error) => error);
    world.iterate();
    const error = { code: 'validation_error', message: 'name must not be empty.', field: 'name', retryAfterSeconds: 0 };
    world.calls.rejected(rejected(error));
    expect(await failure).toMatchObject({
      code: 'validation_error',
      message: 'name must not be empty.',
      field: 'name',
    });
  });

  test('refused by the one member it was handed to, as overloaded, certainly never happened', async () => {
    world.leaderId = 'b';
    const write = submit('r1');
    world.iterate();
    world.calls.rejected(rejected(overloaded));
    await settled();
    expect(write.ended).toBe('service_unavailable');
  });

  test('refused while an earlier copy may still be in a log has an unknown outcome', async () => {
    world.leaderId = 'b';
    const write = submit('r1');
    world.iterate();
    world.leaderId = 'c';
    world.term = 2;
    world.iterate();
    world.calls.rejected(rejected(overloaded));
    await settled();
    expect(write.ended).toBe('outcome_unknown');
  });

  test('does not fail with the late rejection of an earlier attempt that had the same request id', async () => {
    world.leaderId = 'b';
    submit('r1');
    world.iterate();
    world.leaderId = 'c';
    world.term = 2;
    world.iterate();
    const ofSecondCopy = rejected(overloaded);
    apply('r1');
    world.appliedIndex++;
    const nextAttempt = submit('r1');
    world.iterate();
    world.calls.rejected(ofSecondCopy);
    apply('r1');
    await settled();
    expect(nextAttempt.ended).toBe('done');
  });

  test('refused because the other does not lead waits for the next tick, and no longer than it may', async () => {
    world.leaderId = 'b';
    const write = submit('r1');
    world.iterate();
    world.calls.rejected(rejected(null));
    world.iterate();
    expect(world.sent).toHaveLength(1);
    await world.pass(50);
    expect(world.sent).toHaveLength(2);
    world.calls.rejected(rejected(null));
    world.leaderId = null;
    await world.pass(1_600);
    expect(write.ended).toBe('service_unavailable');
  });

  test('is rejected at once when too many wait: registrations first, then deregistrations, then heartbeats', async () => {
    const accepted = Array.from({ length: 8 }, (_, i) => submit(`r${i}`));
    const rejected = [submit('r8')];
    accepted.push(submit('d1', { ...deregister, id: 'two' }));
    rejected.push(submit('d2', deregister));
    accepted.push(submit('h1', heartbeats));
    rejected.push(submit('h2', heartbeats));
    await settled();
    expect(accepted.map(({ ended }) => ended)).toEqual(Array(10).fill(null));
    expect(rejected.map(({ ended }) => ended)).toEqual(Array(3).fill('service_unavailable'));
  });

  test('is sent after the heartbeats and deregistrations that wait with it', () => {
    world.leaderId = 'a';
    submit('r1');
    submit('d1', { ...deregister, id: 'two' });
    submit('r2');
    submit('h1', heartbeats);
    world.iterate();
    const sent = world.sent.flatMap(({ message }) => message.commands.map(({ requestId }) => requestId));
    expect(sent).toEqual(['h1', 'd1', 'r1', 'r2']);
  });

  test('is refused at once when all that wait take too much memory, but a heartbeat is not', async () => {
    const large = submit('large', register(90_000));
    const refused = submit('refused', register(10_000));
    const heartbeat = submit('heartbeat', {
      type: 'heartbeats',
      leaseIds: Array.from({ length: 5_000 }, (_, i) => i + 1),
    });
    await settled();
    expect([large.ended, refused.ended, heartbeat.ended]).toEqual([null, 'service_unavailable', null]);
    apply('large');
    const next = submit('next', register(70_000));
    await settled();
    expect(next.ended).toBeNull();
  });
});
