import dns from 'node:dns/promises';
import { getEventListeners } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { RegistryError } from '../../../src/client/index.ts';
import { parseEvents } from '../../../src/client/rest/events.ts';
import { readText } from '../../../src/client/rest/requests.ts';
import { restTransport } from '../../../src/client/rest/rest-member.ts';
import { issuePeerCertificates } from '../../../src/consensus/transport/tls/peer-certificates.ts';
import { TcpServer } from '../../consensus/transport/tcp.ts';
import { validRegistration } from '../../server/api/bad-input-cases.ts';
import { FakeRegistry } from '../../server/api/fake-registry.ts';
import { idleMs, useIdleClock } from '../idle-clock.ts';
import { clientOf, failureOf, member, noTime, protocols, speak } from '../members.ts';

const target = { name: 'billing', id: 'billing-1' } as const;
const { id: _, ...withoutId } = validRegistration;

const noLeader = new RegistryError('service_unavailable', 'There is no leader.', { retryAfterSeconds: 2 });
/** Closed connections are given up by grpc-js itself after about ten seconds, and with them the calls on them. */
const beforeTheLibraryMs = 7_000;

/** Longer than a test may take: what waits for it fails. */
const farAwayMs = 120_000;

const unknown = new RegistryError('outcome_unknown', 'It may have happened.');

useIdleClock();

test('a small compressed response cannot fill the memory', { timeout: 300_000 }, async () => {
  const zeros = gzipSync(Buffer.alloc(129 * 1024 * 1024), { level: 1 });
  const server = createServer((_, response) => response.writeHead(200, { 'content-encoding': 'gzip' }).end(zeros));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  // Without a time limit, because it takes long on a busy machine.
  const there = restTransport.connect(url);
  const tooLong = { message: expect.stringContaining('response of more than') };
  expect(await failureOf(there.dependencies())).toMatchObject(tooLong);
  expect(await failureOf(there.watch({})[Symbol.asyncIterator]().next())).toMatchObject(tooLong);
  server.close();
});

test('a body that does not end when its signal is aborted is not waited for', async () => {
  const body = new ReadableStream<Uint8Array>({ start: (controller) => controller.enqueue(Buffer.from('{')) });
  const end = new AbortController();
  const reading = [readText(new Response(body), end.signal), parseEvents(new ReadableStream(), end.signal).next()];
  setImmediate(() => end.abort(new Error('The time is up.')));
  for (const each of reading) expect(await failureOf(each)).toMatchObject({ message: 'The time is up.' });
});

test('nothing was sent to a server with a wrong certificate, or to a port that fetch blocks', async () => {
  const { privateKey: key, certificate: cert } = issuePeerCertificates(
    ['a secret of 32 characters or more.'],
    'cluster',
    'node-1',
  );
  const server = createTlsServer({ key, cert }).on('tlsClientError', () => {});
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  for (const url of [`https://127.0.0.1:${port}`, 'http://127.0.0.1:9']) {
    const there = restTransport.connect(url);
    expect(await failureOf(there.register(validRegistration))).toMatchObject({ code: 'service_unavailable' });
  }
  server.close();
});

