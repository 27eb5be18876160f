import { once } from 'node:events';
import http2 from 'node:http2';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ServerCall } from '../../../src/api/grpc/protocol/server-call.ts';
import { receiveTurns } from '../../../src/api/receive-turns.ts';
import { RequestTurns, turnToBegin, turnToSearch } from '../../../src/api/request-turns.ts';
import { ManifestClient } from '../../../src/client/grpc/index.ts';
import { type GrpcFaceUnderTest, type RestFace, startGrpc, startInside } from '../faces.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { RawClient, requestBeside } from '../grpc/grpc-calls.ts';
import { slowTurns } from '../slow-turns.ts';

test('requests that arrive together begin in order, for a limited time in each turn of the event loop', async () => {
  let nowMs = 0;
  let endTurn = () => {};
  const after = (_delayMs: number, callback: () => void) => {
    endTurn = callback;
    return () => {};
  };
  const turns = new RequestTurns({ monotonicMs: () => nowMs, wallMs: () => 0, after }, 5);
  const begun: number[] = [];
  for (let i = 0; i < 7; i++) {
    void turns.next('client').then(async () => {
      begun.push(i);
      await null;
      nowMs += 2;
    });
  }
  for (const expected of [[0, 1, 2], [3, 4, 5], [6]]) {
    await new Promise((resolve) => setImmediate(resolve));
    expect(begun.splice(0)).toEqual(expected);
    endTurn();
  }
});

test('clients take turns to begin requests', async () => {
  const turns = new RequestTurns({ monotonicMs: () => 0, wallMs: () => 0, after: () => () => {} });
  const begun: string[] = [];
  const requests = ['busy', 'busy', 'busy', 'other'].map((client) => turns.next(client).then(() => begun.push(client)));
  await Promise.all(requests);
  expect(begun).toEqual(['busy', 'busy', 'other', 'busy']);
});

test('reads that get the same result at once are responded to in different turns', async () => {
  const { fake, url, close } = await startInside();
  let sent = 0;
  let most = 0;
  const result = await fake.overview();
  // Read once for each response.
  const leader = () => {
    most = Math.max(most, ++sent);
    return null;
  };
  const shared = Object.defineProperty({ ...result }, 'leader', { get: leader });
  let publish = () => {};
  const published = new Promise<typeof result>((resolve) => {
    publish = () => resolve(shared);
  });
  const overview = vi.spyOn(fake, 'overview').mockReturnValue(published);
  const responses = Array.from({ length: 5 }, () => fetch(`${url}/v1/overview`).then(({ status }) => status));
  await vi.waitFor(() => expect(overview).toHaveBeenCalledTimes(5), { timeout: 5_000 });
  const endSlowTurns = slowTurns(() => {
    sent = 0;
  });
  publish();
  expect(await Promise.all(responses)).toEqual([200, 200, 200, 200, 200]);
  endSlowTurns();
  await close();
  expect(most).toBe(1);
});

test('reads over gRPC that get the same result at once are responded to in different turns', async () => {
  const { address, fake, close } = await startGrpc();
  const client = new RawClient(address);
  const result = await fake.overview();
  let publish = () => {};
  const published = new Promise<typeof result>((resolve) => {
    publish = () => resolve(result);
  });
  const overview = vi.spyOn(fake, 'overview').mockReturnValue(published);
  const calls = Array.from({ length: 5 }, () => client.call('manifest.v1.Registry/GetOverview', {}));
  await vi.waitFor(() => expect(overview).toHaveBeenCalledTimes(5), { timeout: 5_000 });
  const { most, end } = countStatuses();
  publish();
  expect((await Promise.all(calls)).filter((answer) => 'response' in answer)).toHaveLength(5);
  end();
  client.close();
  await close();
  expect(most()).toBe(1);
});

