import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { call } from '../../../harness/rest.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember } from '../../scripted-member.ts';

let registry: TestRegistry;

beforeAll(async () => {
  registry = await startTestRegistry();
});

afterEach(async () => {
  for (const id of await ids()) await call(registry.url, 'PUT', `/v1/agent/service/deregister/${id}`);
});

afterAll(() => registry.close());

const read = async (path: string) => (await call(registry.url, 'GET', `/v1/agent/${path}`)).body;
const ids = async () => Object.keys(await read('services')).sort();
const textOf = (content: unknown) => (typeof content === 'string' ? content : JSON.stringify(content));

/** The output has no hashes in its ids. */
async function apply(content: unknown, ...args: readonly string[]) {
  const outcome = await run(['apply', '--url', registry.url, ...(content ? ['-'] : []), ...args], {
    input: textOf(content),
  });
  return { ...outcome, out: outcome.out.replace(/-[\da-f]{12}\b/g, '') };
}

function directoryWith(files: Readonly<Record<string, unknown>>): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-consul.d-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), textOf(content));
  return directory;
}

const shop = { name: 'shop', port: 80, enable_tag_override: true, check: { id: 'alive', ttl: '30s' } };
const camelShop = { Name: 'shop', Port: 80, EnableTagOverride: true, Checks: [{ CheckID: 'alive', TTL: '30s' }] };

it.each([{ service: shop }, { services: [shop] }, { service: [shop] }, { Service: camelShop }, camelShop])(
  'registers %j once',
  async (file) => {
    expect(await apply(file, '--dry-run')).toEqual({ code: 0, out: 'created shop/shop (dry run)\n', err: '' });
    expect(await ids()).toEqual([]);
    expect(await apply(file)).toEqual({ code: 0, out: 'created shop/shop\n', err: '' });
    expect(await read('service/shop')).toMatchObject({ Port: 80, EnableTagOverride: true });
    await call(registry.url, 'PUT', '/v1/agent/check/pass/alive');
    expect((await apply(file, '--dry-run')).out).toBe('unchanged shop/shop (dry run)\n');
    expect((await apply(file)).out).toBe('unchanged shop/shop\n');
    expect(await read('checks')).toMatchObject({ alive: { Status: 'passing' } });
  },
);

it.each([
  [{ port: 81 }, 'port'],
  [{ name: 'store', check: { id: 'alive', ttl: '30s', name: "Service 'shop' check" } }, 'name'],
  [{ address: '10.0.0.1', tags: ['Not Native'], meta: { a: 'b' } }, 'address, tags, meta'],
  [{ weights: { warning: 5 } }, 'weights'],
  [{ check: { id: 'alive', ttl: '40s' } }, 'checks'],
  [{ check: { id: 'alive', ttl: '30s', notes: 'new' } }, 'checks'],
  [{ check: null }, 'checks'],
])('predicts and makes the change %j', async (change, fields) => {
  await apply({ service: shop });
  const service = { ...shop, id: 'shop', ...change };
  const line = `changed ${service.name}/shop: ${fields}`;
  expect((await apply({ service }, '--dry-run')).out.split('\n')[0]).toBe(`${line} (dry run)`);
  expect((await apply({ service })).out).toBe(`${line}\n`);
  expect((await apply({ service }, '--dry-run')).out).toBe(`unchanged ${service.name}/shop (dry run)\n`);
});

