import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { ProbeProcess } from '../../../../src/shared/probes/probe-process.ts';
import { readOnlyRecordFields } from '../../../../src/shared/replicated/stored/fields.ts';
import { startTestRegistry, type TestRegistry } from '../../../../src/testing/index.ts';
import { call } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { run } from '../../command-line.ts';
import { recordOf, ScriptedMember } from '../../scripted-member.ts';

useVirtualTime();

const directory = mkdtempSync(join(tmpdir(), 'manifest-apply-'));
const address = 'db.example:5432';
let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
});

afterEach(async () => {
  for (const record of await client.list()) await client.deregister(record);
});

afterAll(async () => {
  client.close();
  await registry.close();
  rmSync(directory, { recursive: true });
});

const apply = (input: string, ...args: readonly string[]) =>
  run(['apply', '-', ...args, '--url', registry.url], { input });
const ids = async () => (await client.list()).map(({ name, id }) => `${name}/${id}`);
const service = (name: string, more = '') => `name: ${name}\ninterfaces: { SQL: "${address}" }\n${more}`;
const json = (name: string) => ({ name, interfaces: { SQL: address } });

it('prints the warnings of the registry only for an entry that it has changed', async () => {
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warned.mockRestore());
  const entry = { name: 'named', id: 'named', version: '1.0.0', interfaces: { gRPC: 'named.example:9001' } };
  await client.registerQuietly({ ...entry, permanent: true });
  expect((await apply(JSON.stringify(entry))).out).toBe('unchanged named/named\n');
  expect(warned).not.toHaveBeenCalled();
  await apply(JSON.stringify({ ...entry, version: '2.0.0' }));
  expect(warned).toHaveBeenCalledWith(expect.stringContaining('xDS omits'), expect.anything());
});

it('registers permanent instances, changes nothing when it is repeated, and removes nothing', async () => {
  const db = service('db', 'checks: [{ type: ttl }]\nmetadata: { zone: b, tags: [a, a] }\n');
  const file = `${db}---\n${service('cache')}`;
  expect(await apply(file)).toEqual({ code: 0, out: 'created db/db\ncreated cache/cache\n', err: '' });
  const leases = async () => (await client.list()).map(({ lease_id }) => lease_id);
  const before = await leases();
  expect((await apply(file, '--dry-run')).out).toBe('unchanged db/db (dry run)\nunchanged cache/cache (dry run)\n');
  expect((await apply(file)).out).toBe('unchanged db/db\nunchanged cache/cache\n');
  expect(await leases()).toEqual(before);
  expect((await apply(service('db', 'version: 1.0.0'))).out).toBe('changed db/db: version, metadata, checks\n');
  await registry.advance(61_000);
  expect(await client.list()).toMatchObject([
    { id: 'cache', version: '0.0.0', permanent: true, status: 'up' },
    { id: 'db', version: '1.0.0', permanent: true, status: 'up' },
  ]);
});

it('writes nothing in a dry run', async () => {
  await apply(service('db'));
  const { out } = await apply(
    `${service('db', 'ttl: { remove_after: 90 }')}\n---\n${service('new')}`,
    '--dry-run',
    '-o',
    'json',
  );
  expect(JSON.parse(out)).toEqual([
    { name: 'db', id: 'db', result: 'changed', changed: ['ttl'] },
    { name: 'new', id: 'new', result: 'created' },
  ]);
  expect(await client.list()).toMatchObject([{ id: 'db', ttl: { remove_after: 60 } }]);
});

it('shows the values that a dry run would change', async () => {
  await apply(service('db', 'metadata: { zone: a, rack: 1 }'));
  expect((await apply(service('db', 'version: 1.0.0\nmetadata: { zone: b }'), '--dry-run')).out.split('\n')).toEqual([
    'changed db/db: version, metadata (dry run)',
    '  version: "0.0.0" -> "1.0.0"',
    '  metadata.zone: "a" -> "b"',
    '  metadata.rack: 1 -> (none)',
    '',
  ]);
});

it('reads times with a unit', async () => {
  const times = 'ttl: { heartbeat_interval: 10s, unhealthy_after: 1m30s, remove_after: 1h }';
  expect((await apply(service('db', `${times}\nchecks: [{ type: ttl, remove_after: 2m }]`))).code).toBe(0);
  expect(await client.list()).toMatchObject([
    { ttl: { heartbeat_interval: 10, unhealthy_after: 90, remove_after: 3_600 }, checks: [{ remove_after: 120 }] },
  ]);
});

