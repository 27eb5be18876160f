import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { warn } from '../../src/client/calls/warnings.ts';
import { ManifestClient } from '../../src/client/grpc/index.ts';
import { event, record, registered, type Script, ScriptedMembers } from '../client-cases/scripted-members.ts';
import { patienceMs } from '../harness/wait-for.ts';
import { useIdleClock } from './idle-clock.ts';
import { clientOf, failureOf, speak } from './members.ts';

useIdleClock();

/** What proxies send in place of a member. The cases for REST are in `test/client-cases/`. */
describe('a gRPC client behind a proxy', () => {
  const cleanups: (() => unknown)[] = [];
  afterEach(() => {
    for (const cleanup of cleanups.splice(0)) cleanup();
  });

  const callsThrough = async (react: (stream: ServerHttp2Stream) => void) => {
    const server = createServer();
    server.on('stream', (stream: ServerHttp2Stream) => {
      stream.on('error', () => {});
      react(stream);
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const client = new ManifestClient(`127.0.0.1:${port}`, { discover: false, retries: 0 });
    cleanups.push(
      () => client.close(),
      () => server.close(),
    );
    return client;
  };

  test.each([
    ['HTTP 500', (stream: ServerHttp2Stream) => stream.respond({ ':status': 500 }, { endStream: true })],
    ['INTERNAL_ERROR', (stream: ServerHttp2Stream) => stream.close(2)],
    ['NO_ERROR', (stream: ServerHttp2Stream) => stream.close(0)],
  ])('takes %s for a failure of the member, and the outcome of a write for unknown', async (_, react) => {
    const client = await callsThrough(react);
    expect(await failureOf(client.getInstances('web'))).toMatchObject({ code: 'service_unavailable' });
    expect(await failureOf(client.deregister({ name: 'web', id: 'web-1' }))).toMatchObject({ code: 'outcome_unknown' });
  });
});

describe('a REST client', () => {
  let members: ScriptedMembers;
  afterEach(() => members.close());

  const clientThrough = async (count: number, script: Script) => {
    members = await ScriptedMembers.start(count, script);
    speak('REST');
    return clientOf(members.urls.map((address) => ({ address })));
  };

  test('begins a watch at the next member if a proxy does not know the path', async () => {
    const state = [event('current', null, record('a')), event('synced', 7, { revision: 7 })];
    const client = await clientThrough(2, (_, earlier) =>
      earlier.length === 0 ? { status: 404 } : { events: state, afterwards: 'stay open' },
    );
    expect(await client.watch().next()).toMatchObject({ value: { type: 'current' } });
    expect(members.seen.map(({ member }) => member).toSorted()).toEqual([0, 1]);
  });

  test('names the right address if the member does not use TLS', async () => {
    members = await ScriptedMembers.start(1, () => ({ status: 200 }));
    speak('REST');
    const [url = ''] = members.urls;
    const client = clientOf([{ address: url.replace('http', 'https') }], { retries: 0 });
    const message = expect.stringContaining(`It does not use TLS: try ${url}.`);
    expect(await failureOf(client.list())).toMatchObject({ code: 'service_unavailable', message });
  });

  test('reports the generated id of a registration whose outcome is unknown', async () => {
    const client = await clientThrough(1, () => ({ status: 502 }));
    const web = { name: 'web', version: '1.0.0', interfaces: { REST: 'http://web' } };
    const failure = await failureOf(client.register(web, { timeoutMs: 300 }));
    const [{ body } = {}] = members.seen;
    expect(failure).toMatchObject({
      code: 'outcome_unknown',
      details: { instance_id: (body as { readonly id: string }).id },
    });
  });

  test('asks for the other members before its first heartbeat', async () => {
    const clusterOf = vi.fn(() => null);
    members = await ScriptedMembers.start(1, () => registered(1, 3_600), clusterOf);
    speak('REST');
    const client = clientOf([{ address: members.urls[0] ?? '' }], { discover: true });
    await client.keepRegistered({ name: 'web', version: '1.0.0', interfaces: { REST: 'http://web' } });
    await vi.waitFor(() => expect(clusterOf).toHaveBeenCalled(), { timeout: patienceMs });
  });

  test('asks frameworks that replace fetch, such as Next.js, to cache no response', async () => {
    const client = await clientThrough(1, () => ({ status: 200, body: [] }));
    const fetched = vi.spyOn(globalThis, 'fetch');
    await client.getInstances('web');
    expect(fetched).toHaveBeenCalledExactlyOnceWith(expect.anything(), expect.objectContaining({ cache: 'no-store' }));
    fetched.mockRestore();
  });

  test('does not read the same page forever', async () => {
    const headers = { 'x-manifest-cursor': 'same', 'x-total-count': '1' };
    const client = await clientThrough(1, () => ({ status: 200, headers, body: [] }));
    expect(await failureOf(client.list())).toMatchObject({ code: 'internal_error' });
    expect(await failureOf(client.catalog())).toMatchObject({ code: 'internal_error' });
  });

  test.each([0, null])(
    'sends heartbeats at the usual interval if the response has the interval %j',
    async (interval) => {
      const client = await clientThrough(1, () => registered(1, interval as number));
      const kept = await client.keepRegistered({ name: 'web', version: '1.0.0', interfaces: { REST: 'http://web' } });
      expect(kept.intervalMs).toBe(10_000);
    },
  );

  test.each([
    ['current', null],
    ['registered', null],
    ['progress', {}],
  ])('continues a watch after the event "%s" with the data %j', async (type, data) => {
    const state = [event('current', null, record('a')), event('synced', 7, { revision: 7 })];
    const client = await clientThrough(1, (_, earlier) =>
      earlier.length === 0
        ? { events: [...state, event(type, 8, data)], afterwards: 'stay open' }
        : { events: [event('registered', 9, record('b', { revision: 9 }))], afterwards: 'stay open' },
    );
    const types: string[] = [];
    for await (const received of client.watch()) {
      types.push(received.type);
      if (received.type === 'registered') break;
    }
    expect(types).toEqual(['current', 'synced', 'registered']);
    expect(members.seen[1]?.path).toContain('from=7');
  });

  test('ends a watch if no address leads to a registry', async () => {
    const client = await clientThrough(2, () => ({ status: 404 }));
    expect(await failureOf(client.watch().next())).toMatchObject({ code: 'not_found' });
  });
});

test('warnings go to the console if `process` is a polyfill without emitWarning', () => {
  const log = vi.spyOn(console, 'warn').mockImplementation(() => {});
  vi.stubGlobal('process', {});
  warn('Check the interfaces.', 'ManifestRegistrationWarning');
  vi.unstubAllGlobals();
  expect(log).toHaveBeenCalledWith('Check the interfaces.');
  log.mockRestore();
});
