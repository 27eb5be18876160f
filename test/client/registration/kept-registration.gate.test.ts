import { beforeAll, describe, expect, test, vi } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { type KeptRegistration, RegistryError } from '../../../src/client/index.ts';
import type { DeregistrationResult } from '../../../src/shared/model/results.ts';
import type { CallOptions } from '../../../src/shared/model/service.ts';
import type { InstanceRecord, RegistrationResult } from '../../../src/shared/replicated/records.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { FakeRegistry } from '../../server/api/fake-registry.ts';
import { idleMs, useIdleClock } from '../idle-clock.ts';
import { clientOf, failureOf, member, protocols, speak } from '../members.ts';

const registration = { name: 'billing', id: 'billing-1', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };
const target = { name: 'billing', id: 'billing-1' };
const soon = { intervalMs: 20 };
const noLeader = new RegistryError('service_unavailable', 'There is no leader.');

const until = (what: string, holds: () => boolean) => waitFor(() => (holds() ? true : undefined), { what, everyMs: 5 });
const beats = (kept: KeptRegistration, more: number) => {
  const goal = kept.heartbeats + more;
  return until(`${more} more heartbeats`, () => kept.heartbeats >= goal);
};
const listed = async (fake: FakeRegistry) => (await fake.list({})).value.instances.map(({ id }) => id);

useIdleClock();