it('lists the mistakes in each field of an entry, with their lines', async () => {
  const { err } = await apply(
    `---\n---\n${service('db', 'version: 16.10\nmetadata:\n  owner: a\n  tags: 1\nprot: 1')}`,
  );
  expect(err.trimEnd().split('\n').slice(1).sort()).toEqual([
    expect.stringMatching(/line 5, entry 1 \(db\): version .* Write "16.10.0"/),
    expect.stringContaining('line 8, entry 1 (db): metadata.tags'),
    expect.stringContaining('line 9, entry 1 (db): prot is not a known field'),
  ]);
});

it('refuses the same instance in two files', async () => {
  writeFileSync(join(directory, 'first.yaml'), service('db'));
  const { code, err } = await apply(service('db'), join(directory, 'first.yaml'));
  expect([code, err]).toEqual([2, expect.stringMatching(/first.yaml has mistakes.*also db\/db/s)]);
});

it('sees no change in a loopback target that a member has aimed at the sender', async () => {
  const checks = [{ id: 'tcp', type: 'tcp', target: '192.0.2.1:5432', interval: 10, timeout: 5, status: 'passing' }];
  const record = recordOf('db', 'db', {
    version: '0.0.0',
    interfaces: { SQL: address },
    metadata: {},
    permanent: true,
    checks,
  });
  const member = await ScriptedMember.start(() => ({ body: [record] }));
  onTestFinished(() => member.stop());
  const dryRun = async (port: number) => {
    const input = service('db', `checks: [{ type: tcp, target: "localhost:${port}" }]`);
    return (await run(['apply', '-', '--dry-run', '--url', member.url], { input })).out;
  };
  expect(await dryRun(5432)).toBe('unchanged db/db (dry run)\n');
  expect(await dryRun(5433)).toBe('changed db/db: checks (dry run)\n');
});

it.each<[string, () => Buffer | string]>([
  ['list.json', () => `\uFEFF${JSON.stringify([json('db'), json('db')], null, '\t')}`],
  ['services.json', () => Buffer.from(`\uFEFF${JSON.stringify({ services: [json('db'), json('db')] })}`)],
  ['windows.yaml', () => Buffer.from(`\uFEFF---\n${service('db')}---\n${service('db')}---\n`.replaceAll('\n', '\r\n'))],
  ['flow.yml', () => `[{name: db, interfaces: {CLI: a}}, {name: db, interfaces: {CLI: b}}] # two`],
  [
    'anchors',
    () => 'x-db: &db { name: db, interfaces: { CLI: a } }\nservices:\n  - *db\n  - <<: *db\n    version: 1.0.0',
  ],
])('reads %s, and numbers the entries without an id', async (name, content) => {
  writeFileSync(join(directory, name), content());
  const outcome = await run(['apply', join(directory, name), '--url', registry.url]);
  expect(outcome).toEqual({ code: 0, out: 'created db/db\ncreated db/db-2\n', err: '' });
});

it('takes the output of "list", even after a change', async () => {
  await apply(service('db', 'checks: [{ type: ttl }]'));
  const { out } = await run(['list', '-o', 'yaml', '--url', registry.url]);
  expect((await apply(out)).out).toBe('unchanged db/db\n');
  await apply(service('db'));
  expect((await apply(out)).out).toBe('changed db/db: checks\n');
});

const at = (port: number, environment?: string, id?: string) => ({
  name: 'db',
  id,
  interfaces: { SQL: `db.example:${port}` },
  metadata: { environment },
});
const inStaging = (port: number, tag: string) => ({ ...at(port), metadata: { environment: 'staging', tags: [tag] } });
const described = (port: number, metadata: object) => ({ ...at(port), metadata });
const tagged = (port: number, ...tags: string[]) => described(port, { tags });
const applyAll = (entries: readonly object[], ...args: readonly string[]) => apply(JSON.stringify(entries), ...args);

