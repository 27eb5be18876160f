import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { call, registration } from '../../../harness/rest.ts';
import { stopRealTime } from '../../../virtual-time.ts';

/** No check here is probed. */

let registry: TestRegistry;

beforeAll(async () => {
  registry = await startTestRegistry();
});

afterAll(() => registry.close());

const get = (path: string) => call(registry.url, 'GET', `/v1/${path}`);
const read = async (path: string) => (await get(path)).body;
const put = (path: string, body?: unknown) => call(registry.url, 'PUT', `/v1/agent/${path}`, body);
const indexOf = async (path: string) => Number((await get(path)).headers['x-consul-index']);

async function write(path: string, body?: unknown): Promise<void> {
  expect(await put(path, body)).toMatchObject({ status: 200, body: '' });
}

const register = (Name: string, more: object = {}) => write('service/register', { Name, Port: 80, ...more });
const ttl = { Check: { TTL: '10m', Status: 'passing' } };

describe('indexes', () => {
  test('are never 0, and move only with a change of what is read', async () => {
    const paths = ['health/service/counted', 'catalog/services', 'health/state/any'];
    let before = await Promise.all(paths.map(indexOf));
    expect(Math.min(...before)).toBeGreaterThan(0);
    const moves = async (change: Promise<void>) => {
      await change;
      const after = await Promise.all(paths.map(indexOf));
      const signs = after.map((index, at) => Math.sign(index - (before[at] ?? 0)));
      before = after;
      return signs;
    };
    expect(await moves(register('counted', ttl))).toEqual([1, 1, 1]);
    expect(await moves(register('counted', ttl))).toEqual([0, 0, 0]);
    expect(await moves(write('check/pass/service:counted?note=again'))).toEqual([0, 0, 0]);
    expect(await moves(write('check/fail/service:counted'))).toEqual([1, 0, 1]);
    expect(await moves(register('another'))).toEqual([0, 1, 1]);
    expect(await moves(register('counted', { ID: 'second' }))).toEqual([1, 1, 1]);
    expect(await moves(write('service/deregister/second'))).toEqual([1, 1, 1]);
    expect(await moves(write('service/deregister/counted'))).toEqual([1, 1, 1]);
  });

  test.each(['health/service/held?passing', 'catalog/service/held?stale', 'health/state/any?', 'catalog/services?'])(
    '%s blocks until its next change',
    async (path) => {
      await register('held');
      const index = await indexOf(path);
      const held = get(`${path}&index=${index}`);
      // A later query has waited and ended meanwhile.
      expect(await indexOf(`${path}&index=${index}&wait=50ms`)).toBe(index);
      await write('service/deregister/held');
      expect(Number((await held).headers['x-consul-index'])).toBeGreaterThan(index);
    },
  );

  test('are not what agent/service/ID waits for: it blocks while the service has the given hash', async () => {
    await register('hashed', ttl);
    const { ContentHash } = await read('agent/service/hashed');
    const path = `agent/service/hashed?hash=${ContentHash}`;
    const held = get(path);
    await write('check/fail/service:hashed');
    await register('unrelated');
    expect(await read(`${path}&wait=50ms`)).toMatchObject({ ContentHash, Port: 80 });
    await register('hashed', { Port: 81 });
    const changed = (await held).body;
    expect([changed.Port, (await read(path)).Port]).toEqual([81, 81]);

    const untilRemoved = get(`agent/service/hashed?hash=${changed.ContentHash}`);
    await write('service/deregister/hashed');
    expect([(await untilRemoved).status, (await get(`${path}&wait=10`)).status]).toEqual([404, 400]);
  });

  test('have at most the 14 digits that Lua prints, in headers and in bodies', async () => {
    await register('short', ttl);
    const index = await indexOf('health/service/short');
    expect(index).toBeLessThan(1e14);
    const paths = ['health/service/short', 'health/checks/short', 'catalog/service/short', 'agent/service/short'];
    for (const path of paths) {
      const shown = JSON.stringify(await read(path)).match(/(?<=(Create|Modify)Index":)\d+/g) ?? [];
      expect(Math.max(...shown.map(Number)), path).toBe(index);
    }
  });

  test('of an earlier cluster with the same changes return at once', async () => {
    const path = '/v1/health/service/web';
    const indexes: number[] = [];
    for (const Port of [80, 81]) {
      const own = await startTestRegistry();
      onTestFinished(() => own.close());
      await call(own.url, 'PUT', '/v1/agent/service/register', { Name: 'web', Port });
      const { body, headers } = await call(own.url, 'GET', `${path}?index=${indexes[0] ?? 0}`);
      expect(body).toMatchObject([{ Service: { Port } }]);
      indexes.push(Number(headers['x-consul-index']));
    }
    expect(indexes[0]).not.toBe(indexes[1]);
  });

  test('0, an old one and one from the future return at once', async () => {
    await register('prompt');
    const index = await indexOf('health/service/prompt');
    const ofEarlierRelease = ['179852041472188', '1.7985204147219e%2B14', '1.7985204147219e+14'];
    for (const given of [0, index - 1, index + 1e6, '18446744073709551615', ...ofEarlierRelease]) {
      expect(await get(`health/service/prompt?index=${given}`)).toMatchObject({
        headers: { 'x-consul-index': String(index), 'x-consul-knownleader': 'true', 'x-consul-lastcontact': '0' },
        body: [{ Service: { ID: 'prompt' } }],
      });
    }
  });

  test.each([
    ['kv/fabio/config?recurse', 404, ''],
    ['kv/?keys', 200, []],
    ['event/list?', 200, []],
    ['session/list?', 200, []],
    ['query?', 200, []],
  ])('%s is empty, and blocks', async (path, status, body) => {
    const index = await indexOf(path);
    const startMs = performance.now();
    const headers = { 'x-consul-index': String(index) };
    expect(await get(`${path}&index=${index}&wait=200ms`)).toMatchObject({ status, body, headers });
    expect(performance.now() - startMs).toBeGreaterThan(150);
  });
});

describe('refusals are plain text, and change nothing', () => {
  const service = (more: object) => JSON.stringify({ Name: 'kept', ...more });
  const ttls = [{ TTL: '1m' }, { TTL: '2m' }];

  async function expectRefusal(method: string, path: string, body: string | null, status: number, text: string) {
    await register('kept', ttl);
    const before = await indexOf('health/state/any');
    const response = await fetch(`${registry.url}/v1/${path}`, { method, body });
    expect([response.status, await response.text()]).toEqual([status, expect.stringContaining(text)]);
    expect(response.headers.get('content-type')).toBe('text/plain; charset=utf-8');
    expect(await indexOf('health/state/any')).toBe(before);
  }

  test.each([
    ['', 400, 'must be a JSON object'],
    ['{"Name": "kept"', 400, 'not valid JSON'],
    ['[]', 400, 'must be a JSON object'],
    ['{}', 400, 'Missing service name'],
    ['{"Name": "kept", "Meta": {"__proto__": "a"}}', 400, '__proto__'],
    ['{"Name": "\\ud800"}', 400, 'valid Unicode'],
    [service({ Port: { toString: 1 } }), 400, 'Port must be a whole number'],
    [service({ Tags: 'a' }), 400, 'Tags must be an array'],
    [service({ Tags: ['x'.repeat(65_400)] }), 413, 'bytes'],
    [service({ Checks: [{ TTL: 'soon' }] }), 400, 'Checks.0.TTL must be a duration'],
    [service({ Check: { TTL: '10ms' } }), 400, 'ttl-min'],
    [service({ Check: { TTL: '25h' } }), 400, 'ttl-max'],
    [service({ Checks: ttls }), 400, 'ttl only once'],
    [service({ Check: { Args: ['true'], Interval: '1s' } }), 400, 'Args is not supported'],
    [service({ Check: { AliasService: 'a' } }), 400, 'AliasService is not supported'],
    [service({ ID: 'other', Check: { CheckID: 'service:kept', TTL: '1m' } }), 400, 'Choose another CheckID'],
    [service({ Kind: 'connect-proxy' }), 501, 'no service mesh'],
    [service({ Connect: { SidecarService: {} } }), 501, 'no service mesh'],
    [service({ Name: 'Manifest' }), 403, 'Permission denied'],
  ])('of registration %#', (body, status, text) => expectRefusal('PUT', 'agent/service/register', body, status, text));

  test.each([
    ['PUT', 'agent/check/update/service:kept', '{"Status": "fine"}', 400, 'Invalid check status'],
    ['PUT', 'agent/check/register', '{"Name": "disk", "TTL": "1m"}', 501, 'Set ServiceID'],
    ['PUT', 'agent/check/register', '{"Name": "a", "TTL": "1m", "ServiceID": "x"}', 404, 'Unknown service ID "x"'],
    ['PUT', 'agent/check/pass/kept', null, 404, 'Unknown check ID "kept". Ensure that the check ID is passed'],
    ['PUT', 'agent/service/maintenance/kept', null, 400, 'Missing value for enable'],
    ['PUT', 'agent/service/deregister/kept?agent=a+b', null, 400, 'Invalid value for ?agent'],
    ['GET', 'agent/service/deregister/kept', null, 405, 'Use PUT'],
    ['GET', 'agent/check/fail/service:kept', null, 405, 'Use PUT'],
    ['POST', 'health/service/kept', '{}', 405, 'Use GET'],
    ['GET', 'health/service/kept?dc=other', null, 500, 'No path to datacenter'],
    ['GET', 'health/service/kept?wait=10', null, 400, 'Invalid wait time'],
    ['GET', 'catalog/services?filter=a+matches+b', null, 400, 'The filter is not valid'],
    ['PUT', 'kv/a?acquire=id', 'no JSON', 500, 'invalid session "id"'],
    ['PUT', 'catalog/register', '{}', 400, 'Must provide node'],
    ['PUT', 'session/other', null, 501, 'docs/consul.md'],
    ['GET', 'catalog/node/', null, 400, 'Missing node name'],
    ['GET', 'health/service/', null, 400, 'Missing service name'],
    ['PUT', 'agent/check/pass/', null, 400, 'Missing check ID'],
    ['PUT', 'agent/maintenance?enable=true', null, 501, 'docs/consul.md'],
    ['GET', 'txn', null, 405, 'Use PUT'],
    ['GET', 'health/connect/kept', null, 501, 'docs/consul.md'],
  ])('of %s %s', expectRefusal);
});

describe('registrations', () => {
  test.each(['a:b/c', 'a b?#%', 'ü//x'])('the id %s works in paths', async (ID) => {
    await register('paths/x', { ID, Check: { TTL: '10m' } });
    await write(`check/warn/service:${encodeURIComponent(ID)}`);
    expect(await read('health/checks/paths/x')).toMatchObject([{ ServiceID: ID, Status: 'warning' }]);
    await write(`service/deregister/${ID.split('/').map(encodeURIComponent).join('/')}`);
    expect(await read('health/service/paths%2Fx')).toEqual([]);
  });

  test('a new name moves the instance, and another TTL check replaces the earlier one', async () => {
    await register('before', { ID: 'moved', ...ttl });
    await register('after', { ID: 'moved', Check: { CheckID: 'new', TTL: '10m' } });
    expect(await read('health/service/before')).toEqual([]);
    expect(await read('health/checks/after')).toMatchObject([{ CheckID: 'new', Status: 'critical' }]);
    await write('service/register?replace-existing-checks', { Name: 'after', ID: 'moved' });
    expect(await read('health/checks/after')).toEqual([]);
  });

  test('of one id at the same time leave one instance', async () => {
    await Promise.all([1, 2, 3, 4].map((Port) => register('raced', { Port, ...ttl })));
    expect(await read('health/service/raced')).toHaveLength(1);
  });

  test('only DeregisterCriticalServiceAfter removes an instance', async () => {
    onTestFinished(stopRealTime());
    const own = await startTestRegistry();
    onTestFinished(() => own.close());
    const Check = { TTL: '10s', Status: 'passing' };
    const removed = { ...Check, DeregisterCriticalServiceAfter: '1s' };
    for (const service of [{ ID: 'plain' }, { ID: 'stays', Check }, { ID: 'goes', Check: removed }]) {
      await call(own.url, 'PUT', '/v1/agent/service/register', { Name: 'web', ...service });
    }
    const ids = async (query: string) => {
      const { body } = await call(own.url, 'GET', `/v1/health/service/web${query}`);
      return body.map(({ Service }: { Service: { ID: string } }) => Service.ID);
    };
    await own.advance(11_000);
    await expect.poll(() => ids('?passing')).toEqual(['plain']);
    await own.advance(45_000);
    expect(await ids('')).toEqual(['goes', 'plain', 'stays']);
    await own.advance(120_000);
    await expect.poll(() => ids('')).toEqual(['plain', 'stays']);
  });
});

describe('both APIs show the same instances', () => {
  const native = (id: string, more: Record<string, unknown>) =>
    call(registry.url, 'POST', '/v1/services', registration('native', id, more));

  test('native ones with a host and a port', async () => {
    const metadata = { tags: ['blue'], replicas: 3, nested: { a: 1 } };
    await native('a', { interfaces: { gRPC: 'web.test:9001', REST: 'https://web.test' }, metadata });
    await native('b', { interfaces: { CLI: 'native --help' } });
    const entries = await read('health/service/native?passing&tag=blue');
    expect(entries).toMatchObject([
      {
        Node: { Node: 'web.test', Address: 'web.test' },
        Service: { ID: 'a', Address: 'web.test', Port: 443, Weights: { Passing: 1 } },
        Checks: [{ CheckID: 'serfHealth' }, { CheckID: 'service:a', Status: 'passing', ServiceTags: ['blue'] }],
      },
    ]);
    expect(entries[0].Service.Meta).toEqual({ replicas: '3', version: '1.0.0', secure: 'true' });
    await write('service/deregister/a');
    expect(await read('catalog/service/native')).toMatchObject([{ ServiceID: 'a', ID: entries[0].Node.ID }]);
    expect(await read('agent/services')).not.toHaveProperty('a');
  });

  test("those of Consul's clients, with their status and maintenance", async () => {
    await register('My_Svc.x', { ...ttl, Address: 'web.test', Meta: { version: '2.0.0' }, Weights: { Passing: 3 } });
    await write('check/fail/service:My_Svc.x?note=full');
    await write('service/maintenance/My_Svc.x?enable=true');
    const records = await read('services/my-svc-x');
    const expected = { version: '2.0.0', interfaces: { TCP: 'web.test:80' }, weight: 300, draining: true };
    expect([records].flat()).toMatchObject([{ ...expected, status: 'unhealthy', checks: [{ output: 'full' }] }]);
    expect(JSON.stringify(records)).not.toContain('compat');
    expect(await read('health/service/my-svc-x')).toEqual([]);
  });
});