it('reads a directory as an agent does, and names all that it skips', async () => {
  const directory = directoryWith({
    'a.json': { services: [{ name: 'db', port: 1 }], encrypt: 'a-secret' },
    'b.json': { service: { name: 'db', port: 2, token: 'a-secret', weights: { passing: 5 } } },
    'bare.json': { services: [{ name: 'bare' }] },
    'checks.json': {
      checks: [
        { name: 'db-alive', service_id: 'db', ttl: '1m' },
        { id: 'disk', ttl: '1m' },
        { id: 'lost', service_id: 'absent', ttl: '1m' },
      ],
    },
    'consul.hcl': 'data_dir = "/opt/consul"',
    'native.yaml': 'name: own\ninterfaces: { CLI: own }',
    'notes.txt': 'not read',
    'ui.json': { ui: true },
  });
  const { code, out, err } = await apply(null, directory);
  expect([code, out]).toEqual([0, 'created own/own\ncreated db/db\ncreated bare/bare\n']);
  expect(err.trimEnd().split('\n')).toEqual(
    [
      /a.json: these settings of the agent were skipped: encrypt/,
      /b.json: the service "db" replaces one with that id in .*a.json/,
      /b.json: Manifest does not use token of "db"/,
      /consul.hcl: these settings of the agent were skipped: data_dir/,
      /ui.json: .* skipped: ui/,
      /"disk" was skipped. Manifest has no checks of nodes/,
      /"lost" was skipped. None of the files defines its service "absent"/,
    ].map((pattern) => expect.stringMatching(pattern)),
  );
  expect(err).not.toContain('a-secret');
  expect(await read('service/db')).toMatchObject({ Port: 2, Weights: { Passing: 5, Warning: 1 } });
  expect(await read('checks')).toMatchObject({ 'db-alive': { ServiceID: 'db' } });
});

it.each([
  [{ check: { args: ['/bin/true'], interval: '10s' } }, 'Args is not supported'],
  [{ checks: [{ script: '/bin/true', interval: '10s' }] }, 'Script is not supported'],
  [{ connect: { sidecar_service: {} } }, 'no service mesh'],
  [{ namespace: 'staging' }, 'no namespaces or partitions'],
  [{ port: '80' }, 'Port must be a whole number'],
])('rejects a service with %j, and applies the others', async (more, message) => {
  const file = { services: [{ name: 'odd', ...more }, shop] };
  const failure = { code: 2, err: expect.stringMatching(`odd/odd: standard input: .*${message}`) };
  expect(await apply(file, '--dry-run')).toMatchObject(failure);
  expect(await apply(file)).toMatchObject({ ...failure, out: 'rejected odd/odd\ncreated shop/shop\n' });
  expect(await ids()).toEqual(['shop']);
});

it('rejects the services of a file that has a check of the node', async () => {
  const directory = directoryWith({
    'a.json': { service: { name: 'odd' }, check: { id: 'port', ttl: '1m' } },
    'b.json': { service: shop },
  });
  expect(await apply(null, directory)).toEqual({
    code: 2,
    out: 'rejected odd/odd\ncreated shop/shop\n',
    err: expect.stringMatching(/a.json: The check "port" in this file has no service_id/),
  });
  expect(await ids()).toEqual(['shop']);
});

it.each([{ address: '10.0.0.1', tags: ['a'] }, { checks: [{ ttl: '30s' }] }, { check: { ttl: '30s' } }])(
  'recognises the body of a request in lower case by %j',
  async (more) => {
    const outcome = await apply({ id: 'shop', name: 'shop', port: 80, ...more });
    expect(outcome).toEqual({ code: 0, out: 'created shop/shop\n', err: '' });
  },
);

it('reads blocks that a converter from HCL has written as lists', async () => {
  const check = [{ http: 'http://shop/', interval: '1h', header: [{ a: ['b'] }] }];
  expect(await apply({ service: [{ name: 'shop', check }] }, '--dry-run')).toMatchObject({ code: 0, err: '' });
  const blocks = {
    meta: [{ a: 'b' }],
    weights: [{ passing: 5 }],
    tagged_addresses: [{ lan: [{ address: 'a', port: 1 }] }],
  };
  expect(await apply({ service: [{ name: 'shop', port: 80, ...blocks }] })).toMatchObject({ code: 0, err: '' });
  expect(await read('service/shop')).toMatchObject({
    Meta: { a: 'b' },
    Weights: { Passing: 5, Warning: 1 },
    TaggedAddresses: { lan: { Address: 'a', Port: 1 } },
  });
});

it('continues after a service that only the member rejects', async () => {
  const { code, out, err } = await apply({ services: [{ name: 'slow', check: { ttl: '25h' } }, shop] });
  expect([code, out, err]).toEqual([2, 'rejected slow/slow\ncreated shop/shop\n', expect.stringContaining('ttl-max')]);
});