it.each([
  ['another environment', [at(1, 'production')], [at(2, 'staging')], /production to staging.*"id: db-staging"/],
  ['another environment at one address', [at(1, 'production')], [at(1, 'staging')], /production to staging/],
  ['an entry without an environment', [at(1, 'production')], [at(2)], /production to no environment/],
  ['an instance without an environment', [at(1)], [at(2, 'staging')], /no environment to staging/],
  ['another part of staging', [inStaging(1, 'qa')], [inStaging(2, 'uat')], /staging \(qa\) to staging \(uat\)/],
  ['environments as tags', [tagged(1, 'production')], [tagged(2, 'staging')], /production to staging.*db-staging/],
  ['environments as tags at one address', [tagged(1, 'prod')], [tagged(1, 'staging')], /production to staging/],
  ['a tag of staging', [at(1)], [tagged(2, 'staging')], /no environment to staging/],
  ['an entry without the tag', [tagged(1, 'staging')], [at(2)], /staging to no environment/],
  ['the key env', [described(1, { env: 'prod' })], [described(2, { env: 'perf' })], /\(production\) to .*db-perf/],
  ['tags with env', [tagged(1, 'env-qa')], [tagged(2, 'env-uat')], /\(qa\) to .*\(uat\)/],
  ['a further environment as a tag', [tagged(1, 'staging-a')], [tagged(2, 'staging-b')], /db-staging-b/],
  ['the first of two entries is removed', [at(1), at(2)], [at(2)], /belongs to db\/db-2. Add "id: db-2"/],
  ['the first of three entries is removed', [at(1), at(2), at(3)], [at(2), at(3)], /Add "id: db-3"/],
  ['the first instance is deregistered', [at(2, undefined, 'db-2')], [at(2)], /Add "id: db-2"/],
])('refuses a default id that meets the wrong instance, and writes nothing: %s', async (_, first, second, message) => {
  await applyAll(first);
  const before = await client.list();
  for (const args of [['--dry-run'], []]) {
    const outcome = await applyAll([json('other'), ...second], ...args);
    expect(outcome).toEqual({ code: 2, out: '', err: expect.stringMatching(message) });
  }
  expect(await client.list()).toEqual(before);
});

it('changes an address, sets a first environment, and moves an instance whose id is written', async () => {
  await applyAll([at(1)]);
  expect(await applyAll([at(2)])).toMatchObject({ code: 0, err: '' });
  const left = await applyAll([at(2, 'staging')]);
  expect(left).toMatchObject({ code: 0, err: expect.stringContaining('from no environment to staging') });
  for (const entry of [at(3, 'staging'), inStaging(3, 'qa'), inStaging(4, 'qa')]) {
    expect(await applyAll([entry])).toMatchObject({ code: 0, err: '' });
  }
  const moved = await applyAll([at(3, 'production', 'db')]);
  expect(moved).toMatchObject({ code: 0, err: expect.stringContaining('from staging (qa) to production') });
});

it('edits an entry without an id that keeps its address or its lookups, and says which tags end', async () => {
  await applyAll([tagged(1, 'production', 'a')]);
  const edits = [
    [tagged(2, 'production', 'a', 'b')],
    [{ ...tagged(2, 'production', 'a', 'b'), version: '2.0.0' }],
    [tagged(3, 'production', 'new'), tagged(2, 'production', 'a', 'b')],
    [described(3, { environment: 'production', tags: ['new'] }), tagged(2, 'production', 'a', 'b')],
  ];
  for (const entries of edits) expect(await applyAll(entries)).toMatchObject({ code: 0, err: '' });
  const untagged = await applyAll([at(3, 'production')]);
  expect(untagged).toMatchObject({ code: 0, err: expect.stringContaining('Lookups by the tag new no longer find') });
});

it.each([
  [
    'a tag',
    tagged(1, 'production', 'pg15'),
    tagged(2, 'production', 'pg16'),
    /:1, which lookups found by the tag pg15/,
  ],
  ['the version', { ...at(1), version: '15.0.0' }, { ...at(2), version: '16.0.0' }, /the version 15.0.0/],
  [
    'the version in one environment',
    { ...at(1, 'staging'), version: '15.0.0' },
    { ...at(2, 'staging'), version: '16.0.0' },
    /the version 15.0.0/,
  ],
  ['metadata', described(1, { host: 'a' }), described(2, { host: 'b' }), /metadata.host=a/],
  ['a TTL check', { ...at(1), checks: [{ type: 'ttl' }] }, at(2), /no longer fails when its heartbeats stop/],
  ['a colour', described(1, { env: 'blue' }), described(2, { env: 'green' }), /metadata.env=blue/],
  ['a tag with a colour', tagged(1, 'prod', 'env-blue'), tagged(2, 'prod', 'env-green'), /the tag env-blue/],
  ['the only tag of production', tagged(1, 'prod'), at(2), /the tag prod/],
  ['the first tag of production', at(1), tagged(2, 'production'), /^(?!.*replaces)/s],
])('changes the address together with %s without an id, and says what ends', async (_what, first, second, warning) => {
  await applyAll([first]);
  expect(await applyAll([second])).toMatchObject({ code: 0, err: expect.stringMatching(warning) });
  expect(await client.list()).toMatchObject([{ id: 'db', interfaces: second.interfaces }]);
});

