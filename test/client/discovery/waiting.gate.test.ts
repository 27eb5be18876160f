import { beforeAll, describe, expect, test } from 'vitest';
import { DependenciesNotReadyError, RegistryError } from '../../../src/client/index.ts';
import { FakeRegistry } from '../../server/api/fake-registry.ts';
import { useIdleClock } from '../idle-clock.ts';
import { clientOf, failureOf, member, protocols, speak } from '../members.ts';
import { current, lost, progress, record, registered, ScriptedWatch, synced, turned } from '../scripted-watch.ts';

const registration = (name: string, id: string) => ({ name, id, version: '1.0.0', interfaces: { CLI: name } });

async function registryWith(...names: readonly string[]): Promise<FakeRegistry> {
  const fake = new FakeRegistry();
  for (const name of names) await fake.register(registration(name, `${name}-1`));
  return fake;
}

/** Knows each service from the start that it has a record for, and says of the others that they are not there. */
function watchOf(...records: readonly ReturnType<typeof record>[]): ScriptedWatch {
  const registry = new ScriptedWatch();
  registry.greeting = ({ services, from }) =>
    from === undefined
      ? [...current(...records.filter(({ name }) => services?.includes(name) ?? true)), synced(1)]
      : [progress(from)];
  return registry;
}

useIdleClock();

