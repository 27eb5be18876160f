import dns from 'node:dns';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { sendWithNode } from '../../../src/client/rest/node-client.ts';
import { request } from '../../../src/client/rest/requests.ts';

/** The lookups that occupy a thread. They all fail when the test ends. */
let running: string[];
let ending: PromiseWithResolvers<never>;
/** The names for which the name server was asked directly. It answers only for those that begin with "quick". */
let asked: string[];

beforeEach(() => {
  [running, asked, ending] = [[], [], Promise.withResolvers()];
  ending.promise.catch(() => {});
  const look = (host: string) => {
    running.push(host);
    return ending.promise;
  };
  vi.spyOn(dns.promises, 'lookup').mockImplementation(look);
  vi.spyOn(dns, 'lookup').mockImplementation(((host: string, _options: object, answer: () => void) =>
    look(host).catch(answer)) as never);
  vi.spyOn(dns.promises.Resolver.prototype, 'resolve4').mockImplementation((async (host: string) => {
    asked.push(host);
    if (!host.startsWith('quick')) throw Object.assign(new Error('no answer'), { code: 'ETIMEOUT' });
  }) as never);
});
afterEach(() => vi.restoreAllMocks());

const get = { method: 'GET', path: '/' } as const;

test.each<[string, (host: string) => Promise<unknown>]>([
  ['fetch', (host) => request(`http://${host}:8500`, get, {})],
  ['node:http', (host) => request(`http://${host}:8500`, get, { httpClient: sendWithNode })],
  [
    'gRPC',
    async (host) => {
      using client = new GrpcClient(`${host}:8502`, { retries: 0 });
      await client.list({}, { timeoutMs: 60_000 });
    },
  ],
])(
  'with %s, the slow names of members share one thread, and a quick name does not wait for it',
  async (_kind, call) => {
    const calls = [call('a.test')];
    await expect.poll(() => running).toEqual(['a.test']);
    const all = Promise.allSettled([...calls, ...['a.test', 'b.test', 'c.test', 'b.test', 'quick.test'].map(call)]);
    try {
      await expect.poll(() => asked.toSorted()).toEqual(['b.test', 'c.test', 'quick.test']);
      expect(running).toEqual(['a.test', 'quick.test']);
    } finally {
      ending.reject(Object.assign(new Error('no answer'), { code: 'EAI_AGAIN' }));
      await all;
    }
    expect(new Set(running)).toEqual(new Set(['a.test', 'b.test', 'c.test', 'quick.test']));
  },
);