it.each([undefined, 'db'])('warns if an entry with the id %s keeps its environment only as a tag', async (id) => {
  const both = { ...described(1, { environment: 'staging', tags: ['staging'] }), id };
  await applyAll([both]);
  expect(await applyAll([{ ...both, version: '2.0.0' }])).toMatchObject({ code: 0, err: '' });
  const { code, err } = await applyAll([{ ...tagged(1, 'staging'), id }]);
  expect(await client.list({ environment: 'staging' })).toEqual([]);
  expect([code, err]).toEqual([0, expect.stringContaining('lookups by that environment no longer find')]);
});

it('reorders entries whose environments are tags, and removes such a tag', async () => {
  const entries = [tagged(1, 'production'), tagged(2, 'staging')];
  await applyAll(entries);
  expect(await applyAll(entries.toReversed())).toMatchObject({ code: 0, err: expect.not.stringContaining('moves') });
  const untagged = await applyAll([at(2), tagged(1, 'production')]);
  expect(untagged).toMatchObject({ code: 0, err: expect.stringContaining('from staging to no environment') });
});

it('updates the record of a running program, and refuses every entry that would end its lease', async () => {
  const { lease_id } = await client.register({ ...json('db'), id: 'db', version: '1.0.0', metadata: { z: 1 } });
  const [record] = await client.list();
  expect(await applyAll([{ ...record }])).toEqual({ code: 0, out: 'unchanged db/db\n', err: '' });
  const edited = { ...record, metadata: { owner: 'a', z: 1, empty: null } };
  expect(await applyAll([edited])).toEqual({
    code: 0,
    out: 'changed db/db: metadata\n',
    err: expect.stringMatching(/undoes the change when it registers again.*metadata.empty is not stored/),
  });
  expect((await applyAll([edited])).out).toBe('unchanged db/db\n');
  const ending = [
    json('db'),
    { ...json('db'), id: 'db' },
    { ...edited, permanent: true },
    { ...edited, candidate: true },
  ];
  for (const entry of ending) {
    expect(await applyAll([entry])).toEqual({ code: 2, out: '', err: expect.stringContaining('would end its lease') });
  }
  expect(await client.list()).toMatchObject([{ lease_id, metadata: { owner: 'a' } }]);
  await registry.advance(61_000);
  expect(await ids()).toEqual([]);
  expect((await applyAll([edited])).err).toContain('the new instance is permanent');
});

it('takes over an instance that sends no heartbeats, and warns that its program may return', async () => {
  vi.spyOn(ProbeProcess.prototype, 'vet').mockResolvedValue('allowed');
  vi.spyOn(ProbeProcess.prototype, 'probe').mockReturnValue(new Promise(() => {}));
  onTestFinished(() => void vi.restoreAllMocks());
  const entry = { ...json('db'), id: 'db', checks: [{ type: 'tcp' as const, target: '127.0.0.1:24219' }] };
  await client.register({ ...entry, version: '1.0.0' });
  expect(await applyAll([entry])).toMatchObject({ code: 0, err: expect.stringContaining('registers again') });
  expect(await client.list()).toMatchObject([{ id: 'db', permanent: true }]);
});

it('gives a copy the drain and the weight of its record, and leaves those of a listed instance alone', async () => {
  await applyAll([1, 2].map((port) => described(port, { min_up: 1 })));
  await client.setMaintenance({ name: 'db', id: 'db', draining: true, weight: 1 });
  const copies = (await client.list()).map((record) => ({ ...record, name: 'copy' }));
  expect(await applyAll(copies)).toMatchObject({ code: 0, err: expect.stringContaining('new instance is drained') });
  const settings = async () => (await client.list({ name: 'copy' })).map(({ draining, weight }) => [draining, weight]);
  expect(await settings()).toEqual([
    [true, 1],
    [undefined, undefined],
  ]);
  expect(await applyAll(copies)).toMatchObject({ out: 'unchanged copy/db\nunchanged copy/db-2\n', err: '' });
  await client.setMaintenance({ name: 'copy', id: 'db', draining: false, weight: 5 });
  expect((await applyAll(copies)).err).toMatch(/is not drained, although.*keeps the weight 5/);
  expect((await settings())[0]).toEqual([undefined, 5]);
  expect(await applyAll([{ ...copies[0], id: 'new', weight: 0 }])).toMatchObject({ code: 2, out: '' });
});

