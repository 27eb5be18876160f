import { beforeAll, describe, expect, test, vi } from 'vitest';
import type { CallSettings } from '../../../src/client/calls/attempts.ts';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { type ErrorCode, RegistryError, ManifestClient as RestClient } from '../../../src/client/index.ts';
import { errorTable } from '../../../src/server/api/error-table.ts';
import { badRegistrations, registrationWith, validRegistration } from '../../server/api/bad-input-cases.ts';
import { clientOf, failureOf, member, protocols, speak } from '../members.ts';

const callsOf = (...given: Parameters<typeof clientOf>) => clientOf(...given).calls;

const target = { name: 'billing', id: 'billing-1' } as const;

describe.each(protocols)('over %s', (protocol) => {
  beforeAll(() => speak(protocol));

  describe('the client', () => {
    test('rejects names, ids and texts that are no strings, without a request', async () => {
      const there = await member();
      const calls = callsOf([there]);
      const none = undefined as unknown as string;
      const rejected = async (call: Promise<unknown>) => {
        const { code, field, message } = (await failureOf(call)) as RegistryError;
        return [code, field, message];
      };
      const wrong = (field: string) => ['validation_error', field, `${field} must be a string.`];
      expect(await rejected(calls.getInstances(none))).toEqual(wrong('name'));
      expect(await rejected(clientOf([there]).getService(none))).toEqual(wrong('name'));
      expect(await rejected(calls.watchers(none))).toEqual(wrong('service'));
      expect(await rejected(calls.search({ text: none }))).toEqual(wrong('text'));
      expect(await rejected(calls.deregister(undefined))).toEqual(wrong('name'));
      expect(await rejected(calls.deregister({ name: 'billing' }))).toEqual(wrong('id'));
      expect(await rejected(calls.update({ name: 'billing', id: 7 }))).toEqual(wrong('id'));
      expect(there.calls()).toEqual([]);
    });

    test('carries an instance from its registration to its end, as a member would from the inside', async () => {
      const there = await member();
      const client = callsOf([there]);
      const registration = registrationWith({
        metadata: { tags: ['core'], free: { deep: [1, null, 'x', { y: 0.5 }] } },
      });
      const inside = there.fake;

      expect(await client.register(registration)).toEqual({
        ...target,
        version: '1.0.0',
        status: 'up',
        registered_at: '2026-01-01T00:00:01.000Z',
        lease_id: 1,
        heartbeat_interval: 10,
        heartbeat_timeout: 30,
        revision: 1,
        created: true,
      });
      expect(await client.heartbeat({ ...target, lease_id: 1 })).toEqual({
        status: 'up',
        last_heartbeat: '2026-01-01T00:00:02.000Z',
        lease_renewed: true,
        ttl_remaining: 30,
      });
      expect(await client.heartbeats([target, { ...target, id: 'other' }])).toEqual(
        await inside.heartbeats([target, { ...target, id: 'other' }]),
      );
      expect(await client.getInstances('billing', {})).toEqual(await inside.getInstances('billing', {}));
      expect(await client.getInstances('nobody', {})).toEqual(await inside.getInstances('nobody', {}));
      for (const query of [
        {},
        { tags: ['core'] },
        { tags: ['other'] },
        { limit: 1, offset: 1 },
        { status: 'down' as const },
      ]) {
        expect(await client.list(query)).toEqual(await inside.list(query));
      }
      for (const query of [
        {},
        { types: ['updated' as const], grouped: true },
        { tags: ['core'], limit: 1, before: 2 },
      ]) {
        expect(await client.history(query)).toEqual(await inside.history(query));
      }
      for (const query of [{ text: 'BILL' }, { text: 'core', limit: 1 }]) {
        expect(await client.search(query)).toEqual(await inside.search(query));
      }
      expect(await client.list({}, { consistency: 'stale' })).toMatchObject({ staleness_ms: 7 });
      expect(await client.status({ stateHash: true })).toEqual(await inside.status({ stateHash: true }));
      inside.healthReason = 'no leader';
      expect(await client.health()).toEqual(await inside.health());
      expect(await client.deregister(target)).toMatchObject({ deregistered_at: expect.stringMatching(/Z$/) });
      expect(await client.list({})).toMatchObject({ value: { instances: [], total: 0 } });
    });

    test('makes the id of an instance that has none, of its name and eight hex digits', async () => {
      const client = callsOf([await member()]);
      const { id } = await client.register({ ...validRegistration, id: undefined });
      expect(id).toMatch(/^billing-[0-9a-f]{8}$/);
    });

    test('refuses every bad registration with the field that is wrong', async () => {
      const client = callsOf([await member()]);
      for (const { title, change, code, field, onlyJson } of badRegistrations) {
        if (onlyJson && protocol === 'gRPC') continue;
        const failure = (await failureOf(client.register(registrationWith(change)))) as RegistryError;
        expect({ title, code: failure.code, field: failure.field }).toEqual({ title, code, field });
      }
      expect(await client.list({})).toMatchObject({ value: { total: 0 } });
    });

    test('sends metadata as JSON represents it', async () => {
      const client = callsOf([await member()]);
      const metadata = { started: new Date(0), unset: undefined, count: 3 };
      await client.register({ ...validRegistration, metadata });
      await client.update({ ...target, metadata: { stopped: new Date(1) } });
      const { value } = await client.getInstances('billing');
      expect(value[0]?.metadata).toEqual({
        started: '1970-01-01T00:00:00.000Z',
        stopped: '1970-01-01T00:00:00.001Z',
        count: 3,
      });
    });

    test('rejects metadata that is not JSON, without a request', async () => {
      const there = await member();
      const circular: Record<string, unknown> = {};
      circular.self = circular;
      for (const metadata of [{ size: 1n }, { size: Number.NaN }, circular]) {
        const rejected = { code: 'validation_error', field: 'metadata' };
        const client = callsOf([there]);
        expect(await failureOf(client.register({ ...validRegistration, metadata }))).toMatchObject(rejected);
        expect(await failureOf(client.update({ ...target, metadata }))).toMatchObject(rejected);
      }
      expect(there.calls()).toEqual([]);
    });

    test('omits request ids that a header cannot contain', async () => {
      const there = await member();
      const client = callsOf([there]);
      for (const requestId of ['a\nb', '\u2603']) {
        await client.list({}, { requestId });
        await client.watch({ initial: true }, { requestId }).next();
      }
      expect(there.calls()).toHaveLength(4);
    });

    test.each(Object.keys(errorTable) as ErrorCode[])('hands on %s with all its facts', async (code) => {
      const there = await member();
      there.fake.failure = new RegistryError(code, 'No.', {
        field: 'id',
        value: { odd: [1, null] },
        details: { deregistered_at: '2026-01-01T00:00:00.000Z' },
        retryAfterSeconds: 3,
      });
      const error = await failureOf(callsOf([there]).getInstances('billing', {}, { timeoutMs: 2_000 }));
      expect(error).toBeInstanceOf(RegistryError);
      // Whether a read happened does not matter: that its outcome is unknown says that nobody answered.
      if (code === 'outcome_unknown') expect(error).toMatchObject({ code: 'service_unavailable' });
      else {
        // REST has Retry-After only where it makes sense to wait.
        const { retryAfterSeconds, ...facts } = there.fake.failure as RegistryError;
        const waits = protocol === 'gRPC' || code === 'rate_limit_exceeded' || code === 'service_unavailable';
        expect(error).toMatchObject({ ...facts, retryAfterSeconds: waits ? retryAfterSeconds : undefined });
      }
    });

    test('reports the role of each member', async () => {
      const there = await member();
      const status = await there.fake.status();
      const roles = ['follower', 'pre-candidate', 'candidate', 'leader', 'unreachable', 'waiting'];
      const [first] = status.members;
      const members = roles.flatMap((role) => (first ? [{ ...first, id: role, role }] : []));
      there.fake.status = async () => ({ ...status, members });
      expect((await callsOf([there]).status()).members.map(({ role }) => role)).toEqual(roles);
    });

    test('rejects filters that do not exist instead of returning everything', async () => {
      const client = clientOf([await member()]);
      const misspelled = { tag: 'core' } as object;
      expect(await failureOf(client.list(misspelled))).toMatchObject({
        code: 'invalid_parameter',
        field: 'tag',
        message: expect.stringContaining('tags'),
      });
      const misplaced = { services: ['other'] };
      expect(await failureOf(client.getInstances('billing', misplaced))).toMatchObject({ code: 'invalid_parameter' });
    });

    test.each<object>([
      { metadata: 'core' },
      { metadata: ['core'] },
      { metadata: { zone: ['a'] } },
      { metadata: { zone: undefined } },
      { version: 1 },
      { status: null },
      { tags: [1] },
      { limit: 0 },
      { limit: '10' },
      { offset: -1 },
    ])('rejects the filter %j', async (filter) => {
      const { calls } = clientOf([await member()]);
      const wrong = { code: 'invalid_parameter', field: Object.keys(filter)[0] };
      expect(await failureOf(calls.list(filter))).toMatchObject(wrong);
    });

    test('finds numbers, booleans and null in the metadata', async () => {
      const client = clientOf([await member()]);
      const metadata = { zone: 1, ready: true, note: null };
      const { id } = await client.register({ ...validRegistration, metadata });
      expect(await client.list({ metadata })).toMatchObject([{ id }]);
      expect(await client.list({ metadata: { ...metadata, zone: 2 } })).toEqual([]);
    });

    test('returns services of any size, healthy instances first', async () => {
      const there = await member();
      const long = { ...validRegistration, metadata: { text: 'x'.repeat(5_000) } };
      await there.fake.register({ ...long, id: 'a' });
      there.fake.turn('unhealthy');
      for (let i = 0; i < 1_000; i++) await there.fake.register({ ...long, id: `b-${i}` });
      const all = await clientOf([there]).getInstances(long.name);
      expect(all).toHaveLength(1_001);
      expect(all.at(-1)).toMatchObject({ id: 'a', status: 'unhealthy' });
    });

    test('rejects a search for no results', async () => {
      const client = clientOf([await member()]);
      expect(await failureOf(client.search('core', 0))).toMatchObject({ code: 'invalid_parameter', field: 'limit' });
    });

    test('rejects a call without an instance', async () => {
      const client = clientOf([await member()]);
      const nothing = undefined as never;
      const wrong = { code: 'validation_error' };
      expect(await failureOf(client.register(nothing))).toMatchObject(wrong);
      expect(await failureOf(client.keepRegistered(nothing))).toMatchObject(wrong);
      expect(await failureOf(client.heartbeat(nothing))).toMatchObject(wrong);
      expect(await failureOf(client.update(nothing))).toMatchObject(wrong);
      expect(await failureOf(client.deregister(nothing))).toMatchObject(wrong);
    });

    test('renews and deregisters what register, getService and keepRegistered return', async () => {
      const client = clientOf([await member()]);
      const renewed = { lease_renewed: true };
      expect(await client.heartbeat(await client.register(validRegistration))).toMatchObject(renewed);
      const record = await client.getService('billing');
      expect(await client.heartbeat(record)).toMatchObject(renewed);
      await client.deregister(record);
      const kept = await client.keepRegistered(validRegistration);
      expect(await client.heartbeat(kept)).toMatchObject(renewed);
      await client.deregister(kept);
      expect(kept.state).toBe('stopped');
      expect(await client.list()).toEqual([]);
    });

    test('names the object that is expected if a program passes a name', async () => {
      const client = clientOf([await member()]);
      const name = 'billing' as never;
      const instance = { message: 'The instance must be an object such as { name: "billing", id: "billing-1" }.' };
      const registration = { message: expect.stringContaining('The registration must be an object such as { name: ') };
      const filter = { message: 'A filter must be an object such as { services: ["billing"] }.' };
      expect(await failureOf(client.register(name))).toMatchObject(registration);
      expect(await failureOf(client.keepRegistered(name))).toMatchObject(registration);
      expect(await failureOf(client.heartbeat(name))).toMatchObject(instance);
      expect(await failureOf(client.update(name))).toMatchObject(instance);
      expect(await failureOf(client.deregister(name))).toMatchObject(instance);
      expect(await failureOf(client.list(name))).toMatchObject(filter);
      expect(await failureOf(client.follow(name).ready())).toMatchObject(filter);
      expect(await failureOf(client.watch(name).next())).toMatchObject(filter);
    });

    test('rejects a text in place of a list instead of returning everything or nothing', async () => {
      const client = clientOf([await member()]);
      for (const [field, call] of Object.entries({
        tags: (text: never) => client.list({ tags: text }),
        services: (text: never) => client.list({ services: text }),
        types: (text: never) => client.history({ types: text }),
        names: (text: never) => client.resolve(text),
      })) {
        expect(await failureOf(call('billing' as never))).toMatchObject({ code: 'invalid_parameter', field });
      }
      expect(await failureOf(client.waitFor(undefined as never))).toMatchObject({ field: 'names' });
    });

    test.each([undefined, '', '.', '..'])('rejects the service name %j', async (name) => {
      const client = clientOf([await member()]);
      const wrong = { code: 'validation_error', field: 'name' };
      expect(await failureOf(client.getService(name as string))).toMatchObject(wrong);
      expect(await failureOf(client.deregister({ name: name as string, id: 'billing-1' }))).toMatchObject(wrong);
    });

    test('matches nothing for an empty list of services, without a request', async () => {
      const there = await member();
      const client = clientOf([there]);
      await client.register(validRegistration);
      const nothing = { services: [] };
      expect(await client.list(nothing)).toEqual([]);
      expect(await client.catalog(nothing)).toEqual([]);
      expect(await client.history(nothing)).toMatchObject({ changes: [], total: 0, next: null });
      const view = await client.follow(nothing).ready();
      expect(view).toMatchObject({ state: 'live', names: [] });
      view.close();
      const ending = new AbortController();
      const watch = client.watch(nothing, { signal: ending.signal });
      expect(await watch.next()).toEqual({ done: false, value: { type: 'progress', revision: 0 } });
      ending.abort();
      expect(await watch.next()).toMatchObject({ done: true });
      expect(there.calls()).toHaveLength(1);
      expect(there.fake.watches).toEqual([]);
      // No tag is required.
      expect(await client.list({ tags: [] })).toHaveLength(1);
    });

    test('removes all metadata with metadata: null', async () => {
      const client = clientOf([await member()]);
      await client.register({ ...validRegistration, metadata: { tags: ['core'], note: 'old' } });
      expect((await client.update({ ...target, metadata: null })).metadata).toEqual({});
    });

    test.each(['version', 'interfaces'])('rejects an update with %s: null', async (field) => {
      const client = clientOf([await member()]);
      await client.register(validRegistration);
      const failure = await failureOf(client.update({ ...target, [field]: null }));
      expect(failure).toMatchObject({ code: 'validation_error', field });
    });

    test('accepts the longest time limit', async () => {
      expect(await clientOf([await member()]).list({}, { timeoutMs: Number.MAX_SAFE_INTEGER })).toEqual([]);
    });

    test('does not advise a new registration for an update of draining, because it would be ignored there', async () => {
      const update = clientOf([await member()]).update({ ...target, draining: true } as never);
      await expect(update).rejects.toThrow('draining cannot be updated. Change the maintenance');
    });

    test('rejects an unknown lease time, and a weight that is no whole number', async () => {
      const client = clientOf([await member()]);
      const misspelled = { ...validRegistration, ttl: { remove_afer: 90 } as never };
      expect(await failureOf(client.register(misspelled))).toMatchObject({ field: 'ttl.remove_afer' });
      await client.register(validRegistration);
      expect(await failureOf(client.setMaintenance({ ...target, weight: 1.5 }))).toMatchObject({ field: 'weight' });
    });

    test.each([null, 0, 1.5])('rejects the lease_id %s in each write', async (value) => {
      const client = clientOf([await member()]);
      await client.register(validRegistration);
      const fence = { lease_id: value as never };
      const errors = [
        await failureOf(client.register({ ...validRegistration, ...fence })),
        await failureOf(client.heartbeat({ ...target, ...fence })),
        await failureOf(client.update({ ...target, ...fence, version: '9.0.0' })),
        await failureOf(client.deregister({ ...target, ...fence })),
      ];
      expect(errors).toMatchObject(Array(4).fill({ code: 'validation_error', field: 'lease_id' }));
    });

    test('updates an instance with a record that was read', async () => {
      const client = clientOf([await member()]);
      await client.register(validRegistration);
      const changed = { ...(await client.getService(target.name)), version: '9.0.0' };
      expect(await client.update(changed)).toMatchObject({ version: '9.0.0' });
    });

    test('ignores http_proxy', async () => {
      const there = await member();
      vi.stubEnv('http_proxy', 'http://127.0.0.1:9');
      try {
        expect(await clientOf([there], { timeoutMs: 3_000 }).list()).toEqual([]);
      } finally {
        vi.unstubAllEnvs();
      }
    });

    test('sends its own token, or that of the call', async () => {
      const there = await member(undefined, { authToken: 'secret' });
      await callsOf([there], { authToken: 'secret' }).register(validRegistration);
      await callsOf([there]).heartbeat(target, { authToken: 'secret' });
      await callsOf([there], { authToken: 'wrong' }).heartbeat(target, { authToken: 'secret' });
      for (const authToken of [undefined, null, 'wrong']) {
        expect(await failureOf(callsOf([there], { authToken }).heartbeat(target))).toMatchObject({
          code: 'unauthorized',
        });
      }
      expect(await callsOf([there]).list({})).toMatchObject({ value: { total: 1 } });
    });

    test('removes a line break from the end of its token, and never shows a token that no header can contain', async () => {
      const there = await member(undefined, { authToken: 'secret' });
      await callsOf([there], { authToken: 'secret\n' }).register(validRegistration);
      const client = callsOf([there], { authToken: 'sec\nret' });
      const failure = (await failureOf(client.register(validRegistration))) as RegistryError;
      expect(failure).toMatchObject({ code: 'invalid_parameter', field: 'authToken' });
      expect(failure.message).not.toMatch(/sec|ret/);
    });

    test('reads without a token if its function fails', async () => {
      const authToken = async () => {
        throw new Error('the vault is sealed');
      };
      const client = callsOf([await member()], { authToken });
      expect(await client.list({})).toMatchObject({ value: { total: 0 } });
      expect(await failureOf(client.register(validRegistration))).toMatchObject({ message: 'the vault is sealed' });
      expect(await client.watch({}).next()).toMatchObject({ done: false });
    });

    test('limits the time of a token function that never settles', async () => {
      const authToken = () => new Promise<string>(() => {});
      const client = callsOf([await member()], { authToken, timeoutMs: 600 });
      expect(await failureOf(client.register(validRegistration))).toMatchObject({
        code: 'service_unavailable',
        message: 'The function authToken returned no token within 600 ms.',
      });
      // A read keeps half of its time for the request, which is not always enough on a busy machine.
      await expect.poll(() => client.list({})).toMatchObject({ value: { total: 0 } });
      await expect.poll(() => client.watch({}).next()).toMatchObject({ done: false });

      const reason = new Error('shutdown');
      const ended = new AbortController();
      const ending = failureOf(client.register(validRegistration, { signal: ended.signal, timeoutMs: 60_000 }));
      ended.abort(reason);
      expect(await ending).toBe(reason);
      const closing = failureOf(client.register(validRegistration, { timeoutMs: 60_000 }));
      client.close();
      expect(await closing).toMatchObject({ message: 'This client is closed.' });
    });

    test.each([{ timeoutMs: '5000' }, { timeoutMs: Number.NaN }, { timeoutMs: 0 }, { retries: -1 }])(
      'refuses the setting %j',
      (setting) => {
        expect(() => clientOf([{ address: 'http://127.0.0.1:1' }], setting as CallSettings)).toThrow(
          expect.objectContaining({ code: 'invalid_parameter', field: Object.keys(setting)[0] }),
        );
      },
    );

    test.each([{ timeoutMs: 5_000 }, [{ url: 'http://127.0.0.1:1' }]])(
      'rejects %j as addresses, and explains where settings belong',
      (members) => {
        const Client = protocol === 'REST' ? RestClient : GrpcClient;
        expect(() => new Client(members as never)).toThrow('Settings are the second one.');
      },
    );

    test.each([null, 5, [null]])('rejects %j as addresses', (members) => {
      const Client = protocol === 'REST' ? RestClient : GrpcClient;
      const wrong = expect.objectContaining({ code: 'invalid_parameter', field: 'members' });
      expect(() => new Client(members as never)).toThrow(wrong);
    });

    test.each([
      [],
      ['nowhere'],
      ['ftp://127.0.0.1:8500'],
      ['a:1', 'b'],
      ['http://user:secret@a:1'],
      ['http://a:1?key=secret'],
      ['http://a:1#secret'],
    ])('refuses the addresses %j', (...addresses) => {
      expect(() => clientOf(addresses.map((address) => ({ address })))).toThrow(
        expect.objectContaining({
          code: 'invalid_parameter',
          field: 'members',
          message: expect.not.stringContaining('secret'),
        }),
      );
    });
  });
});

test('the address of a member over REST can be a URL object', async () => {
  speak('REST');
  const url = new URL((await member()).address);
  for (const members of [url, [url]]) {
    using client = new RestClient(members, { discover: false });
    expect(await client.list()).toEqual([]);
  }
});
