import { expect, onTestFinished, test, vi } from 'vitest';
import { CommandClient } from '../../../../src/cli/options/command-client.ts';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { call } from '../../../harness/rest.ts';
import { connectAgent } from '../../../server/api/mcp/agent.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { run } from '../../command-line.ts';

useVirtualTime();

const preview = 'pr-12-on-staging';

/** In staging, `web` needs `billing`, which needs `db`. */
async function startStaging() {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  onTestFinished(() => {
    client.close();
    return registry.close();
  });
  const start = (name: string, environment: Environment | undefined, dependencies: readonly string[] = []) =>
    client.register({
      name,
      id: `${name}-${environment}`,
      version: '1.0.0',
      interfaces: { TCP: '10.0.0.1:80' },
      metadata: { ...(environment && { environment }), dependencies },
    });
  const stop = (name: string, environment: Environment, code: number) =>
    call(registry.url, 'DELETE', `/v1/services/${name}/${name}-${environment}?reason=exit+code+${code}`);
  const print = async (line: string) => (await run([...line.split(' '), '--url', registry.url])).out;
  await start('db', 'staging');
  await start('billing', 'staging', ['db']);
  await start('web', 'staging', ['billing']);
  return { registry, client, start, stop, print };
}

test('a registry without previews shows no trace of them', async () => {
  const { client, start, print } = await startStaging();
  await start('web', 'production');
  await start('web', 'staging-qa');
  expect(await print('previews')).toBe('');
  expect(await print('previews --json')).toBe('[]\n');
  const reports = [await client.dependencies(), await client.overview(), await print('history'), await print('status')];
  expect(JSON.stringify(reports)).not.toMatch(/preview|ENVIRONMENT|borrowed/);
});

test('previews lists each preview with its base, its own services and its age, the oldest first', async () => {
  const { registry, client, start, print } = await startStaging();
  await start('web', preview, ['billing']);
  await registry.advance(5_000);
  await start('billing', preview);
  await start('web', 'ann-on-staging-qa');
  const rows = (await print('previews')).trim().split('\n');
  expect(rows).toEqual([
    expect.stringMatching(/^PREVIEW +BASE +AGE +OWN SERVICES$/),
    expect.stringMatching(/^pr-12-on-staging +staging +\S.* billing, web$/),
    expect.stringMatching(/^ann-on-staging-qa +staging-qa +\S.* web$/),
  ]);
  const [oldest] = await client.getInstances('web', { environment: preview });
  expect(JSON.parse(await print('previews --json'))[0].since).toBe(oldest?.registered_at);
  const grpc = new GrpcClient(registry.grpcAddress);
  onTestFinished(() => grpc.close());
  expect((await grpc.dependencies()).previews).toEqual((await client.dependencies()).previews);
  expect((await grpc.overview()).previews_total).toBe(2);
});

test('the graph of a preview has its own dependencies and marks what it borrows, and no other graph changes', async () => {
  const { start, print } = await startStaging();
  const readOthers = () => Promise.all([print('graph'), print('graph --environment staging --json')]);
  const before = await readOthers();
  await start('billing', preview, ['db', 'fraud', 'tax']);
  await start('fraud', preview, ['db']);
  expect(await readOthers()).toEqual(before);
  expect(await print(`graph web --environment ${preview}`)).toBe(`web up (borrowed from staging)
└── billing up
    ├── db up (borrowed from staging)
    ├── fraud up
    │   └── db up (borrowed from staging)
    └── tax missing

missing: tax, required by billing
`);
  for (const format of ['dot', 'mermaid'])
    expect(await print(`graph --environment ${preview} -o ${format}`)).toContain('up (borrowed from staging)');
});

test('the graph of the API and the JSON of the command cover the previews, as they cover all environments', async () => {
  const { registry, client, start, print } = await startStaging();
  await start('billing', preview, ['db', 'fraud', 'tax']);
  await start('fraud', preview, ['db']);
  const graph = await client.dependencies();
  expect(graph.services.find(({ name }) => name === 'billing')).toMatchObject({
    instances: 2,
    dependencies: ['db', 'fraud', 'tax'],
  });
  expect(graph.edges).toContainEqual({ from: 'fraud', to: 'db' });
  expect(graph.missing).toMatchObject([{ name: 'tax', required_by: ['billing'] }]);
  expect(graph.startup_order.slice(1)).toEqual([['fraud'], ['billing'], ['web']]);
  expect(graph.outside_previews).toMatchObject([{ name: 'billing', instances: 1, dependencies: ['db'] }]);
  expect(JSON.parse(await print('graph --json')).startup_order).toEqual(graph.startup_order);
  const grpc = new GrpcClient(registry.grpcAddress);
  onTestFinished(() => grpc.close());
  expect(await grpc.dependencies()).toEqual(graph);
});