it.each(
  [...readOnlyRecordFields, 'heartbeat_interval', 'lease_id'].filter(
    (field) => !/^(draining|weight|revision)$/.test(field),
  ),
)('warns that a file cannot set %s', async (field) => {
  const outcome = await applyAll([{ ...json('db'), [field]: 7 }], '--dry-run');
  expect(outcome).toMatchObject({ code: 0, err: expect.stringContaining(`${field} has no effect`) });
});

it('warns about the result of a check in a file, and about the end of a TTL check', async () => {
  const { err } = await applyAll([{ ...json('db'), checks: [{ type: 'ttl', status: 'passing' }] }]);
  expect(err).toContain('checks.0.status has no effect');
  expect((await applyAll([json('db')])).err).toContain('no longer fails when its heartbeats stop');
});

it('swaps two entries without ids, unless a drain would go to the other address', async () => {
  await applyAll([at(1), at(2)]);
  expect((await applyAll([at(2), at(1)])).code).toBe(0);
  expect((await run(['drain', 'db', 'db', '--url', registry.url])).code).toBe(0);
  expect(await applyAll([at(1), at(2)])).toMatchObject({ code: 2, err: expect.stringContaining('Add "id: db"') });
});

it('keeps the hidden parts of a record that was read, or refuses the change', async () => {
  // No probe is sent, so only the test changes the instance.
  vi.spyOn(ProbeProcess.prototype, 'vet').mockResolvedValue('allowed');
  vi.spyOn(ProbeProcess.prototype, 'probe').mockReturnValue(new Promise(() => {}));
  onTestFinished(() => void vi.restoreAllMocks());
  const check = { type: 'http', target: 'http://127.0.0.1:24219/', headers: { 'X-Key': 'a' } };
  const original = { ...json('db'), metadata: { zone: 'a', deep: { a: 1, b: 2 } }, checks: [check] };
  expect(await applyAll([original])).toMatchObject({ code: 0 });
  const [record = {}] = await client.list();
  expect((await applyAll([record])).out).toBe('unchanged db/db\n');
  const edit = { version: '2.0.0', metadata: { deep: { a: 1 } } };
  expect((await applyAll([{ ...record, ...edit }])).out).toBe('changed db/db: version, metadata\n');
  const slower = { ...Object(record).checks[0], interval: 60 };
  const refused = await applyAll([{ ...record, checks: [slower] }]);
  expect(refused).toEqual({ code: 2, out: '', err: expect.stringContaining('add "headers: {}"') });
  // The registry compares the headers too, so this shows that they are still stored.
  expect((await applyAll([{ ...original, ...edit }])).out).toBe('unchanged db/db\n');
  expect((await applyAll([{ ...record, checks: [{ ...slower, headers: {} }] }])).code).toBe(0);
  expect((await applyAll([{ ...record, name: 'copy' }])).err).toContain('If the original had any');
});

it("keeps what only Consul's API shows of a record that was read", async () => {
  await call(registry.url, 'PUT', '/v1/agent/service/register', { Name: 'My_Db', Port: 1, Tags: ['Not Native'] });
  const [record] = await client.list();
  expect((await applyAll([{ ...record, version: '2.0.0' }])).code).toBe(0);
  expect((await applyAll([{ ...record, interfaces: { TCP: '10.0.0.2:2' } }])).code).toBe(0);
  const replaced = await applyAll([{ ...record, ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 } }]);
  expect(replaced).toMatchObject({ code: 2, err: expect.stringContaining("Apply the service's Consul file") });
  const { body } = await call(registry.url, 'GET', '/v1/agent/service/My_Db');
  expect(body).toMatchObject({ Service: 'My_Db', Address: '10.0.0.2', Port: 2, Tags: ['Not Native'] });
});

it('changes the address in the record of an instance whose id is a UUID', async () => {
  await applyAll([at(1, undefined, '3f2b8c1e-9d4a-4b7e-a1c5-0e6d7f8a9b0c')]);
  const [record] = await client.list();
  expect(await applyAll([{ ...record, interfaces: at(2).interfaces }])).toMatchObject({ code: 0, err: '' });
});