describe.each(protocols)('over %s', (protocol) => {
  beforeAll(() => speak(protocol));

  describe('an instance that is kept registered', () => {
    test('is registered at once, beats, and is gone when it is stopped', async () => {
      const there = await member();
      const kept = await clientOf([there]).keepRegistered(registration, soon);
      expect(kept).toMatchObject({ ...target, leaseId: 1, state: 'kept', intervalMs: 20 });
      await beats(kept, 3);
      expect(kept).toMatchObject({ failures: 0, failuresInARow: 0, reregistrations: 0, lastError: null });
      expect(await kept.stop()).toEqual({ outcome: 'deregistered', error: null });
      expect(await listed(there.fake)).toEqual([]);
      expect(kept.state).toBe('stopped');
      expect(await kept.stop()).toEqual({ outcome: 'deregistered', error: null });
    });

    test('beats as often as the registry asks for, and no less often than that', async () => {
      const client = clientOf([await member()]);
      const ttl = { heartbeat_interval: 2, unhealthy_after: 6, remove_after: 9 };
      const [asked, sooner, later] = [
        await client.keepRegistered({ ...registration, ttl }),
        await client.keepRegistered({ ...registration, id: 'b', ttl }, { intervalMs: 500 }),
        await client.keepRegistered({ ...registration, id: 'c', ttl }, { intervalMs: 5_000 }),
      ];
      expect([asked, sooner, later].map(({ intervalMs }) => intervalMs)).toEqual([2_000, 500, 2_000]);
      for (const intervalMs of [0, -1, Number.NaN, 1e9]) {
        expect(await failureOf(client.keepRegistered(registration, { intervalMs }))).toMatchObject({
          code: 'invalid_parameter',
          field: 'intervalMs',
        });
      }
      await Promise.all([asked, sooner, later].map((kept) => kept.stop()));
    });

    test('sends its heartbeats together with those of all others of its client', async () => {
      const there = await member();
      const client = clientOf([there]);
      const many = await Promise.all(
        Array.from({ length: 40 }, (_, i) => client.keepRegistered({ ...registration, id: `billing-${i}` }, soon)),
      );
      await Promise.all(many.map((kept) => beats(kept, 3)));
      await Promise.all(many.map((kept) => kept.stop()));
      expect(there.fake.heartbeatBatches).toBeLessThan(many.reduce((sum, kept) => sum + kept.heartbeats, 0));
    });

    test('has warnings of the registry logged once', async () => {
      const logged: string[] = [];
      const log = (warning: Error) => {
        if (warning.name === 'ManifestRegistrationWarning') logged.push(warning.message);
      };
      process.on('warning', log);
      const client = clientOf([await member()]);
      const odd = { ...registration, interfaces: { Rest: 'x' }, name: protocol.toLowerCase() };
      await client.register(odd);
      const kept = await client.keepRegistered(odd, soon);
      await beats(kept, 1);
      process.off('warning', log);
      expect(logged).toEqual([expect.stringMatching(/^interfaces.Rest of service "(rest|grpc)": Interface types are/)]);
    });

    test('is registered again under its id, with all its facts, when the registry lost it', async () => {
      const there = await member();
      const results: RegistrationResult[] = [];
      const kept = await clientOf([there]).keepRegistered(
        { ...registration, metadata: { tags: ['core'] } },
        { ...soon, onReregistered: (result) => results.push(result) },
      );
      await there.fake.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      await beats(kept, 2);
      expect(results).toMatchObject([{ ...target, lease_id: 2 }]);
      expect(kept).toMatchObject({ leaseId: 2, failures: 0, state: 'kept' });
      expect((await there.fake.list({ tags: ['core'] })).value.total).toBe(1);
      await kept.stop();
    });

    test('stays registered as the program changes it through the client', async () => {
      const there = await member();
      const client = clientOf([there]);
      const kept = await client.keepRegistered(registration, soon);
      await client.register({ ...registration, version: '2.0.0' });
      expect(kept.leaseId).toBe(2);
      await beats(kept, 2);
      await client.update({ ...target, metadata: { tags: ['draining'] } });
      await there.fake.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      expect((await there.fake.list({ tags: ['draining'], version: '2.0.0' })).value.total).toBe(1);
      expect(kept).toMatchObject({ failures: 0, state: 'kept' });
      expect(await kept.stop()).toEqual({ outcome: 'deregistered', error: null });
    });

    test('follows a shorter interval as soon as it is registered with one', async () => {
      const client = clientOf([await member()]);
      const ttl = { heartbeat_interval: 600, unhealthy_after: 1_800, remove_after: 3_600 };
      const kept = await client.keepRegistered({ ...registration, ttl });
      await client.register({ ...registration, ttl: { ...ttl, heartbeat_interval: 1 } });
      await beats(kept, 1);
      expect(kept.intervalMs).toBe(1_000);
    });

    test('is left to another process until that one ends, and is then registered again', async () => {
      const registry = new LateRegistry();
      const told: unknown[] = [];
      const kept = await clientOf([await member(registry)]).keepRegistered(registration, {
        ...soon,
        onFailure: () => told.push('a failure'),
        onSuperseded: ({ code }) => told.push(code),
        onReregistered: ({ lease_id }) => told.push(lease_id),
      });
      const { lease_id } = await registry.register({ ...registration, version: '2.0.0' });
      await until('it to notice', () => kept.state === 'superseded');
      const { heartbeats } = kept;
      const { registrations } = registry;
      await until('more attempts', () => registry.registrations >= registrations + 3);
      expect(kept).toMatchObject({ state: 'superseded', heartbeats, failures: 0, leaseId: 1 });
      expect((await registry.list({})).value.instances).toMatchObject([{ version: '2.0.0', lease_id }]);
      await registry.deregister(target);
      await beats(kept, 2);
      expect(told).toEqual(['lease_mismatch', 3]);
      expect(kept).toMatchObject({ state: 'kept', failures: 0, leaseId: 3 });
      expect(await kept.stop()).toEqual({ outcome: 'deregistered', error: null });
    });

    test('is updated and found with the arguments as they were at the call', async () => {
      const client = clientOf([await member()]);
      const kept = await client.keepRegistered(registration);
      const tags = ['first'];
      const updated = kept.update({ metadata: { tags } });
      tags[0] = 'second';
      expect((await updated).metadata.tags).toEqual(['first']);
      tags[0] = 'first';
      const lists = [client.list({ tags }), client.getInstances('billing', { tags })];
      tags[0] = 'second';
      expect(await Promise.all(lists)).toMatchObject([[target], [target]]);
      await kept.stop();
    });

    test('keeps its own addresses if it updates the instance of another process', async () => {
      const there = await member();
      const kept = await clientOf([there]).keepRegistered(registration, { ...soon, onSuperseded: () => {} });
      const { lease_id } = await there.fake.register({ ...registration, interfaces: { REST: 'http://10.0.0.2:80' } });
      const unfenced = kept.update({ version: '2.0.0', lease_id: undefined } as never);
      expect(await failureOf(unfenced)).toMatchObject({ code: 'lease_mismatch' });
      await kept.update({ version: '2.0.0', lease_id });
      await there.fake.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      expect((await there.fake.list({})).value.instances).toMatchObject([{ interfaces: registration.interfaces }]);
      await kept.stop();
    });

    test('is not listed if it is stopped while it returns from another process', async () => {
      const registry = new LateRegistry();
      const kept = await clientOf([await member(registry)]).keepRegistered(registration, soon);
      await registry.register(registration);
      await until('it to notice', () => kept.state === 'superseded');
      registry.isLate = true;
      const { registrations } = registry;
      await until('an attempt', () => registry.registrations > registrations);
      await registry.deregister(target);
      const stopped = kept.stop();
      registry.letIn();
      expect(await stopped).toEqual({ outcome: 'deregistered', error: null });
      expect(await listed(registry)).toEqual([]);
    });

    test('belongs to the latest registration of its client', async () => {
      const there = await member();
      const client = clientOf([there]);
      const earlier = await client.keepRegistered(registration, soon);
      const latest = await client.keepRegistered({ ...registration, version: '2.0.0' }, soon);
      expect([earlier.state, latest.state]).toEqual(['stopped', 'kept']);
      expect(await earlier.stop()).toMatchObject({ outcome: 'not_listed' });
      await beats(latest, 2);
      expect(await listed(there.fake)).toEqual(['billing-1']);
      await client.deregister(target);
      expect(latest.state).toBe('stopped');
    });

    test('is left alone once another process registered it, even by stop', async () => {
      const there = await member();
      const told: unknown[] = [];
      const kept = await clientOf([there]).keepRegistered(registration, {
        ...soon,
        onSuperseded: ({ code }) => told.push(code),
      });
      await clientOf([there]).register({ ...registration, version: '2.0.0' });
      await until('it to notice', () => kept.state === 'superseded');
      expect(told).toEqual(['lease_mismatch']);
      expect(await kept.stop()).toEqual({ outcome: 'superseded', error: null });
      expect((await there.fake.list({})).value.instances).toMatchObject([{ version: '2.0.0', lease_id: 2 }]);
      expect(await failureOf(kept.update(registration))).toMatchObject({ code: 'service_gone' });
    });

    test('counts its failures, and reports them and the recovery', async () => {
      const there = await member();
      const told: unknown[] = [];
      const kept = await clientOf([there]).keepRegistered(registration, {
        ...soon,
        onFailure: (error, inARow) => told.push([(error as RegistryError).code, inARow]),
        onRecovered: (before) => told.push(`after ${before}`),
      });
      there.fake.failure = noLeader;
      await until('some failures', () => kept.failuresInARow >= 3);
      there.fake.failure = null;
      await beats(kept, 1);
      const { failures } = kept;
      expect(told.slice(0, 3)).toEqual([1, 2, 3].map((count) => ['service_unavailable', count]));
      expect(told.at(-1)).toBe(`after ${failures}`);
      expect(kept).toMatchObject({ failuresInARow: 0, lastError: { code: 'service_unavailable' } });
      await kept.stop();
    });

    test('goes on at another member where one dies or falls silent, without a failure', async () => {
      const registry = new FakeRegistry();
      const [dying, silent, there] = [await member(registry), await member(registry), await member(registry)];
      const kept = await clientOf([dying, silent, there]).keepRegistered(registration, soon);
      await beats(kept, 2);
      await dying.die();
      await beats(kept, 2);
      silent.pause();
      await beats(kept, 2);
      expect(kept).toMatchObject({ failures: 0, reregistrations: 0, leaseId: 1 });
      await kept.stop();
      expect(await listed(registry)).toEqual([]);
      silent.resume();
    });

    test('keeps its lease if an earlier attempt at its registration arrives late', async () => {
      const registry = new LateRegistry();
      registry.isLate = true;
      const [dying, there] = [await member(registry), await member(registry)];
      const keeping = clientOf([dying, there]).keepRegistered(registration, soon);
      await until('the first attempt to arrive', () => registry.registrations === 1);
      await dying.die();
      const kept = await keeping;
      registry.letIn();
      await until('the late attempt', () => registry.carriedOut === 2);
      await beats(kept, 2);
      expect(kept).toMatchObject({ state: 'kept', failures: 0, leaseId: 1 });
      expect(await kept.stop()).toMatchObject({ outcome: 'deregistered' });
    });

    /** An instance that the registry lost and lists again, although the client got no response. */
    async function registeredWithoutResponse() {
      const registry = new LateRegistry();
      const kept = await clientOf([await member(registry)], { timeoutMs: 300 }).keepRegistered(registration, soon);
      await registry.deregister(target);
      registry.isMute = true;
      await until('a failure', () => kept.failures > 0);
      return { registry, kept };
    }

    test('learns its lease after the response to its second registration was lost', async () => {
      const { registry, kept } = await registeredWithoutResponse();
      registry.isMute = false;
      await until('it to be registered again', () => kept.reregistrations === 1);
      await beats(kept, 2);
      expect(kept).toMatchObject({ state: 'kept', leaseId: 2 });
      expect(await kept.stop()).toMatchObject({ outcome: 'deregistered' });
    });

    test('is not listed if it is stopped after the response to its second registration was lost', async () => {
      const { registry, kept } = await registeredWithoutResponse();
      expect(await listed(registry)).toEqual(['billing-1']);
      expect(await kept.stop()).toEqual({ outcome: 'deregistered', error: null });
      expect(await listed(registry)).toEqual([]);
    });

    test('is left to another process if it is stopped before it has learned its lease', async () => {
      const { registry, kept } = await registeredWithoutResponse();
      await failureOf(registry.register({ ...registration, version: '2.0.0' }));
      expect(await kept.stop()).toEqual({ outcome: 'superseded', error: null });
      expect((await registry.list({})).value.instances).toMatchObject([{ version: '2.0.0', lease_id: 3 }]);
    });

    test('is left to another process that registered it after a response was lost', async () => {
      const { registry, kept } = await registeredWithoutResponse();
      registry.isMute = false;
      await registry.register({ ...registration, version: '2.0.0' });
      await until('it to notice', () => kept.state === 'superseded');
      expect(await kept.stop()).toEqual({ outcome: 'superseded', error: null });
      expect((await registry.list({})).value.instances).toMatchObject([{ version: '2.0.0', lease_id: 3 }]);
    });

    test('keeps its lease if its second registration arrives after the third one', async () => {
      const registry = new LateRegistry();
      const kept = await clientOf([await member(registry)], { timeoutMs: 300 }).keepRegistered(registration, soon);
      registry.isLate = true;
      await registry.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      registry.letIn();
      await until('the late one', () => registry.carriedOut === registry.registrations);
      await beats(kept, 2);
      expect(kept).toMatchObject({ state: 'kept', leaseId: 2 });
      expect(await kept.stop()).toMatchObject({ outcome: 'deregistered' });
    });

    test('is left to another process although a registration of its own never arrived', async () => {
      const registry = new LateRegistry();
      const there = await member(registry);
      const kept = await clientOf([there], { timeoutMs: 300 }).keepRegistered(registration, soon);
      there.pause();
      await registry.deregister(target);
      await until('a failure', () => kept.failures > 0);
      await registry.register({ ...registration, interfaces: { REST: 'http://10.0.0.2:80' } });
      there.resume();
      await until('it to notice', () => kept.state !== 'kept');
      expect((await registry.list({})).value.instances).toMatchObject([{ interfaces: { REST: 'http://10.0.0.2:80' } }]);
    });

    test('leaves nothing behind when it is stopped after a registration of its own has arrived late', async () => {
      const registry = new LateRegistry();
      registry.isLate = true;
      const [dying, there] = [await member(registry), await member(registry)];
      const keeping = clientOf([dying, there]).keepRegistered(registration);
      await until('the first attempt to arrive', () => registry.registrations === 1);
      await dying.die();
      const kept = await keeping;
      registry.letIn();
      await until('the late one to be carried out', () => registry.carriedOut === 2);
      expect(await kept.stop()).toEqual({ outcome: 'deregistered', error: null });
      expect(await listed(registry)).toEqual([]);
    });

    test('keeps the registration of another process, even before a heartbeat has revealed it', async () => {
      const there = await member();
      const kept = await clientOf([there]).keepRegistered(registration);
      await clientOf([there]).register({ ...registration, version: '2.0.0' });
      expect(await kept.stop()).toEqual({ outcome: 'superseded', error: null });
      expect((await there.fake.list({})).value.instances).toMatchObject([{ version: '2.0.0' }]);
    });

    test('takes new facts, and keeps the old ones where the new are refused', async () => {
      const there = await member();
      const kept = await clientOf([there]).keepRegistered(registration, soon);
      const changes = { version: '1.1.0', metadata: { tags: ['new'] } };
      expect(await kept.update(changes)).toMatchObject({ ...changes, lease_id: 1 });
      expect(await failureOf(kept.update({ version: 'new' }))).toMatchObject({
        code: 'invalid_version',
      });
      await there.fake.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      expect((await there.fake.list({})).value.instances).toMatchObject([
        { version: '1.1.0', metadata: { tags: ['new'] } },
      ]);
      await kept.stop();
    });

    test('is registered again with an update that followed a registration without response', async () => {
      const there = await member();
      const client = clientOf([there], { retries: 0 });
      const kept = await client.keepRegistered(registration, soon);
      const lost = new RegistryError('outcome_unknown', 'The request was lost.');
      vi.spyOn(there.fake, 'register').mockRejectedValueOnce(lost);
      await failureOf(client.register({ ...registration, version: '2.0.0' }));
      await kept.update({ version: '3.0.0' });
      await there.fake.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      expect((await there.fake.list({})).value.instances).toMatchObject([{ version: '3.0.0' }]);
      await kept.stop();
    });

    test('is not registered again with the data of a registration that was aborted before it was sent', async () => {
      const there = await member();
      const client = clientOf([there]);
      const kept = await client.keepRegistered(registration, soon);
      await failureOf(client.register({ ...registration, version: '2.0.0' }, { signal: AbortSignal.abort() }));
      await there.fake.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      expect((await there.fake.list({})).value.instances).toMatchObject([{ version: '1.0.0' }]);
      await kept.stop();
    });

    test('is registered again with an update whose response was late', async () => {
      const registry = new LateRegistry();
      const client = clientOf([await member(registry)]);
      const kept = await client.keepRegistered(registration, soon);
      registry.isLate = true;
      const updated = kept.update({ version: '2.0.0' });
      await until('the update', () => registry.updates === 1);
      await registry.deregister(target);
      const { heartbeatBatches } = registry;
      await until('a heartbeat', () => registry.heartbeatBatches > heartbeatBatches);
      // A registration that did not wait would have been sent by now.
      await client.list({});
      registry.letIn();
      await updated;
      await until('it to be registered again', () => kept.reregistrations === 1);
      expect((await registry.list({})).value.instances).toMatchObject([{ version: '2.0.0' }]);
      await kept.stop();
    });

    test('warns the process of problems for which it has no hooks', async () => {
      const there = await member();
      const warnings: string[] = [];
      const warned = ({ name, message }: Error) => {
        if (name === 'ManifestHeartbeatWarning') warnings.push(message);
      };
      process.on('warning', warned);
      const kept = await clientOf([there]).keepRegistered(registration, soon);
      there.fake.failure = noLeader;
      await until('four failures', () => kept.failuresInARow > 3);
      there.fake.failure = new RegistryError('unauthorized', 'The token is wrong.');
      const failures = kept.failuresInARow;
      await until('more failures', () => kept.failuresInARow > failures + 2);
      there.fake.failure = null;
      await until('the end of the failures', () => warnings.length > 2);
      await clientOf([there]).register(registration);
      await until('all warnings', () => warnings.length > 3);
      process.off('warning', warned);
      expect(warnings).toEqual([
        expect.stringMatching(/^3 attempts in a row .*billing\/billing-1 registered failed: .*There is no leader/),
        expect.stringContaining('The token is wrong.'),
        expect.stringMatching(/^An attempt to keep .*billing\/billing-1 registered succeeded after \d+ failures\.$/),
        expect.stringContaining('Another process registered the instance billing/billing-1.'),
      ]);
    });

    test('survives hooks that fail, which the process is warned of', async () => {
      const there = await member();
      const warnings: string[] = [];
      const warned = ({ name, message }: Error) => {
        if (name === 'ManifestHookWarning') warnings.push(message);
      };
      process.on('warning', warned);
      const kept = await clientOf([there]).keepRegistered(registration, {
        ...soon,
        onReregistered: () => {
          throw new Error('no disk');
        },
        onFailure: () => Promise.reject(new Error('no network')),
        onRecovered: () => new Promise(() => {}),
      });
      await there.fake.deregister(target);
      await until('it to be registered again', () => kept.reregistrations === 1);
      there.fake.failure = noLeader;
      await until('a failure', () => kept.failures > 0);
      there.fake.failure = null;
      await beats(kept, 3);
      process.off('warning', warned);
      expect(warnings[0]).toContain('billing/billing-1 failed: Error: no disk');
      expect(warnings[1]).toContain('no network');
      await kept.stop();
    });
  });

  describe('an instance ceases to be kept', () => {
    test('at the end of its block, however that ends', async () => {
      const there = await member();
      const client = clientOf([there]);
      const serve = async () => {
        await using kept = await client.keepRegistered(registration);
        expect(await listed(there.fake)).toEqual([kept.id]);
        throw new Error('the service crashed');
      };
      expect(await failureOf(serve())).toMatchObject({ message: 'the service crashed' });
      expect(await listed(there.fake)).toEqual([]);
    });

    test('by its signal', async () => {
      const there = await member();
      const shutdown = new AbortController();
      const kept = await clientOf([there]).keepRegistered(registration, { signal: shutdown.signal });
      shutdown.abort();
      expect(await kept.stop()).toMatchObject({ outcome: 'deregistered' });
      expect(await listed(there.fake)).toEqual([]);
      const reason = new Error('too late');
      const late = clientOf([there]).keepRegistered(registration, { signal: AbortSignal.abort(reason) });
      expect(await failureOf(late)).toBe(reason);
    });

    test('by a deregistration of its client, and does not come back', async () => {
      const there = await member();
      const client = clientOf([there]);
      const kept = await client.keepRegistered(registration, soon);
      await client.deregister(target);
      expect(kept.state).toBe('stopped');
      expect(await kept.stop()).toEqual({ outcome: 'not_listed', error: null });
      expect(await listed(there.fake)).toEqual([]);
    });

    test('while it is being registered again, and is not listed afterwards', async () => {
      const registry = new LateRegistry();
      const client = clientOf([await member(registry)]);
      const kept = await client.keepRegistered(registration, soon);
      registry.isLate = true;
      await registry.deregister(target);
      await until('it to be registered again', () => registry.registrations === 2);
      const stopped = kept.stop();
      // Whatever it sent before this is answered by now: a deregistration would have found nothing.
      await client.list({});
      registry.letIn();
      expect(await stopped).toMatchObject({ outcome: 'deregistered' });
      expect(await listed(registry)).toEqual([]);
    });

    test('if its signal is aborted during the first registration, and is not listed afterwards', async () => {
      const registry = new LateRegistry();
      registry.isLate = true;
      const shutdown = new AbortController();
      const { signal } = shutdown;
      const failed = failureOf(clientOf([await member(registry)]).keepRegistered(registration, { signal }));
      await until('the registration', () => registry.registrations === 1);
      shutdown.abort(new Error('shut down'));
      registry.letIn();
      expect(await failed).toMatchObject({ message: 'shut down' });
      expect(registry.carriedOut).toBe(1);
      expect(await listed(registry)).toEqual([]);
    });

    test('by a deregistration of its client during another registration', async () => {
      const registry = new LateRegistry();
      const client = clientOf([await member(registry)]);
      const kept = await client.keepRegistered(registration, soon);
      registry.isLate = true;
      await registry.deregister(target);
      await until('it to be registered again', () => registry.registrations === 2);
      const deregistered = client.deregister({ ...target, lease_id: kept.leaseId });
      // A deregistration that did not wait would have found nothing by now.
      await client.list({});
      registry.letIn();
      await deregistered;
      expect(kept.state).toBe('stopped');
      expect(await listed(registry)).toEqual([]);
    });

    test('by a deregistration of its client, which leaves the registration of another process', async () => {
      const there = await member();
      const client = clientOf([there]);
      const kept = await client.keepRegistered(registration);
      await clientOf([there]).register({ ...registration, version: '2.0.0' });
      expect(await failureOf(client.deregister(target))).toMatchObject({ code: 'lease_mismatch' });
      expect(kept.state).toBe('stopped');
      expect((await there.fake.list({})).value.instances).toMatchObject([{ version: '2.0.0' }]);
    });

    test('unless the registry refuses the deregistration', async () => {
      const there = await member();
      const client = clientOf([there]);
      await client.register(registration);
      const kept = await client.keepRegistered(registration, soon);
      expect(await failureOf(client.deregister({ ...target, lease_id: 1 }))).toMatchObject({ code: 'lease_mismatch' });
      await beats(kept, 2);
      expect(kept.state).toBe('kept');
      await kept.stop();
    });

    test('unless the signal of the deregistration was already aborted', async () => {
      const client = clientOf([await member()]);
      const kept = await client.keepRegistered(registration, soon);
      expect(await failureOf(client.deregister(kept, { signal: AbortSignal.abort('no') }))).toBe('no');
      expect(await kept.stop()).toEqual({ outcome: 'deregistered', error: null });
    });

    test('by stop with deregister: false, which leaves it listed', async () => {
      const there = await member();
      const kept = await clientOf([there]).keepRegistered(registration);
      expect(await kept.stop({ deregister: false })).toMatchObject({ outcome: 'left' });
      expect(await listed(there.fake)).toEqual(['billing-1']);
    });

    test('when its client closes, and a later stop reports that it stays listed', async () => {
      const there = await member();
      const client = clientOf([there]);
      const kept = await client.keepRegistered(registration);
      client.close();
      expect(kept.state).toBe('stopped');
      expect(await kept.stop()).toEqual({ outcome: 'left', error: null });
      expect(await listed(there.fake)).toEqual(['billing-1']);
    });

    test('within 3 s if the only member does not respond', async () => {
      const there = await member();
      const kept = await clientOf([there]).keepRegistered(registration);
      there.pause();
      const before = idleMs();
      expect(await kept.stop()).toMatchObject({ outcome: 'failed' });
      expect(idleMs() - before).toBeLessThan(6_000);
      there.resume();
    });

    test('after an outage, although the registry is slow', async () => {
      const there = await member();
      const kept = await clientOf([there]).keepRegistered(registration, soon);
      there.fake.failure = noLeader;
      await until('a failure', () => kept.failures > 0);
      const letGo = there.hold();
      there.fake.failure = null;
      const stopped = kept.stop();
      systemFacilities.after(300, letGo);
      expect(await stopped).toEqual({ outcome: 'deregistered', error: null });
    });

    test('in the usual time again, long after a deregistration that found no member', async () => {
      const there = await member();
      let laterMs = 0;
      const facilities = { ...systemFacilities, monotonicMs: () => idleMs() + laterMs };
      const client = clientOf([there], { environment: facilities, retries: 0 });
      await client.register(registration);
      there.fake.failure = noLeader;
      await failureOf(client.deregister(target));
      there.fake.failure = null;
      laterMs = 30_000;
      systemFacilities.after(400, there.hold());
      await client.deregister(target);
      expect(await listed(there.fake)).toEqual([]);
    });

    test('by stop, which reports a failure if no member can be reached', async () => {
      const there = await member();
      const kept = await clientOf([there], { timeoutMs: 500 }).keepRegistered(registration);
      await there.die();
      expect(await kept.stop()).toEqual({ outcome: 'failed', error: expect.any(RegistryError) });
    });

    test('with its client', async () => {
      const there = await member();
      const client = clientOf([there]);
      const kept = await client.keepRegistered(registration, soon);
      await beats(kept, 1);
      client.close();
      expect(kept).toMatchObject({ state: 'stopped', failures: 0 });
      expect(await listed(there.fake)).toEqual(['billing-1']);
    });
  });

  describe('a first registration', () => {
    test('that is refused fails, and so does one that no member takes', async () => {
      const refused = clientOf([await member()]).keepRegistered(
        { ...registration, interfaces: {} },
        { keepTrying: true },
      );
      expect(await failureOf(refused)).toMatchObject({ code: 'validation_error', field: 'interfaces' });
      const gone = await member();
      await gone.die();
      expect(await failureOf(clientOf([gone], { timeoutMs: 3_000 }).keepRegistered(registration))).toMatchObject({
        code: 'service_unavailable',
      });
    });

    test('tries on where that is asked for, until a member takes it', async () => {
      const there = await member();
      there.fake.failure = noLeader;
      const failures: number[] = [];
      const onFailure = (_error: unknown, inARow: number) => failures.push(inARow);
      const options = { ...soon, keepTrying: true, onFailure };
      const keeping = clientOf([there], { timeoutMs: 100 }).keepRegistered(registration, options);
      await until('two attempts', () => there.calls().length >= 2 && failures[0] === 1);
      there.fake.failure = null;
      const kept = await keeping;
      expect(kept.state).toBe('kept');
      await kept.stop();
    });

    test('warns of three failures in a row, and of their end, without hooks', async () => {
      const there = await member();
      there.fake.failure = noLeader;
      const warnings: string[] = [];
      const warned = ({ name, message }: Error) => {
        if (name === 'ManifestHeartbeatWarning') warnings.push(message);
      };
      process.on('warning', warned);
      const facilities = {
        ...systemFacilities,
        after: (delayMs: number, callback: () => void) => systemFacilities.after(Math.min(delayMs, 10), callback),
      };
      const keeping = clientOf([there], { environment: facilities, timeoutMs: 100 }).keepRegistered(registration, {
        keepTrying: true,
      });
      await until('a warning', () => warnings.length === 1);
      there.fake.failure = null;
      const kept = await keeping;
      await until('the end of the failures', () => warnings.length === 2);
      process.off('warning', warned);
      expect(warnings[1]).toContain('succeeded after');
      await kept.stop();
    });

    test('waits at most about a minute, even if a proxy asks for a day', async () => {
      const there = await member();
      there.fake.failure = new RegistryError('service_unavailable', 'Maintenance.', { retryAfterSeconds: 86_400 });
      const waitsMs: number[] = [];
      const facilities = {
        ...systemFacilities,
        after(delayMs: number, callback: () => void) {
          waitsMs.push(delayMs);
          return systemFacilities.after(delayMs, callback);
        },
      };
      const leaving = new AbortController();
      const client = clientOf([there], { environment: facilities });
      const ended = failureOf(client.keepRegistered(registration, { keepTrying: true, signal: leaving.signal }));
      await until('a wait', () => Math.max(...waitsMs) > 60_000);
      leaving.abort(new Error('shut down'));
      expect(await ended).toMatchObject({ message: 'shut down' });
      expect(Math.max(...waitsMs)).toBeLessThanOrEqual(61_000);
    });

    test('leaves nothing behind if its signal is aborted and the response was lost', async () => {
      const registry = new LateRegistry();
      await registry.register(registration);
      registry.isMute = true;
      const shutdown = new AbortController();
      const client = clientOf([await member(registry)]);
      const ended = failureOf(client.keepRegistered(registration, { signal: shutdown.signal }));
      await until('the first attempt to arrive', () => registry.registrations >= 2);
      shutdown.abort(new Error('shut down'));
      expect(await ended).toMatchObject({ message: 'shut down' });
      expect(await listed(registry)).toEqual([]);
    });

    test('leaves the instance of another process if its signal is aborted and it never arrived', async () => {
      const there = await member();
      for (const version of ['2.0.0', '3.0.0']) await there.fake.register({ ...registration, version });
      there.fake.failure = new RegistryError('outcome_unknown', 'The request was lost.');
      const shutdown = new AbortController();
      const onFailure = () => {
        there.fake.failure = null;
        shutdown.abort(new Error('shut down'));
      };
      const options = { keepTrying: true, signal: shutdown.signal, onFailure };
      const ended = failureOf(clientOf([there], { retries: 0 }).keepRegistered(registration, options));
      expect(await ended).toMatchObject({ message: 'shut down' });
      expect((await there.fake.list({})).value.instances).toMatchObject([{ version: '3.0.0', lease_id: 2 }]);
    });

    test('fails with the error if it cannot deregister after its signal is aborted', async () => {
      const registry = new LateRegistry();
      registry.isMute = true;
      const shutdown = new AbortController();
      const onFailure = () => {
        registry.failure = noLeader;
        shutdown.abort();
      };
      const client = clientOf([await member(registry)], { timeoutMs: 300 });
      const options = { keepTrying: true, signal: shutdown.signal, onFailure };
      const error = await failureOf(client.keepRegistered(registration, options));
      expect(error).toMatchObject({ code: 'service_unavailable' });
    });

    test('tries on until its client is closed, or its signal is aborted', async () => {
      const there = await member();
      there.fake.failure = noLeader;
      const client = clientOf([there]);
      const shutdown = new AbortController();
      const closed = failureOf(client.keepRegistered(registration, { keepTrying: true }));
      const aborted = failureOf(client.keepRegistered(registration, { keepTrying: true, signal: shutdown.signal }));
      await until('attempts', () => there.calls().length >= 2);
      shutdown.abort(new Error('shut down'));
      expect(await aborted).toMatchObject({ message: 'shut down' });
      client.close();
      // Between two attempts it certainly did not happen; in the middle of one, nobody knows.
      const { code } = (await closed) as RegistryError;
      expect(['client_closed', 'outcome_unknown']).toContain(code);
    });
  });

  /**
   * While it is late, it takes the next registration, or responds to the next update, only when that is let in. While it is mute, it
   * carries out registrations without a response, until a client tries to deregister.
   */
  class LateRegistry extends FakeRegistry {
    registrations = 0;
    updates = 0;
    carriedOut = 0;
    isLate = false;
    isMute = false;
    letIn: () => void = () => {};

    override async register(input: unknown, options?: CallOptions): Promise<RegistrationResult> {
      this.registrations++;
      await this.#delay();
      const result = await super.register(input, options);
      this.carriedOut++;
      if (this.isMute) throw new RegistryError('outcome_unknown', 'The response was lost.');
      return result;
    }

    override async update(input: unknown, options?: CallOptions): Promise<InstanceRecord> {
      const result = await super.update(input, options);
      this.updates++;
      await this.#delay();
      return result;
    }

    override deregister(input: unknown, options?: CallOptions): Promise<DeregistrationResult> {
      this.isMute = false;
      return super.deregister(input, options);
    }

    async #delay(): Promise<void> {
      if (!this.isLate) return;
      this.isLate = false;
      await new Promise<void>((resolve) => {
        this.letIn = resolve;
      });
    }
  }
});
