/** `first-release/` has the programs of `docs/clients.md` at c62372a, and the public names of that commit. Never change them. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ManifestGrpcClient } from '../../../src/client/grpc/index.ts';
import { Cluster, fastProgram } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { linkPackages } from '../packages/linked-packages.ts';

const run = promisify(execFile);
const saved = (name: string) => readFileSync(join(projectDirectory, 'test/process/first-release', name), 'utf8');
const names: Record<'exports' | 'metrics' | 'routes' | 'python', string[]> & { commands: Record<string, string[]> } =
  JSON.parse(saved('names.json'));

const orchestrator = createServer((request, response) => response.end(`${request.method} ${request.url}`));
let cluster: Cluster;
let client: ManifestGrpcClient;

const options = () => ({ cwd: cluster.directory, env: { MANIFEST_ENDPOINTS: cluster.grpcAddresses.join() } });

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1 });
  client = new ManifestGrpcClient({ endpoints: cluster.grpcAddresses });
  await once(orchestrator.listen(0, '127.0.0.1'), 'listening');
  const interfaces = { REST: `http://127.0.0.1:${(orchestrator.address() as AddressInfo).port}` };
  const ttl = { heartbeat_interval: 300, unhealthy_after: 900, remove_after: 1_800 };
  await client.register(registration('orchestrator', 'o-1', { interfaces, ttl, metadata: { tags: ['core'] } }));
  await client.register(registration('gateway', 'g-1', { ttl, metadata: { dependencies: ['orchestrator'] } }));

  linkPackages(cluster.directory);
  const files = [...saved('programs.txt').matchAll(/^\/\/ (\S+\.ts)\n(.*?)(?=^\/\/ \S+\.ts\n|(?!.))/gms)]
    .map(([, file = '', code = '']) => [file, code] as const)
    .concat([['exports.ts', `export type { ${names.exports.join(', ')} } from 'chora-manifest';`]]);
  expect(files).toHaveLength(12);
  for (const [file, code] of files) writeFileSync(join(cluster.directory, file), code);
  writeFileSync(join(cluster.directory, 'package.json'), '{"type": "module"}');
  const settings = '--strict --target es2022 --module nodenext --lib es2023 --types node --typeRoots'.split(' ');
  const compiler = [join(projectDirectory, 'node_modules/typescript/bin/tsc'), ...settings];
  const parameters = [...compiler, join(projectDirectory, 'node_modules/@types'), ...files.map(([file]) => file)];
  const { stdout } = await run(process.execPath, parameters, options()).catch((failed: { stdout: string }) => failed);
  expect(stdout).toBe('');
});

afterAll(async () => {
  client?.close();
  orchestrator.close();
  await cluster?.stop();
});

test.each([
  ['by-hand.js', /^up for (15|14\.\d+) s\n$/],
  ['discover.js', /^orchestrator is at http\S+\n(core: .*\n)+depends on it: gateway\nstart in .*"gateway".*\n.*nobody/],
  ['view.js', /orchestrator at revision \d+, live, 0 ms old\n(.*\n)*added orchestrator up\n$/],
  ['watch.js', /^there is o-1\nthat was all, at revision \d+\n$/],
  ['dependencies.js', /^ready: http\S+ and http\S+\nmissing: billing,search; not up: \n$/],
  ['proxy.js', /^POST \/deploy\n$/],
  ['interfaces.js', /^CLI: composer-cli\nMCP: tcp:\S+\nREST: http:\S+\nfor agents: composer\n$/],
  ['diagnose.js gateway g-1', /^registry healthy, led by node-1; .*\n.*\ng-1 is up, .*\nheartbeat succeeded: 900 s/],
  ['diagnose.js gateway none', /\nnone is not listed\nheartbeat failed: service_not_found: /],
])('%s runs unchanged', async (command, output) => {
  expect((await run(process.execPath, command.split(' '), options())).stdout).toMatch(output);
});

test.each([
  ['service.js', 'my-service', 'hello'],
  ['complete.js', 'example-service', 'GET /'],
])('%s registers, serves, and deregisters at SIGTERM', async (program, name, response) => {
  const service = spawn(process.execPath, [program], options());
  onTestFinished(() => void service.kill('SIGKILL'));
  let output = '';
  service.stdout.on('data', (text) => {
    output += text;
  });
  const { id, interfaces } = await waitFor(() => client.getService(name), { timeoutMs: 60_000, what: name });
  expect(await (await fetch(interfaces.REST ?? '')).text()).toBe(response);
  await expect.poll(() => output).toContain(id);
  service.kill('SIGTERM');
  expect(await once(service, 'exit')).toEqual([0, null]);
  expect((await client.getInstances(name, {})).value).toEqual([]);
});

test('the other calls of ManifestGrpcClient keep their arguments and results', async () => {
  expect(await client.status({ stateHash: true })).toMatchObject({ state: { hash: expect.any(String) } });
  const targets = ['g-1', 'none'].map((id) => ({ name: 'gateway', id }));
  expect(await client.heartbeats(targets)).toMatchObject({ renewed: 1, failed: [{ error: 'service_not_found' }] });
  const { value } = await client.list({ after: { name: 'manifest', id: 'z' }, limit: 1 });
  expect(value.instances.map(({ id }) => id)).toEqual(['o-1']);
  const missing = { code: 'dependency_not_found', details: { missing_dependencies: ['billing'] } };
  await expect(client.resolve(['billing'])).rejects.toMatchObject(missing);
  const kept = await client.keepRegistered(registration('web', 'w-1', { metadata: { tags: ['old'] } }));
  expect(await kept.update({ version: '2.0.0', interfaces: { CLI: 'web' } })).toMatchObject({ created: false });
  const { interfaces, metadata } = await client.getService('web');
  expect([interfaces, metadata]).toEqual([{ CLI: 'web' }, {}]);
  expect((await kept.stop()).outcome).toBe('deregistered');
});

test('all metrics and routes still exist', async () => {
  const { body: metrics } = await call(cluster.url(0), 'GET', '/v1/metrics');
  expect(names.metrics.filter((metric) => !metrics.includes(`# TYPE ${metric}\n`))).toEqual([]);
  const { paths } = (await call(cluster.url(0), 'GET', '/v1/openapi.json')).body;
  const routes = names.routes.map((route) => route.split(' '));
  expect(routes.filter(([method = '', path = '']) => !paths[path]?.[method.toLowerCase()])).toEqual([]);
});

test.each(Object.entries(names.commands))('%s still has its flags and variables', async (command, words) => {
  const { stdout } = await run(process.execPath, [fastProgram(), command, '--help']);
  expect(stdout.match(/[\w-]+/g)).toEqual(expect.arrayContaining(words));
});

test('the Python client still has its names', async () => {
  const program = `from chora_manifest_client import ${names.python.join()}; print(CachedRegistry.__name__)`;
  const env = { PATH: process.env.PATH, PYTHONPATH: join(projectDirectory, 'clients/python/src') };
  expect((await run(process.env.PYTHON ?? 'python3', ['-c', program], { env })).stdout).toBe('CachedRegistry\n');
});