it('takes a record of the history, and a number of seconds in quotes', async () => {
  await apply(service('db'));
  await apply(service('db', 'checks: [{ type: ttl, remove_after: "30" }]'));
  const { out } = await run(['history', 'db', '--limit', '1', '-o', 'json', '--url', registry.url]);
  const [{ record }] = JSON.parse(out);
  expect(record).toMatchObject({ changed: expect.any(Array), checks: [{ remove_after: 30 }] });
  expect(await applyAll([record])).toEqual({ code: 0, out: 'unchanged db/db\n', err: '' });
});

it('lists all mistakes, and writes nothing', async () => {
  const entries = [
    service('good'),
    service('a', 'checks: [{ type: http }]'),
    service('b', 'version: 1.0'),
    service('c', 'permanent: false'),
    service('d', 'weight: 5'),
    service('e', 'ttl: { heartbeat_interval: 3, unhealthy_after: 2, remove_after: 1 }'),
    service('good', 'id: good'),
    service('f', '"a\\nb\\e": 1'),
    'text\n',
    '&self { name: g, metadata: *self }',
  ];
  const { code, out, err } = await apply(entries.join('\n---\n'));
  expect({ code, out }).toEqual({ code: 2, out: '' });
  expect(err.trimEnd().split('\n')).toEqual(
    [
      'standard input has mistakes, so nothing was applied',
      'entry 2 (a): checks.0.target must be a URL',
      'entry 3 (b): version must be a string',
      'entry 4 (c): permanent cannot be false',
      'entry 5 (d): weight is no part of a registration',
      'entry 6 (e): ttl must satisfy',
      'entry 7 (good): An earlier entry is also good/good',
      'entry 8 (f): a\uFFFDb\uFFFD is not a known field',
      'entry 9: It must be an object',
      'entry 10 (g): metadata is nested too deeply',
      'entry 10 (g): interfaces is required',
    ].map((text) => expect.stringContaining(text)),
  );
  expect(await ids()).toEqual([]);
});

it.each([
  ['', 'is empty'],
  ['# nothing\n---\n', 'is empty'],
  ['{"name": "a-secret",}', 'not valid JSON; remove the comma'],
  ['name: a\nname: a-secret', 'line 2, column 1: this key occurs twice'],
  ['name: a\nchecks:\n\t- a-secret', 'indent with spaces'],
  ['name: !a-secret', 'not valid YAML at line 1'],
  ['name: *a-secret', 'begins with * in single quotes'],
  ['```yaml\nname: a-secret\n```', 'line 1, column 1: this line is the fence'],
  ['name:\u00A0a-secret\nid: a', 'line 1, column 6: this is a no-break space'],
  ['- name:\u00A0a-secret', 'line 1, column 8: this is a no-break space'],
  ['services:\n  db: {}', '"services" must be a list'],
  ['version: 3\nservices: []', '"version" cannot stand beside "services"'],
])('explains the file %j without quoting it', async (input, message) => {
  const { code, err } = await apply(input);
  expect([code, err]).toEqual([2, expect.stringContaining(message)]);
  expect(err).not.toContain('a-secret');
});

it('names a file that does not exist', async () => {
  const { code, err } = await run(['apply', join(directory, 'absent.yaml')]);
  expect([code, err]).toEqual([2, expect.stringContaining('absent.yaml cannot be read')]);
});

it('continues after an entry that only the cluster rejects, and then fails', async () => {
  const { code, out, err } = await apply(`${service('a', 'ttl: { remove_after: 5 }')}\n---\n${service('b')}`);
  expect({ code, out }).toEqual({ code: 2, out: 'rejected a/a\ncreated b/b\n' });
  expect(err).toMatch(/^error: a\/a: ttl must satisfy.*\nerror: the registry rejected 1 of 2 entries\n$/);
});

it('drains no running worker through the record of a drained one', async () => {
  const worker = { ...json('db'), metadata: { manifest_server: 'a' } };
  await applyAll([worker]);
  const [record] = await client.list();
  const { err } = await applyAll([{ ...record, id: 'gone', draining: true }]);
  expect(err).toContain('a worker drains only with its server');
  expect((await client.list()).filter(({ draining }) => draining)).toEqual([]);
});

it('does not take two databases with one admin page for the same one', async () => {
  const entry = (host: string, tag: string) => ({
    name: 'db',
    version: '1.0.0',
    interfaces: { TCP: `${host}:5432`, REST: 'http://127.0.0.8:80/' },
    metadata: { tags: [tag] },
  });
  expect((await applyAll([entry('127.0.0.5', 'qa')])).code).toBe(0);
  expect((await applyAll([entry('127.0.0.6', 'uat')])).code).toBe(2);
});