test('a service lists the dependencies of its previews, and is ready without them', async () => {
  const { registry, start, stop } = await startStaging();
  await start('billing', preview, ['db', 'fraud', 'tax']);
  await start('fraud', preview, ['db']);
  const read = async (path: string) => (await call(registry.url, 'GET', `/v1/services/${path}`)).body;
  const ofPreview = [
    { name: 'fraud', only_for_previews: true },
    { name: 'tax', only_for_previews: true },
  ];
  const db = expect.not.objectContaining({ only_for_previews: true });
  expect(await read('billing/dependencies')).toMatchObject({ dependencies: [db, ...ofPreview], ready: true });
  expect(await read('web/dependencies?transitive=true')).toMatchObject({ ready: true });
  expect(await read('db/dependents')).toMatchObject({ dependents: [{ name: 'billing' }, { name: 'fraud' }] });
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  const namedTo = async (query: object) =>
    Object.keys((await ask('get_service', { service: 'billing', ...query })).dependency_status);
  expect(await namedTo({})).toEqual(['db']);
  expect(await namedTo({ include_environment: preview })).toEqual(['db', 'fraud', 'tax']);
  await stop('db', 'staging', 1);
  expect(await read('billing/dependencies')).toMatchObject({ ready: false });
});

test('a service that runs only in a preview keeps its dependencies in every read', async () => {
  const { registry, start, print } = await startStaging();
  await start('fraud', preview, ['db']);
  expect(await print('graph fraud')).toBe('fraud up\n└── db up (borrowed from staging)\n');
  expect((await call(registry.url, 'GET', '/v1/services/fraud/dependencies')).body).toMatchObject({
    dependencies: [{ name: 'db' }],
    ready: true,
  });
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  const result = await ask('get_service', { service: 'fraud', include_environment: preview });
  expect(result.dependency_status).toEqual({ db: 'up' });
});

test('why and status of a preview first say that its instance crashed, and that its callers find none', async () => {
  const { client, start, stop, print } = await startStaging();
  await start('web', preview, ['billing']);
  await start('billing', preview);
  await stop('billing', preview, 7);
  const loss =
    /^billing lost its last instance in pr-12-on-staging at [^.]+: instance billing-pr-12-on-staging crashed with exit code 7\. Its callers in that preview now find no instance\./;
  expect(await client.why('billing', { environment: preview })).toMatchObject({
    summary: expect.stringMatching(loss),
    cause: 'crash',
    verdict: { state: 'down', environment: preview, needs_attention: false },
  });
  expect(await print(`status --environment ${preview}`)).toMatch(loss);
  expect((await client.why('web', { environment: preview })).summary).toContain('Its dependency billing lost its last');
  for (const line of ['why billing', 'why billing --environment staging', 'status', 'status --environment staging'])
    expect(await print(line), line).not.toMatch(/crash|pr-12/);

  await start('billing', preview);
  expect(await print(`status --environment ${preview}`)).not.toContain('crash');
  await stop('billing', preview, 0);
  expect((await client.why('billing', { environment: preview })).summary).toMatch(/^billing is up in staging/);
  expect(await print(`status --environment ${preview}`)).not.toContain('crash');
});

test('status of a preview says that it has lost its id to the base', async () => {
  const { client, start, print } = await startStaging();
  const { name, id } = await start('billing', preview);
  const interfaces = { TCP: '10.0.0.2:80' };
  await client.register({ name, id, version: '1.0.0', interfaces, metadata: { environment: 'staging' } });
  expect(await print(`status --environment ${preview}`)).toMatch(
    /^billing lost its last instance .* the same id.* now reach staging/,
  );
});