test.each(['REST', 'gRPC'])(
  'searches over %s that are up to date at once begin in different turns',
  async (protocol) => {
    const rest = await startInside();
    const grpc = await startGrpc();
    const client = new RawClient(grpc.address);
    const { fake } = protocol === 'REST' ? rest : grpc;
    const result = await fake.list({});
    let begun = 0;
    let most = 0;
    let publish = () => {};
    const published = new Promise<void>((resolve) => {
      publish = resolve;
    });
    const list = vi.spyOn(fake, 'list').mockImplementation(async (_query, options) => {
      await published;
      await options?.turn?.();
      most = Math.max(most, ++begun);
      return result;
    });
    const searches = Array.from({ length: 5 }, () =>
      protocol === 'REST' ? fetch(`${rest.url}/v1/services`) : client.call('manifest.v1.Registry/ListServices', {}),
    );
    await vi.waitFor(() => expect(list).toHaveBeenCalledTimes(5), { timeout: 5_000 });
    const endSlowTurns = slowTurns(() => {
      begun = 0;
    });
    publish();
    await Promise.all(searches);
    endSlowTurns();
    client.close();
    await rest.close();
    await grpc.close();
    expect(most).toBe(1);
  },
);

test.each(['REST', 'gRPC'])('reads of one service over %s do not wait for searches', async (protocol) => {
  const rest = await startInside();
  const grpc = await startGrpc();
  const client = new RawClient(grpc.address);
  const { fake } = protocol === 'REST' ? rest : grpc;
  const { getInstances } = fake;
  vi.spyOn(fake, 'getInstances').mockImplementation(async (name, filter, options) => {
    await options?.turn?.(true);
    return getInstances.call(fake, name, filter);
  });
  const endSlowTurns = slowTurns(() => {});
  const count = 20_000;
  let begun = 0;
  const searches = Array.from({ length: count }, (_, i) => turnToSearch(`client-${i}`).then(() => begun++));
  await (protocol === 'REST'
    ? fetch(`${rest.url}/v1/services/web/instances`)
    : client.call('manifest.v1.Registry/GetService', { name: 'web' }));
  expect(begun).toBeLessThan(count);
  endSlowTurns();
  await Promise.all(searches);
  client.close();
  await rest.close();
  await grpc.close();
});

/** Counts how many gRPC calls end in one turn of the event loop, which has time for one. */
function countStatuses() {
  let ended = 0;
  let most = 0;
  const { sendStatus } = ServerCall.prototype;
  const statuses = vi.spyOn(ServerCall.prototype, 'sendStatus').mockImplementation(function (this: ServerCall, status) {
    most = Math.max(most, ++ended);
    sendStatus.call(this, status);
  });
  onTestFinished(() => statuses.mockRestore());
  const endSlowTurns = slowTurns(() => {
    ended = 0;
  });
  const end = () => {
    endSlowTurns();
    expect(statuses).toHaveBeenCalledTimes(5);
  };
  return { most: () => most, end };
}

test('calls with the same deadline end in different turns', async () => {
  const { address, close } = await startGrpc();
  const { most, end } = countStatuses();
  const session = http2.connect(`http://${address}`);
  const calls = Array.from({ length: 5 }, () =>
    requestBeside(session, 'manifest.v1.Registry/GetService', { 'grpc-timeout': '300m' }).resume(),
  );
  await Promise.all(calls.map((call) => once(call, 'close')));
  end();
  session.destroy();
  await close();
  expect(most()).toBe(1);
});