describe.each(protocols)('over %s', (protocol) => {
  beforeAll(() => speak(protocol));

  test('the last attempt gets all the time that is left', async () => {
    const slow = await member();
    const letGo = slow.hold();
    const listed = clientOf([slow], { retries: 0 }).list({}, { timeoutMs: 4_000 });
    systemFacilities.after(2_500, letGo);
    expect(await listed).toEqual([]);
  });

  test('the option longPoll makes a read a long poll', async () => {
    const there = await member();
    const catalog = vi.spyOn(there.fake, 'catalog');
    await clientOf([there]).calls.catalog({}, { longPoll: { after: 7, waitMs: 1_000 } });
    expect(catalog.mock.calls[0]?.[1]?.longPoll).toMatchObject({ after: 7 });
  });

  describe('a client of several members', () => {
    test('goes on to the next where one is gone, and stays there', async () => {
      const [gone, there] = [await member(), await member()];
      await gone.die();
      const client = clientOf([gone, there]);
      for (let count = 0; count < 3; count++) await client.list({});
      expect(there.calls()).toHaveLength(3);
    });

    test('goes on to the next where one cannot answer, under the same request id', async () => {
      const [cut, whole] = [await member(), await member()];
      cut.fake.failure = noLeader;
      await clientOf([cut, whole]).register(validRegistration, { requestId: 'trace-1' });
      expect([...cut.calls(), ...whole.calls()].map(({ requestId }) => requestId)).toEqual(['trace-1', 'trace-1']);
    });

    test.each(['validation_error', 'service_not_found', 'service_gone', 'internal_error'] as const)(
      'tries no other member when the registry returned %s',
      async (code) => {
        const [first, second] = [await member(), await member()];
        first.fake.failure = new RegistryError(code, 'No.');
        expect(await failureOf(clientOf([first, second]).heartbeat(target))).toMatchObject({ code });
        expect(second.calls()).toEqual([]);
      },
    );

    test('asks each member once if all of them ask for time, and passes on their reason', async () => {
      const members = [await member(), await member()];
      for (const { fake } of members) fake.failure = noLeader;
      expect(await failureOf(clientOf(members, { timeoutMs: 1_000 }).heartbeat(target))).toMatchObject({ ...noLeader });
      expect(members.map(({ calls }) => calls().length)).toEqual([1, 1]);
    });

    test('sends at most 100 requests at once, and heartbeats without waiting for them', async () => {
      const there = await member();
      there.hold();
      const client = clientOf([there]);
      const ended = new AbortController();
      const enough = new Error('enough');
      const options = { signal: ended.signal, timeoutMs: 120_000 };
      const calls = Array.from({ length: 150 }, () => failureOf(client.list({}, options)));
      await there.fake.held(100);
      expect(await failureOf(client.list({}, { timeoutMs: 300 }))).toMatchObject({
        code: 'service_unavailable',
        message: expect.stringMatching(/^This client has too many requests in progress/),
      });
      expect(there.calls()).toHaveLength(100);
      const heartbeats = failureOf(client.calls.heartbeats([target], options));
      await there.fake.held(101);
      ended.abort(enough);
      expect(await Promise.all([heartbeats, ...calls])).toEqual(Array(151).fill(enough));
      expect(await failureOf(client.list({}, { timeoutMs: 300 }))).not.toMatchObject({
        message: expect.stringContaining('too many requests'),
      });
    });

    test('asks the next in time where one is silent', async () => {
      const [silent, there] = [await member(), await member()];
      silent.hold();
      expect(await clientOf([silent, there]).list({}, { timeoutMs: 2_000 })).toEqual([]);
    });

    test('watches at the next member if the first one serves no more watches', async () => {
      const [full, there] = [await member(), await member()];
      full.fake.watchFailure = new RegistryError('rate_limit_exceeded', 'Use another member.', {
        retryAfterSeconds: 1,
      });
      full.fake.watched = [];
      const client = clientOf([full, there]);
      const next = async () => {
        const ending = new AbortController();
        const watch = client.watch({}, { signal: ending.signal });
        try {
          return (await watch.next()).value;
        } finally {
          ending.abort();
        }
      };
      expect(await next()).toEqual({ type: 'progress', revision: 1 });
      there.fake.watchFailure = full.fake.watchFailure;
      there.fake.watched = [];
      expect(await failureOf(next())).toMatchObject({ code: 'rate_limit_exceeded' });
    });

    test('fails to begin a watch within its time, however long the member asks to wait', async () => {
      const busy = await member();
      busy.fake.watchFailure = new RegistryError('service_unavailable', 'No leader.', { retryAfterSeconds: 20 });
      busy.fake.watched = [];
      const began = idleMs();
      const failure = await failureOf(clientOf([busy]).watch({}, { timeoutMs: 500 }).next());
      expect(failure).toMatchObject({ code: 'service_unavailable', message: 'No leader.' });
      expect(idleMs() - began).toBeLessThan(5_000);
    });

    test('registers under one id, though the member that it asked dies in the middle', async () => {
      const registry = new FakeRegistry();
      const [dying, there] = [await member(registry), await member(registry)];
      const letGo = dying.hold();
      const registered = clientOf([dying, there]).register(withoutId);
      await dying.fake.held(1);
      await dying.die();
      await there.fake.held(2);
      letGo();
      const { id, lease_id } = await registered;
      expect(lease_id).toBe(1);
      expect((await registry.list({})).value.instances.map((each) => each.id)).toEqual([id]);
    });

    test('has deregistered what is not there any more after an attempt whose outcome it did not learn', async () => {
      const registry = new FakeRegistry();
      const [first, second] = [await member(registry), await member(registry)];
      const client = clientOf([first, second]);
      await client.register(validRegistration);
      registry.afterDeregistration = () => {
        throw unknown;
      };
      expect(await client.deregister(target)).toMatchObject({ message: expect.stringContaining('is deregistered') });
      expect(await failureOf(client.deregister(target))).toMatchObject({ code: 'service_not_found' });
    });

    test('may be given the same member twice, and an address where nothing answers', async () => {
      const silent = await TcpServer.listen((socket) => socket.resume());
      const there = await member();
      const client = clientOf([
        { address: `${protocol === 'REST' ? 'http://' : ''}127.0.0.1:${silent.port}` },
        there,
        there,
      ]);
      expect(await client.list({}, { timeoutMs: 2_000 })).toEqual([]);
      client.close();
      await silent.close();
    });
  });

  test('a client of one member repeats a call on a new connection if the present one was dropped', async () => {
    const there = await member();
    const client = clientOf([there]);
    await client.list({});
    there.forget();
    // The first of them can get a new connection by chance.
    for (let count = 0; count < 3; count++) expect(await client.list({}, { timeoutMs: 3_000 })).toEqual([]);
  });

  test.runIf(protocol === 'gRPC')(
    'a client keeps its connection if the member reports an unknown outcome',
    async () => {
      const there = await member();
      there.fake.failure = unknown;
      // The deadlines of grpc-js run in real time, and a call that misses its deadline rightly gets a new connection.
      const client = clientOf([there], { retries: 0, timeoutMs: farAwayMs });
      for (let count = 0; count < 3; count++) {
        expect(await failureOf(client.deregister(target))).toMatchObject({ code: 'outcome_unknown' });
      }
      expect(there.connections()).toBe(1);
    },
  );

  // An attempt that arrives late could undo a newer write.
  test.each<[string, (client: ReturnType<typeof clientOf>) => Promise<unknown>]>([
    ['an update', (client) => client.update({ ...target, version: '2.0.0' })],
    ['maintenance', (client) => client.setMaintenance({ ...target, draining: true })],
    ['a deregistration', (client) => client.deregister(target)],
  ])('all attempts at %s have the same idempotency key', async (_what, write) => {
    const first = await member();
    const second = await member();
    await second.fake.register(validRegistration);
    first.fake.failure = unknown;
    await write(clientOf([first, second]));
    const keysAt = ({ fake }: typeof first) => fake.seen.flatMap(({ idempotencyKey }) => idempotencyKey ?? []);
    expect(keysAt(first)).toHaveLength(1);
    expect(keysAt(second)).toEqual(keysAt(first));
  });

  describe('a call that no member answers', () => {
    test.each(['a write', 'a read'] as const)(
      'is %s that certainly did not happen where none is there',
      async (kind) => {
        const gone = await member();
        await gone.die();
        const client = clientOf([gone]);
        const call = kind === 'a read' ? client.list({}) : client.register(validRegistration);
        expect(await failureOf(call)).toMatchObject({ code: 'service_unavailable', retryAfterSeconds: 1 });
      },
    );

    test('is a write of unknown outcome where the member died with it', async () => {
      const dying = await member();
      dying.hold();
      const failed = failureOf(clientOf([dying]).register(validRegistration));
      await dying.fake.held(1);
      await dying.die();
      expect(await failed).toMatchObject({ code: 'outcome_unknown', retryable: true });
    });

    test('is a read that was not answered where the member died with it', async () => {
      const dying = await member();
      dying.hold();
      const failed = failureOf(clientOf([dying]).list({}));
      await dying.fake.held(1);
      await dying.die();
      expect(await failed).toMatchObject({ code: 'service_unavailable' });
    });

    test('ends in its time, with what is known of it', async () => {
      const silent = [await member(), await member()];
      for (const each of silent) each.hold();
      const client = clientOf(silent);
      expect(await failureOf(client.register(validRegistration, noTime))).toMatchObject({ code: 'outcome_unknown' });
      expect(await failureOf(client.list({}, noTime))).toMatchObject({ code: 'service_unavailable' });
      const impatient = clientOf(silent, noTime);
      expect(await failureOf(impatient.heartbeat(target))).toMatchObject({ code: 'outcome_unknown' });
    });

    test('has an unknown outcome when one member reported that and all others were unavailable', async () => {
      const [first, second] = [await member(), await member()];
      first.fake.failure = unknown;
      second.fake.failure = noLeader;
      expect(await failureOf(clientOf([first, second]).register(validRegistration))).toMatchObject({
        code: 'outcome_unknown',
        message: expect.stringContaining('same name and id again is safe'),
      });
    });
  });

  describe('a call with a signal', () => {
    const reason = new Error('the user left');

    test('that was given before fails with its reason and is not sent', async () => {
      const there = await member();
      expect(await failureOf(clientOf([there]).list({}, { signal: AbortSignal.abort(reason) }))).toBe(reason);
      expect(there.calls()).toEqual([]);
    });

    test('fails with its reason while a member has it, and asks no other', async () => {
      const [first, second] = [await member(), await member()];
      first.hold();
      const leaving = new AbortController();
      const call = { signal: leaving.signal, timeoutMs: farAwayMs };
      const failed = failureOf(clientOf([first, second]).register(validRegistration, call));
      await first.fake.held(1);
      leaving.abort(reason);
      expect(await failed).toBe(reason);
      expect(second.calls()).toEqual([]);
    });

    test('fails with its reason between two attempts, and makes no other', async () => {
      const there = await member();
      const leaving = new AbortController();
      there.fake.failure = noLeader;
      const failed = failureOf(clientOf([there]).list({}, { signal: leaving.signal }));
      while (there.calls().length === 0) await new Promise(setImmediate);
      leaving.abort(reason);
      expect(await failed).toBe(reason);
      expect(there.calls()).toHaveLength(1);
    });

    test('causes no warning if many calls share the signal, and leaves nothing on it', async () => {
      const there = await member();
      const client = clientOf([there]);
      const warnings: Error[] = [];
      const warned = (warning: Error) => warnings.push(warning);
      process.on('warning', warned);
      const { signal } = new AbortController();
      const calls = () => Array.from({ length: 15 }, () => client.list({}, { signal }));
      await Promise.all(calls());
      expect(getEventListeners(signal, 'abort')).toEqual([]);
      await new Promise(setImmediate);
      process.off('warning', warned);
      expect(warnings).toEqual([]);
    });
  });

  describe('a client that is closed', () => {
    test(
      'ends the calls under way: a read as unanswered, a write as of unknown outcome',
      async () => {
        const there = await member();
        there.hold();
        const client = clientOf([there], { timeoutMs: farAwayMs });
        const failed = [failureOf(client.list({})), failureOf(client.register(validRegistration))];
        await there.fake.held(2);
        client.close();
        expect(await Promise.all(failed)).toMatchObject([
          { code: 'client_closed', message: 'This client is closed.' },
          { code: 'outcome_unknown' },
        ]);
      },
      beforeTheLibraryMs,
    );

    test.each([false, true])('ends a watch without an error; has the watch begun: %s', async (hasBegun) => {
      const there = await member();
      const client = clientOf([there], { timeoutMs: farAwayMs });
      const watch = client.watch({ initial: true });
      if (hasBegun) await watch.next();
      const last = watch.next();
      client.close();
      expect(await last).toEqual({ done: true, value: undefined });
    });

    test('takes no others, and may be closed again', async () => {
      const there = await member();
      const client = clientOf([there]);
      client.close();
      client.close();
      for (const call of [
        client.register(validRegistration),
        client.watch().next(),
        client.waitFor(['billing']),
        client.follow().ready(),
      ]) {
        expect(await failureOf(call)).toMatchObject({
          code: 'client_closed',
          message: 'This client is closed.',
          retryable: false,
        });
      }
      expect(there.calls()).toEqual([]);
    });
  });
});

test('a gRPC client at the REST port names the right port', async () => {
  speak('REST');
  const { address } = await member();
  speak('gRPC');
  const failed = failureOf(clientOf([{ address: address.replace('http://', '') }]).list());
  expect(await failed).toMatchObject({ message: expect.stringContaining('gRPC has port 8502 by default') });
});

test('a gRPC client finds a member again whose name has another address, and requests no DNS TXT records', async () => {
  speak('gRPC');
  const there = await member();
  const lookUp = vi.spyOn(dns, 'lookup').mockResolvedValue([{ address: '127.0.0.1', family: 4 }] as never);
  // Nothing listens there.
  lookUp.mockResolvedValueOnce([{ address: '127.0.0.2', family: 4 }] as never);
  const texts = vi.spyOn(dns, 'resolveTxt');
  const client = clientOf([{ address: there.address.replace('127.0.0.1', 'node-1.test') }], { retries: 1_000 });
  // The library would look up the name after 30 s.
  expect(await client.list({}, { timeoutMs: 20_000 })).toEqual([]);
  expect(texts).not.toHaveBeenCalled();
  vi.restoreAllMocks();
});
