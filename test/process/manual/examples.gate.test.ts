import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { credentials, loadPackageDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { afterAll, beforeAll, expect, type TestContext, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { npmEnvironment } from '../../harness/npm-environment.ts';
import { hasModules, howToInstallPackages, projectDirectory, python } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { linkPackages } from '../packages/linked-packages.ts';

const run = promisify(execFile);
const from = (path: string) => join(projectDirectory, path);

/** A built member, because the MCP example has a check that must be probed. */
let registry: Cluster;
let client: ManifestClient;
/** A project with the examples. */
let directory = '';

beforeAll(async () => {
  registry = await Cluster.start({ nodes: 1 });
  client = new ManifestClient(registry.urls);
  directory = mkdtempSync(join(tmpdir(), 'manifest-examples-'));
  cpSync(from('examples'), directory, { recursive: true });
  writeFileSync(join(directory, 'package.json'), '{"type": "module", "private": true}');
});

afterAll(async () => {
  client.close();
  await registry.stop();
  rmSync(directory, { recursive: true, force: true });
});

/** Runs an example while `use` uses the service that it registered, and stops it as an operator does. */
async function runExample(
  program: string,
  file: string,
  name: string,
  use: (interfaces: Readonly<Record<string, string>>) => Promise<void>,
): Promise<void> {
  const [port] = await freePorts(1);
  const env = {
    ...process.env,
    PORT: String(port),
    MANIFEST_URL: registry.url(0),
    MANIFEST_ENDPOINTS: registry.grpcAddresses[0],
    PYTHONPATH: from('clients/python/src'),
    PYTHONDONTWRITEBYTECODE: '1',
  };
  const service: ChildProcess = spawn(program, [join(directory, file)], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  const output: string[] = [];
  for (const stream of [service.stdout, service.stderr])
    stream?.setEncoding('utf8').on('data', (text) => output.push(text));
  const ended = once(service, 'exit');
  try {
    const find = async () => {
      if (service.exitCode !== null) throw new Error(output.join(''));
      return (await client.getInstances(name, { status: 'up' }))[0];
    };
    const { interfaces } = await waitFor(find, { what: `${file} to register` });
    await use(interfaces);
    service.kill('SIGTERM');
    await ended;
    expect(await client.getInstances(name)).toEqual([]);
  } finally {
    service.kill('SIGKILL');
  }
}

async function greetsOverRest({ REST }: Readonly<Record<string, string>>): Promise<void> {
  // An instance is listed only when its port is open, so the first request must succeed.
  const response = await fetch(`${REST}/greet/Ada`);
  expect(await response.json()).toEqual({ greeting: 'Hello Ada' });
}

test.each([
  ['fastapi_service.py', ['fastapi', 'uvicorn']],
  ['flask_service.py', ['flask']],
])('%s', async (file, modules) => {
  expect(hasModules(...modules), howToInstallPackages).toBe(true);
  await runExample(python, file, 'greeter', greetsOverRest);
});

test('fastapi_service.py in a TestClient, which starts it outside the main thread', async (context) => {
  const program = `
from fastapi.testclient import TestClient
from fastapi_service import app
with TestClient(app) as client:
    print(client.get("/greet/Ada").json()["greeting"])
`;
  context.skip(!hasModules('fastapi', 'uvicorn', 'httpx'), howToInstallPackages);
  const env = {
    ...process.env,
    MANIFEST_URL: registry.url(0),
    PYTHONPATH: `${directory}:${from('clients/python/src')}`,
  };
  const { stdout } = await run(python, ['-B', '-c', program], { env });
  expect(stdout).toBe('Hello Ada\n');
  expect(await client.getInstances('greeter')).toEqual([]);
});

test('express-service.js', async (context) => {
  await installFrameworks(context);
  await runExample(process.execPath, 'express-service.js', 'greeter', greetsOverRest);
});

test('grpc-service.js', async (context) => {
  await installFrameworks(context);
  await runExample(process.execPath, 'grpc-service.js', 'greeter', async ({ gRPC = '' }) => {
    // biome-ignore lint/suspicious/noExplicitAny: the library makes the class at run time.
    const { greeter } = loadPackageDefinition(loadSync(from('examples/greeter.proto'))) as any;
    const caller = new greeter.v1.Greeter(gRPC, credentials.createInsecure());
    expect(await promisify(caller.greet.bind(caller))({ name: 'Ada' })).toEqual({ greeting: 'Hello Ada' });
    caller.close();
  });
});

test('mcp-server.js', async (context) => {
  await installFrameworks(context);
  await runExample(process.execPath, 'mcp-server.js', 'service-finder', async ({ MCP = '' }) => {
    const response = await fetch(MCP, {
      method: 'POST',
      headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream' },
      body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: 'list_services' } }),
    });
    expect(await response.text()).toContain('"text":"manifest\\nservice-finder"');
  });
});

let frameworks: Promise<string | null> | undefined;

/** Skips the test where npm cannot install them. In CI it must. */
async function installFrameworks(context: TestContext): Promise<void> {
  frameworks ??= installFromNpm();
  const failure = await frameworks;
  if (failure !== null && process.env.CI) throw new Error(failure);
  context.skip(failure !== null, `npm could not install the frameworks: ${failure}`);
}

async function installFromNpm(): Promise<string | null> {
  const names = ['express', '@modelcontextprotocol/sdk', '@grpc/grpc-js', '@grpc/proto-loader', 'protobufjs'];
  const options = ['--prefer-offline', '--no-audit', '--no-fund', '--fetch-retries', '1'];
  try {
    await run('npm', ['install', ...options, ...names], { cwd: directory, env: npmEnvironment(), timeout: 200_000 });
  } catch (error) {
    return (error as Error).message;
  }
  linkPackages(directory);
  return null;
}