describe('when each request takes longer than a turn of the event loop has for them', () => {
  let rest: RestFace;
  let grpc: GrpcFaceUnderTest;
  let client: RawClient;
  let watcher: ManifestClient;
  /** Calls of the registry in the current turn of the event loop, and the most in one turn. */
  let begun = 0;
  let most = 0;
  let endSlowTurns: () => void;

  beforeEach(async () => {
    rest = await startInside();
    grpc = await startGrpc({}, rest.fake);
    client = new RawClient(grpc.address);
    watcher = new ManifestClient([grpc.address]);
    begun = most = 0;
    for (const method of ['register', 'list', 'getInstances', 'watch', 'heartbeat', 'figures'] as const) {
      const call = rest.fake[method].bind(rest.fake) as (...args: unknown[]) => never;
      vi.spyOn(rest.fake, method).mockImplementation((...args: unknown[]) => {
        most = Math.max(most, ++begun);
        return call(...args);
      });
    }
    endSlowTurns = slowTurns(() => {
      begun = 0;
    });
  });

  afterEach(async () => {
    endSlowTurns();
    vi.restoreAllMocks();
    client.close();
    await watcher.close();
    await rest.close();
    await grpc.close();
  });

  /** Otherwise, requests would also be received in different turns. */
  const receiveAtOnce = () => vi.spyOn(receiveTurns, 'hasTime').mockReturnValue(true);
  const count = 20;
  const together = (send: (i: number) => Promise<unknown>) =>
    Promise.all(Array.from({ length: count }, (_, i) => send(i)));
  const registration = (i: number) => ({ name: 'web', id: `i-${i}`, version: '1.0.0', interfaces: { CLI: 'web' } });

  const first = (events: AsyncIterable<unknown>) => events[Symbol.asyncIterator]().next();
  const post = (url: string, body: object) =>
    fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });

  test.each([
    ['queries', (i: number) => client.call('manifest.v1.Registry/ListServices', { filter: { version: `^${i}` } })],
    [
      'long polls',
      (i: number) =>
        client.call('manifest.v1.Registry/ListServices', { filter: { version: `^${i}` }, after_revision: 0 }),
    ],
    [
      'queries in one service',
      (i: number) => client.call('manifest.v1.Registry/GetService', { name: 'web', filter: { version: `^${i}` } }),
    ],
    ['registrations', (i: number) => client.call('manifest.v1.Registry/Register', registration(i))],
    ['REST queries', (i: number) => fetch(`${rest.url}/v1/services?version=^${i}`)],
    ['REST long polls', (i: number) => fetch(`${rest.url}/v1/services?version=^${i}&index=0`)],
    ['watches', (i: number) => first(watcher.watch({ version: `^${i}` }))],
    ['REST registrations', (i: number) => post(`${rest.url}/v1/services`, registration(i))],
    ['requests for monitoring', () => client.call('manifest.v1.Cluster/Figures', {})],
    ['REST requests for monitoring', () => fetch(`${rest.url}/v1/cluster/figures`)],
  ])('%s begin in different turns', async (_what, send) => {
    receiveAtOnce();
    await together(send);
    // Now that all connections are open, the requests arrive in the same turn.
    await together(send);
    expect(most).toBe(1);
  });

  test.each([
    ['REST', (i: number) => post(`${rest.url}/v1/services`, registration(i))],
    ['gRPC', (i: number) => client.call('manifest.v1.Registry/Register', registration(i))],
  ])('a registration over %s that waits for its turn keeps the time of its arrival', async (_api, send) => {
    await together(send);
    const waitsMs: number[] = [];
    vi.mocked(rest.fake.register).mockImplementation((input, options = {}) => {
      waitsMs.push(performance.now() - (options.arrivedMs ?? Number.NaN));
      return FakeRegistry.prototype.register.call(rest.fake, input, options);
    });
    await together(send);
    // Each turn of the others takes 10 ms or more.
    expect(waitsMs.at(-1)).toBeGreaterThan(5 * count);
  });

  test('large batches of heartbeats are parsed in different turns', async () => {
    await together(async () => {
      await turnToBegin('heartbeat', 'client', 100_000);
      most = Math.max(most, ++begun);
    });
    expect(most).toBe(1);
  });

  test('heartbeats do not wait', async () => {
    receiveAtOnce();
    await together((i) => client.call('manifest.v1.Registry/Register', registration(i)));
    most = 0;
    await together((i) => client.call('manifest.v1.Registry/Heartbeat', { name: 'web', id: `i-${i}` }));
    expect(most).toBeGreaterThan(1);
  });
});