describe.each(protocols)('over %s', (protocol) => {
  beforeAll(() => speak(protocol));

  describe('finding one instance', () => {
    test('gives those that are up in turn', async () => {
      const fake = await registryWith('web');
      await fake.register(registration('web', 'web-2'));
      const client = clientOf([await member(fake)]);
      const found = [await client.getService('web'), await client.getService('web'), await client.getService('web')];
      expect(new Set(found.map(({ id }) => id)).size).toBe(2);
      expect(found[0]?.id).toBe(found[2]?.id);
    });

    test('gives one that is not up where no other is there, and fails where none is', async () => {
      const fake = await registryWith('web');
      fake.turn('unhealthy');
      const client = clientOf([await member(fake)]);
      expect(await client.getService('web')).toMatchObject({ status: 'unhealthy' });
      expect(await failureOf(client.getService('nobody'))).toMatchObject({ code: 'service_not_found', field: 'name' });
      expect(await failureOf(client.getService('No Name'))).toMatchObject({ code: 'validation_error', field: 'name' });
    });
  });

  test('a filter among the options is rejected, and not ignored', async () => {
    const client = clientOf([await member(await registryWith('web'))]);
    const filter = { version: '^9' } as never;
    const calls = [client.getService('web', filter), client.resolve(['web'], filter), client.waitFor(['web'], filter)];
    const errors = await Promise.all(calls.map(failureOf));
    expect(errors).toMatchObject(Array(3).fill({ code: 'invalid_parameter', field: 'version' }));
  });

  test('a wait reports a service as missing that the registry lost with its data', async () => {
    const registry = new ScriptedWatch();
    registry.greeting = () => [...current(record('web', 'web-1')), synced(1), lost(900), synced(900)];
    const waiting = clientOf([await member(registry)]).waitFor(['web', 'api'], { timeoutMs: 1_000 });
    expect(await failureOf(waiting)).toMatchObject({ missing: ['web', 'api'], unchecked: [] });
  });

  test('a member that hangs gets only half of a short wait', async () => {
    const hanging = await member();
    hanging.pause();
    const client = clientOf([hanging, await member(watchOf(record('web', 'web-1')))], { timeoutMs: 60_000 });
    expect(await client.waitFor(['web'], { timeoutMs: 3_000 })).toMatchObject({ web: { id: 'web-1' } });
  });

  describe('resolving names', () => {
    test('gives an instance that is up for each, once', async () => {
      const client = clientOf([await member(await registryWith('web', 'api'))]);
      const { web, api } = await client.resolve(['web', 'api', 'web']);
      expect([web.id, api.id]).toEqual(['web-1', 'api-1']);
      expect(await client.resolve([])).toEqual({});
    });

    test('gives the instance that is up although most are unknown', async () => {
      const fake = await registryWith('web');
      await fake.register(registration('web', 'web-2'));
      fake.turn('unknown');
      await fake.register(registration('web', 'web-3'));
      const client = clientOf([await member(fake)]);
      for (let turn = 0; turn < 3; turn++) expect((await client.resolve(['web'])).web.id).toBe('web-3');
    });

    test('gives a draining instance where no other one is up', async () => {
      const fake = await registryWith('web');
      fake.turn('unhealthy');
      await fake.register(registration('web', 'web-2'));
      const client = clientOf([await member(fake)]);
      const drained = await client.setMaintenance({ name: 'web', id: 'web-2', draining: true, weight: 30 });
      expect(drained).toMatchObject({ name: 'web', id: 'web-2', draining: true, weight: 30 });
      expect(await client.resolve(['web'])).toMatchObject({ web: { id: 'web-2', draining: true, weight: 30 } });
      expect(await client.getService('web')).toMatchObject({ id: 'web-2' });
      const wrong = { name: 'web', id: 'web-2', draining: 'yes' as unknown as boolean };
      expect(await failureOf(client.setMaintenance(wrong))).toMatchObject({
        code: 'validation_error',
        field: 'draining',
      });
    });

    test('fails with one error that names everything that is missing or not up', async () => {
      const fake = await registryWith('ill');
      fake.turn('unhealthy');
      await fake.register(registration('web', 'web-1'));
      const error = await failureOf(clientOf([await member(fake)]).resolve(['a', 'web', 'ill', 'b']));
      expect(error).toBeInstanceOf(DependenciesNotReadyError);
      expect(error).toMatchObject({
        missing: ['a', 'b'],
        unhealthy: [{ name: 'ill', status: 'unhealthy' }],
        unchecked: [],
        code: 'dependencies_not_ready',
        retryable: true,
        details: { waiting: { a: 'missing', ill: 'unhealthy', b: 'missing' } },
        message: 'Not every service is ready; not registered: a, b; not up: ill (unhealthy).',
      });
    });

    test('reports a name that is none', async () => {
      const client = clientOf([await member()]);
      expect(await failureOf(client.resolve(['web', 'No Name']))).toMatchObject({
        field: 'names[1]',
        value: 'No Name',
      });
    });
  });

  describe('waiting for names', () => {
    test('ends as soon as all are up, and leaves no watch behind', async () => {
      const registry = watchOf(record('web', 'web-1', 1, 'unhealthy'), record('db', 'db-1'));
      const waiting = clientOf([await member(registry)]).waitFor(['web', 'api', 'db']);
      await registry.isWatched();
      registry.say(registered(record('api', 'api-1', 2)));
      registry.say(turned(record('web', 'web-1', 3)));
      const { web, api, db } = await waiting;
      expect([web.id, api.id, db.id]).toEqual(['web-1', 'api-1', 'db-1']);
      await expect.poll(() => registry.open).toBe(0);
    });

    test('accepts more names than one request can have', async () => {
      const names = Array.from({ length: 257 }, (_, i) => `service-${i}`);
      const records = names.map((name) => record(name, 'one'));
      const waiting = clientOf([await member(watchOf(...records))]).waitFor(names);
      expect(Object.keys(await waiting)).toEqual(names);
    });

    test('fails when its time is over, and names what was not ready', async () => {
      const registry = watchOf(record('web', 'web-1', 1, 'unknown'), record('db', 'db-1'));
      const client = clientOf([await member(registry)]);
      expect(await failureOf(client.waitFor(['web', 'api', 'db'], { timeoutMs: 400 }))).toMatchObject({
        missing: ['api'],
        unhealthy: [{ name: 'web', status: 'unknown' }],
        message: 'Not every service is ready within 400 ms; not registered: api; not up: web (unknown).',
      });
      await expect.poll(() => registry.open).toBe(0);
    });

    test('waits for the first response, however short its time is', async () => {
      const client = clientOf([await member(watchOf(record('web', 'web-1')))]);
      expect(await client.waitFor(['web'], { timeoutMs: 0 })).toMatchObject({ web: { id: 'web-1' } });
      expect(await failureOf(client.waitFor(['api'], { timeoutMs: 0 }))).toMatchObject({ missing: ['api'] });
    });

    test('waits for the registry, too', async () => {
      const registry = watchOf(record('web', 'web-1'));
      registry.failure = new RegistryError('service_unavailable', 'There is no leader.');
      const client = clientOf([await member(registry)], { timeoutMs: 300 });
      expect(await failureOf(client.waitFor(['web'], { timeoutMs: 200 }))).toMatchObject({
        unchecked: ['web'],
        missing: [],
        message: expect.stringContaining('There is no leader.'),
      });
      const waiting = client.waitFor(['web']);
      registry.failure = null;
      expect(await waiting).toMatchObject({ web: { id: 'web-1' } });
    });

    test('tries at once, although an earlier call failed and was asked to wait', async () => {
      const registry = watchOf(record('web', 'web-1'));
      const client = clientOf([await member(registry)], { retries: 0 });
      registry.failure = new RegistryError('service_unavailable', 'There is no leader.', { retryAfterSeconds: 60 });
      await failureOf(client.list());
      registry.failure = null;
      expect(await client.waitFor(['web'], { timeoutMs: 20_000 })).toMatchObject({ web: { id: 'web-1' } });
    });

    test('fails with the reason of its signal', async () => {
      const registry = watchOf();
      const leaving = new AbortController();
      const reason = new Error('shut down');
      const client = clientOf([await member(registry)]);
      const waiting = failureOf(client.waitFor(['web'], { signal: leaving.signal }));
      await registry.isWatched();
      leaving.abort(reason);
      expect(await waiting).toBe(reason);
      expect(await failureOf(client.waitFor(['web'], { signal: leaving.signal }))).toBe(reason);
      expect(await failureOf(client.waitFor(['No Name']))).toMatchObject({ field: 'names[0]', value: 'No Name' });
    });

    test('fails with the error of the registry if a resumed watch is rejected', async () => {
      const registry = watchOf();
      const waiting = failureOf(clientOf([await member(registry)]).waitFor(['web']));
      await registry.isWatched();
      registry.failure = new RegistryError('invalid_parameter', 'Use fewer services.');
      registry.breakWith(new RegistryError('service_unavailable', 'This member stops.'));
      expect(await waiting).toMatchObject({ code: 'invalid_parameter', message: 'Use fewer services.' });
    });

    test('ends with its client', async () => {
      const registry = watchOf();
      const client = clientOf([await member(registry)]);
      const waiting = failureOf(client.waitFor(['web']));
      await registry.isWatched();
      client.close();
      expect(await waiting).toMatchObject({ code: 'client_closed' });
    });
  });
});
