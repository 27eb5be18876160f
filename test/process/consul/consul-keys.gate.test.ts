import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster, patientRequests } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { sendRaw, transactionOf } from '../../server/api/consul/key-requests.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { consulProgram, type RealConsul, startConsul } from './real-consul.ts';

/** Each store counts its own indexes, so a request has this number in place of the current index of its key. */
const current = '987654321';

interface KeyRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
  readonly key: string;
}

function randomRequest(random: SimulatedRandom): KeyRequest {
  const key = random.pick(['r', 'r/', 'r/a', 'r/a/1', 'r/a/2', 'rx', 'r/ü', 'r/%', 'r/😀', 'r/\uffee']);
  const path = `kv/${encodeURI(key)}`;
  const body = random.pick(['', 'x', '{']);
  const index = random.pick(['0', '1', current, current]);
  const step = () => ({
    Verb: random.pick('set set cas get get-tree delete delete-cas delete-tree check-index check-not-exists'.split(' ')),
    Key: random.pick([key, key, 'r/a']),
    Value: btoa(body),
    Flags: random.pick([0, 3]),
  });
  const query = (...queries: string[]) => path + random.pick(queries);
  return random.pick<KeyRequest>([
    { key, method: 'PUT', path: query('', '?flags=16210313421097356768', `?cas=${index}`), body },
    { key, method: 'PUT', path: query('', '', '?cas=0&acquire=a'), body },
    // Only reads are compared for these paths, because Manifest refuses the writes that Consul redirects.
    { key, method: 'GET', path: query('//b', '/../b') },
    { key, method: 'GET', path: query('', '?raw', '?recurse', '?recurse&raw', '?keys', '?keys&separator=/') },
    { key, method: 'DELETE', path: query('', '?recurse', `?cas=${index}`, '?cas=1&recurse') },
    { key, method: 'PUT', path: 'txn', body: transactionOf({ ...step(), Key: key, Index: Number(index) }, step()) },
  ]);
}

/** Each store creates its own session ids, so requests name a session by one of these words. */
const sessionNames = ['SESSION0', 'SESSION1', 'SESSION2'];
const endedSession = '00000000-0000-0000-0000-000000000000';

/** Only this key gets plain writes. They reset its `LockIndex` in Consul but not in Manifest, so that field is ignored. */
const overwrittenKey = 'l/b';

function randomLockRequest(random: SimulatedRandom): KeyRequest {
  const key = random.pick(['l/a', overwrittenKey]);
  const cas = random.pick(['', `?cas=${current}`]);
  const session = random.pick(sessionNames);
  const body = random.pick(['', 'x']);
  const Verb = () => random.pick('lock lock unlock check-session get delete'.split(' '));
  const step = () => ({ Verb: Verb(), Key: key, Value: btoa(body), Session: random.pick([session, 'SESSION0']) });
  const put = (path: string, sent = body) => ({ key, method: 'PUT', path, body: sent });
  const get = (path: string) => ({ key, method: 'GET', path });
  const created = {
    Name: session,
    TTL: random.pick(['1h', '600.0s', '1h', '9s', '25h', 'soon', 15]),
    // Without a lock delay, the responses do not depend on time.
    LockDelay: random.pick([0, '0s']),
    Behavior: random.pick(['', 'release', 'delete', 'delete', 'other']),
    ...random.pick([{}, {}, { Checks: [] }, { NodeChecks: [] }, { Checks: ['absent'] }, { Unknown: 1 }]),
  };
  return random.pick<KeyRequest>([
    ...[1, 2, 3].map(() => put('session/create', JSON.stringify(created))),
    ...['acquire', 'acquire', 'flags=3&acquire', 'release'].map((name) => put(`kv/${key}?${name}=${session}`)),
    put(`session/${random.pick(['renew', 'destroy'])}/${session}`, ''),
    get(random.pick([`session/info/${session}`, 'session/list', 'session/node/absent'])),
    { key, method: 'DELETE', path: `kv/${key}${cas}` },
    { ...put(`kv/${overwrittenKey}${cas}`, String(random.integer(1e9))), key: overwrittenKey },
    put('txn', transactionOf(step(), step())),
    put('txn', transactionOf(step())),
  ]);
}

/** Replaces each index and id by the order of its first appearance, and omits the wording of errors and the names of nodes. */
function comparableStore(url: string) {
  const seen = new Map<string, number>();
  const rankOf = (index: string) => String(seen.get(index) ?? seen.set(index, seen.size).get(index));
  const ids = new Map<string, string>();
  const withIds = (text: string) => text.replace(/(?<!"Name":")SESSION\d/g, (name) => ids.get(name) ?? endedSession);
  return async ({ method, path, body = '', key }: KeyRequest) => {
    const { text: entry } = await sendRaw(url, 'GET', `kv/${encodeURI(key)}`);
    const index = /"ModifyIndex": ?(\d+)/.exec(entry)?.[1] ?? '2';
    const filled = (text: string) => withIds(text.replace(current, index));
    const response = await sendRaw(url, method, filled(path), filled(body));
    const { status, headers } = response;
    if (path === 'session/create' && status === 200) ids.set(JSON.parse(body).Name, JSON.parse(response.text).ID);
    // Consul sorts sessions by their random ids.
    if (path === 'session/list') return { status, count: JSON.parse(response.text).length };
    // For a step that changes nothing, Consul 1.7.3 reports a ModifyIndex that it does not store. Later reads compare the stored one.
    const reported =
      path === 'txn' ? response.text.replace(/"ModifyIndex": ?\d+/g, '"ModifyIndex":null') : response.text;
    const text = reported
      .replace(/(?<="(?:Create|Modify)Index": ?)\d+/g, rankOf)
      .replace(/[\da-f]{8}-[\da-f-]{27}/g, rankOf)
      .replace(/(?<="Flags": ?)\d+/g, '"$&"');
    if (!headers['content-type']?.includes('json'))
      return { status, to: headers.location, raw: status === 200 && text };
    const json = JSON.parse(text, (name, value) => {
      if (name === 'What' || name === 'Node') return undefined;
      return value?.Key === overwrittenKey ? { ...value, LockIndex: null } : value;
    });
    return { status, json };
  };
}

describe.skipIf(!consulProgram)("Consul's keys in a cluster of three members", () => {
  let consul: RealConsul;
  let cluster: Cluster;

  beforeAll(async () => {
    consul = await startConsul();
    cluster = await Cluster.start({ env: patientRequests });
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
      { what: 'the loss of the leader', timeoutMs: 30_000 },
    );
    expect(response.status).toBe(200);
    expect(JSON.parse(response.text)).toMatchObject({ Results: [{ KV: { Value: 'eA==' } }], KnownLeader: false });
  });
});
