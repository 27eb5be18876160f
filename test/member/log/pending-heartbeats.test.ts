import { beforeEach, expect, test } from 'vitest';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { HeartbeatsCommand, RenewedLease } from '../../../src/shared/replicated/machine.ts';
import { decodeClientCommand, maxLeasesPerCommand } from '../../../src/state/registry/commands.ts';
import { CallsWorld, firstRequestId } from './calls-world.ts';

const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
const renewedAt = (lastHeartbeatMs: number): RenewedLease => ({ status: 'up', lastHeartbeatMs, ttl });

let world: CallsWorld;

beforeEach(() => {
  world = new CallsWorld();
  world.leaderId = 'a';
});

const renew = (leaseIds: readonly number[], client = '') => world.calls.renew(leaseIds, client);

/** Returns the lease ids of each command that was sent. */
function sentLeases(): (readonly number[])[] {
  const sent = world.sent.flatMap(({ message }) => message.commands);
  return sent.map(({ requestId, command }) => (decodeClientCommand(requestId, command) as HeartbeatsCommand).leaseIds);
}

function applyFirst(leases: readonly (RenewedLease | null)[]): void {
  const command = { type: 'heartbeats', leaseIds: sentLeases()[0] ?? [] } as const;
  world.calls.applied({ requestId: firstRequestId, command, result: { type: 'heartbeats', leases } });
}

test('heartbeats of one turn become one command with ascending leases, each once, and each gets its own answer', async () => {
  const answers = Promise.all([renew([7]), renew([3, 7]), renew([5, 3])]);
  world.iterate();
  expect(sentLeases()).toEqual([[3, 5, 7]]);
  applyFirst([renewedAt(3), null, renewedAt(7)]);
  expect(await answers).toEqual([[renewedAt(7)], [renewedAt(3), renewedAt(7)], [null, renewedAt(3)]]);
});

test('while two commands are in progress the next one collects heartbeats, and leaves when one returns', () => {
  for (const leaseId of [1, 2, 3, 4]) {
    void renew([leaseId]);
    world.iterate();
  }
  expect([sentLeases(), world.calls.hasCallers]).toEqual([[[1], [2]], false]);
  applyFirst([renewedAt(1)]);
  expect(world.calls.hasCallers).toBe(true);
  world.iterate();
  expect(sentLeases()[2]).toEqual([3, 4]);
});

test('many large requests of one client do not delay the heartbeats of another one', () => {
  const large = Array.from({ length: maxLeasesPerCommand - 200 }, (_, index) => index + 1_000);
  for (let request = 0; request < 100; request++) void renew(large, 'one');
  for (let leaseId = 1; leaseId <= 200; leaseId++) void renew([leaseId], 'another');
  world.iterate();
  expect(sentLeases().flat()).toContain(200);
});

test('a command that fails fails each of its heartbeats', async () => {
  world.leaderId = null;
  const answers = Promise.allSettled([renew([1]), renew([2])]);
  await world.pass(1_600);
  expect(await answers).toMatchObject(Array(2).fill({ reason: { code: 'service_unavailable' } }));
});

test('closing ends the heartbeats that still wait for a command, and all later ones', async () => {
  const sent = [1, 2].map((leaseId) => {
    const answer = renew([leaseId]).catch(({ code }) => code);
    world.iterate();
    return answer;
  });
  const waiting = renew([3]);
  world.calls.close(new RegistryError('service_unavailable', 'This member is stopping.'));
  await expect(waiting).rejects.toThrow('stopping');
  await expect(renew([4])).rejects.toThrow('stopping');
  expect(await Promise.all(sent)).toEqual(['outcome_unknown', 'outcome_unknown']);
  expect(sentLeases()).toHaveLength(2);
});