const shopInHcl = `// The shop
service {
  name = "shop", port = 80
  tags = ["eu"]
  meta = { zone = "a", Team = "b" }
  weights { passing = 5 }
  tagged_addresses "lan" { address = "10.0.0.1" port = 81 }
  checks { id = "alive" ttl = "30s" }
}
`;

it('registers a service in HCL as it registers the same service in JSON', async () => {
  expect(await apply(shopInHcl)).toEqual({ code: 0, out: 'created shop/shop\n', err: '' });
  expect(await read('service/shop')).toMatchObject({ Meta: { zone: 'a', Team: 'b' }, Weights: { Passing: 5 } });
  const service = {
    name: 'shop',
    port: 80,
    tags: ['eu'],
    meta: { zone: 'a', Team: 'b' },
    weights: { passing: 5 },
    tagged_addresses: { lan: { address: '10.0.0.1', port: 81 } },
    checks: [{ id: 'alive', ttl: '30s' }],
  };
  expect(await apply({ service })).toEqual({ code: 0, out: 'unchanged shop/shop\n', err: '' });
});

it('reads repeated checks and their headers in HCL', async () => {
  const page = 'checks { http = "http://shop/" interval = "1h" header { Accept = ["text/plain"] } }';
  const withCheck = (check: string) => apply(`service { name = "shop" ${check} ${page} }`, '--dry-run');
  expect(await withCheck('checks { ttl = "1m" }')).toEqual({ code: 0, out: 'created shop/shop (dry run)\n', err: '' });
  expect((await withCheck('checks { args = ["/bin/true"] interval = "1h" }')).err).toContain('Args is not supported');
});

it('passes the key __proto__ of HCL on as data, which the member rejects as it does in JSON', async () => {
  const outcome = await apply('service { name = "shop" meta { __proto__ = "a" } }');
  expect(outcome).toMatchObject({ code: 2, err: expect.stringContaining('"__proto__" is not allowed') });
  expect(await apply('{"service": {"name": "shop", "meta": {"__proto__": "a"}}}')).toEqual(outcome);
});

it('reads a directory that mixes HCL and JSON', async () => {
  const directory = directoryWith({
    'a.json': { service: { name: 'shop', port: 80 } },
    'b.HCL': '\uFEFFServices {\r\n  Name = "db"\r\n}\r\nServices { Name = "cache" }\r\nservice { name = "queue" }\r\n',
    'c.hcl': 'check { id = "stock" service_id = "shop" ttl = "1m" }\nencrypt = "a-secret"',
    'consul.hcl': '# server = true\n',
    'entry.hcl': 'Kind = "service-defaults"\nName = "web"',
  });
  const { code, out, err } = await apply(null, directory);
  expect([code, out]).toEqual([0, 'created shop/shop\ncreated db/db\ncreated cache/cache\ncreated queue/queue\n']);
  expect(err).toMatch(/^.*c.hcl: .* skipped: encrypt\.\n.*entry.hcl: .* skipped: Kind, Name\.\n$/);
  expect(await read('checks')).toMatchObject({ stock: { ServiceID: 'shop' } });
});

it.each([
  ['service {\n  token = a-secret\n}', /is not valid HCL at line 2, column 11: a value must come here/],
  ['service { name = "a" }\nservice { name = "b" }', /line 2, column 1, .* rename each of these blocks to "services"/],
  ['service {\n  check { ttl = "1s" }\n  check { ttl = "2s" }\n}', /line 3, column 3, .* to "checks"/],
  ['services {\n  meta { a = "a-secret" }\n  meta { b = "c" }\n}', /line 3, column 3, .* join these blocks/],
  ['service { name = "a" }\nService { name = "b" }', /line 2, column 1, .* another spelling/],
  ['service "a-secret" { port = 80 }', /line 1, column 1, .* takes no label/],
])('applies no file of a directory with %j', async (text, message) => {
  const directory = directoryWith({ 'a.json': { service: shop }, 'b.hcl': text });
  const { code, out, err } = await apply(null, directory);
  expect([code, out, err]).toEqual([2, '', expect.stringMatching(message)]);
  expect(err).toContain(join(directory, 'b.hcl'));
  expect(err).not.toContain('a-secret');
  expect((await apply(text)).err).toMatch(message);
  expect(await ids()).toEqual([]);
});

