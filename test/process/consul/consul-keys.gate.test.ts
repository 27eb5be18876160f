import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { sendRaw, transactionOf } from '../../server/api/consul/key-requests.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { comparableStore, type KeyRequest, randomLockRequest, randomRequest } from './key-calls.ts';
import { consulProgram, type RealConsul, startConsul } from './real-consul.ts';

describe.skipIf(!consulProgram)("Consul's keys in a cluster of three members", () => {
  let consul: RealConsul;
  let cluster: Cluster;

  beforeAll(async () => {
    consul = await startConsul();
    cluster = await Cluster.start();
  });

  afterAll(() => Promise.all([consul?.stop(), cluster?.stop()]));

  test('consul kv puts, gets, exports, deletes and imports', async () => {
    const kv = async (member: number, ...args: string[]) =>
      (await promisify(execFile)(consulProgram, ['kv', ...args], { env: { CONSUL_HTTP_ADDR: cluster.url(member) } }))
        .stdout;
    await kv(0, 'put', '-flags=16210313421097356768', 'config/web/colour', 'blue');
    await kv(1, 'put', 'config/web/');
    expect(await kv(2, 'get', 'config/web/colour')).toBe('blue\n');
    const exported = await kv(1, 'export', 'config/');
    expect(exported).toContain('16210313421097356768');
    await kv(2, 'delete', '-recurse', 'config/');
    await expect(kv(0, 'get', 'config/web/colour')).rejects.toThrow('No key exists');
    await kv(0, 'import', exported);
    expect(await kv(2, 'export', 'config/')).toBe(exported);
  });

  test('random requests get the same responses as from the real Consul', async () => {
    const random = new SimulatedRandom('keys');
    const [real, own] = [comparableStore(consul.url), comparableStore(cluster.url(1))];
    for (let count = 0; count < (isLongRun ? 250 : 100); count++) {
      const request = randomRequest(random);
      const [expected, actual] = await Promise.all([real(request), own(request)]);
      expect(actual, `request ${count}: ${JSON.stringify(request)}`).toEqual(expected);
    }
  });

  test('random requests with sessions get the same responses as from the real Consul', async () => {
    const random = new SimulatedRandom(`locks ${process.env.CONSUL_SEEDS ?? ''}`);
    const [real, own] = [comparableStore(consul.url), comparableStore(cluster.url(1))];
    const requests: KeyRequest[] = [];
    const outcomes = new Set<string>();
    while (requests.length < 75 * Number(process.env.CONSUL_SEEDS ?? (isLongRun ? 4 : 1))) {
      const request = randomLockRequest(random);
      requests.push(request);
      const story = JSON.stringify(requests.slice(-4));
      const [expected, actual] = await Promise.all([real(request), own(request)]);
      expect(actual, story).toEqual(expected);
      if (request.path.includes('acquire')) outcomes.add(String(actual.json ?? actual.status));
      if (request.method === 'GET') continue;
      const read = { key: request.key, method: 'GET', path: 'kv/l/?recurse' };
      expect(await own(read), story).toEqual(await real(read));
    }
    expect([...outcomes].sort()).toEqual(['500', 'false', 'true']);
  });

  // This test comes last, because it ends the majority.
  test('a transaction with ?stale reads without a majority', async () => {
    await sendRaw(cluster.url(0), 'PUT', 'kv/kept', 'x');
    expect((await sendRaw(cluster.url(0), 'GET', 'kv/kept')).status).toBe(200);
    await Promise.all([cluster.kill(1), cluster.kill(2)]);
    const response = await waitFor(
      async () => {
        const read = await sendRaw(cluster.url(0), 'PUT', 'txn?stale', transactionOf({ Verb: 'get', Key: 'kept' }));
        return read.headers['x-consul-knownleader'] === 'true' ? undefined : read;
      },
      { what: 'the loss of the leader' },
    );
    expect(response.status).toBe(200);
    expect(JSON.parse(response.text)).toMatchObject({ Results: [{ KV: { Value: 'eA==' } }], KnownLeader: false });
  });
});