test('the history shows the environments beside a preview, and no line groups several', async () => {
  const { registry, start, print } = await startStaging();
  const others = ['production', 'pr-13-on-staging', preview] as const;
  for (const environment of others) await start('db', environment);
  const [titles = '', ...rows] = (await print('history db')).trim().split('\n');
  const shown = rows.map((row) => row.slice(titles.indexOf('ENVIRONMENT')).split(' ')[0]);
  expect(shown).toEqual([...others.toReversed(), 'staging']);
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  expect((await ask('list_changes', { service: 'db' })).changes[0]).toMatchObject({ environment: preview });
});

test('status warns when a service has used four fifths of its further environments', async () => {
  const { start, print } = await startStaging();
  await Promise.all(Array.from({ length: 79 }, (_, at) => start('web', `pr-${at}-on-staging`)));
  expect(await print('status')).not.toContain('previews');
  await start('web', 'staging-qa');
  expect(await print('status')).toContain('web runs in 80 of at most 100 previews and separate environments');
});

test.each([
  ['no other instance', [], 'find no instance'],
  ['an instance in production', ['production'], 'find no instance'],
  ['an instance without an environment', [undefined], 'find no instance'],
  ['instances in staging and without an environment', [undefined, 'staging'], 'reach staging'],
] as const)(
  'after a crashed preview has released its name, its report says where callers go beside %s',
  async (_, others, result) => {
    const { client, start, stop, print } = await startStaging();
    for (const environment of others) await start('fraud', environment);
    await start('web', preview, ['fraud']);
    await start('fraud', preview);
    await stop('fraud', preview, 3);
    await client.expect({ name: 'fraud', count: 0, environment: preview });
    for (const command of ['why fraud', 'why web', 'status'])
      expect(await print(`${command} --environment ${preview}`), command).toContain(`in that preview now ${result}.`);
  },
);

test('the report on a crash in a preview does not send callers to a base that has crashed too', async () => {
  const { start, stop, print } = await startStaging();
  await start('billing', preview);
  for (const environment of ['staging', preview] as const) await stop('billing', environment, 3);
  expect(await print(`why billing --environment ${preview}`)).toContain('in that preview now find no instance.');
});

test('the graph of a preview borrows from production only what is shared', async () => {
  const { client, start, print } = await startStaging();
  const interfaces = { TCP: '10.0.0.9:25' };
  await client.register({ name: 'mail', version: '1.0.0', interfaces, metadata: { manifest_shared: true } });
  await start('ledger', undefined);
  await start('web', preview, ['ledger', 'mail']);
  expect(await print(`graph web --environment ${preview}`)).toMatch(
    /^web up\n├── ledger missing\n└── mail up \(borrowed from production\)\n/,
  );
});

test('the clean-up of a preview tells a script, too, that no instance has matched', async () => {
  const { registry } = await startStaging();
  const outcome = await run(['deregister', '--environment', preview, '--all', '--url', registry.url]);
  expect(outcome).toEqual({ code: 0, out: '', err: `No instance is registered in ${preview}.\n` });
});

test('the clean-up of a preview releases the names of its crashed services, and downloads no instance of its base', async () => {
  const { client, start, stop, print } = await startStaging();
  for (const name of ['billing', 'fraud', 'web']) await start(name, preview);
  for (const name of ['billing', 'fraud']) await stop(name, preview, 3);
  const list = vi.spyOn(CommandClient.prototype, 'list');
  onTestFinished(() => list.mockRestore());
  await print(`deregister --environment ${preview} --all`);
  const lists = await Promise.all(list.mock.results.map(({ value }) => value));
  expect(lists.flat().map(({ id }) => id)).toEqual([`web-${preview}`]);
  expect((await client.dependencies()).previews).toBeUndefined();
});

test('status of a preview gives an all-clear only if it has reported no problem', async () => {
  const { registry, start, stop } = await startStaging();
  const readEnd = async () => {
    const { code, out } = await run(['status', '--environment', preview, '--url', registry.url]);
    return [code, out];
  };
  await start('billing', preview);
  expect(await readEnd()).toEqual([0, expect.stringContaining(`no service needs attention in ${preview}`)]);
  await stop('billing', preview, 3);
  expect(await readEnd()).toEqual([
    0,
    expect.stringMatching(/1 service needs attention in pr-12-on-staging.*\nbilling +down/s),
  ]);
});