it.each([
  [{ server: true }, 'define no service'],
  [{ service: 'shop' }, '"service" must be an object'],
  [{ name: 'db', port: 5432 }, 'interfaces is required'],
  [{ services: [{ name: 'db' }] }, 'interfaces is required'],
  [{ services: [{ name: 'db', port: 5432, checks: [{ type: 'tcp' }] }] }, 'interfaces is required'],
])('applies nothing of %j', async (file, message) => {
  expect(await apply(file)).toEqual({ code: 2, out: '', err: expect.stringContaining(message) });
});

it('does not write to Consul itself, which has the same default port', async () => {
  const consul = await ScriptedMember.start(() => ({ body: { Config: {} } }));
  onTestFinished(() => consul.stop());
  const { code, err } = await apply({ service: shop }, '--url', consul.url);
  expect([code, err]).toEqual([2, expect.stringContaining('not to a gateway or to Consul')]);
});

it('moves a service to another environment only if the file has its id', async () => {
  const inEnvironment = (environment: string) => ({ name: 'db', port: 5432, meta: { environment } });
  await apply({ service: inEnvironment('production') });
  for (const flags of [[], ['--dry-run']]) {
    const { code, out, err } = await apply({ service: inEnvironment('staging') }, ...flags);
    expect([code, out + err]).toEqual([2, expect.stringContaining('from production to staging')]);
  }
  expect(await read('service/db')).toMatchObject({ Meta: { environment: 'production' } });
  expect((await apply({ service: { ...inEnvironment('staging'), id: 'db' } })).code).toBe(0);
});

it('warns if a service without an id replaces one whose Meta has an unknown environment', async () => {
  await apply({ service: { name: 'db', port: 1, meta: { environment: 'sandbox' } } });
  const { code, err } = await apply({ service: { name: 'db', port: 2 } });
  expect({ code, err }).toEqual({ code: 0, err: expect.stringContaining('metadata.env=sandbox') });
});

it.each([
  [{ name: 'db', meta: { environment: 'qa' } }, 'from staging (qa) to'],
  [{ name: 'postgres', id: 'db' }, 'the id of an instance of postgres'],
])('does not let a service without an id replace %j', async (first, message) => {
  await apply({ service: { ...first, port: 1 } });
  const { code, err } = await apply({ service: { name: 'db', port: 2 } });
  expect([code, err]).toEqual([2, expect.stringContaining(message)]);
  expect(await read('service/db')).toMatchObject({ Port: 1 });
});

it.each([
  [{ name: 'db', tags: ['Primary_EU'], port: 1 }, 'the tag primary_eu'],
  [{ name: 'db', check: { ttl: '1m' }, port: 1 }, 'has no TTL check'],
  [{ name: 'postgres', id: 'db', port: 2 }, ''],
])('lets a service without an id continue %j', async (first, warning) => {
  await apply({ service: first });
  const { code, err } = await apply({ service: { name: 'db', port: 2 } });
  expect([code, err]).toEqual([0, expect.stringContaining(warning)]);
  expect(await read('service/db')).toMatchObject({ Service: 'db', Port: 2 });
});

it('prints the name that a service without Latin letters has got', async () => {
  const result = async () => JSON.parse((await run(['apply', '-', '--json', '--url', registry.url], { input })).out);
  const input = JSON.stringify({ service: { name: '订单', id: 'orders', port: 1 } });
  const created = await result();
  const [{ name }] = (await call(registry.url, 'GET', '/v1/services')).body;
  expect([created, await result()]).toMatchObject([[{ name, result: 'created' }], [{ name, result: 'unchanged' }]]);
  await call(registry.url, 'PUT', '/v1/agent/service/deregister/orders');
});
