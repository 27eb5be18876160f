import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { linkPackages } from '../packages/linked-packages.ts';
import { sectionOf } from '../recipes/pages.ts';

const run = promisify(execFile);

/** The programs of the document, by their file names. */
function programs(): ReadonlyMap<string, string> {
  const text = readFileSync(join(projectDirectory, 'docs/typescript.md'), 'utf8');
  const blocks = [...text.matchAll(/^```ts\n\/\/ (\S+)\n(.*?)^```$/gms)].map(
    ([, file = '', code = '']) => [file, code] as const,
  );
  if (blocks.length !== text.match(/^```ts$/gm)?.length) throw new Error('A program of the document has no file name.');
  return new Map(blocks);
}

const orchestrator = createServer((request, response) => response.end(`orchestrator received ${request.url}`));
let registry: TestRegistry;
let client: ManifestClient;
let directory = '';
let orchestratorUrl = '';

beforeAll(async () => {
  await once(orchestrator.listen(0, '127.0.0.1'), 'listening');
  orchestratorUrl = `http://127.0.0.1:${(orchestrator.address() as AddressInfo).port}`;
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
  const metadata = { tags: ['core'] };
  await client.keepRegistered({
    name: 'orchestrator',
    version: '1.2.0',
    interfaces: { REST: orchestratorUrl },
    metadata,
  });
  await client.keepRegistered({
    name: 'gateway',
    version: '1.0.0',
    interfaces: { CLI: 'gateway' },
    metadata: { ...metadata, dependencies: ['orchestrator'] },
  });

  directory = mkdtempSync(join(tmpdir(), 'manifest-document-'));
  linkPackages(directory);
  writeFileSync(join(directory, 'package.json'), '{"type": "module"}');
  for (const [file, code] of programs()) {
    writeFileSync(join(directory, file), code);
    // The page promises that each program also runs uncompiled, when it is saved as `.mjs`.
    writeFileSync(join(directory, file.replace(/\.ts$/, '.mjs')), code);
  }
  const compiler = join(projectDirectory, 'node_modules/typescript/bin/tsc');
  const settings = ['--strict', '--target', 'es2022', '--module', 'nodenext', '--moduleResolution', 'nodenext'];
  const types = ['--types', 'node', '--typeRoots', join(projectDirectory, 'node_modules/@types')];
  await run(process.execPath, [compiler, '--noEmit', ...settings, ...types, ...programs().keys()], {
    cwd: directory,
  }).catch((failed: { readonly stdout: string }) => {
    throw new Error(`The programs of the document do not compile:\n${failed.stdout}`);
  });
}, 300_000);

afterAll(async () => {
  client.close();
  orchestrator.close();
  await registry.close();
  rmSync(directory, { recursive: true, force: true });
});

async function output(program: string): Promise<string> {
  const env = { PATH: process.env.PATH, MANIFEST_URL: registry.url };
  return (await run(process.execPath, [program], { cwd: directory, env, timeout: 60_000 })).stdout;
}

test('service.ts uses its dependency, registers, and deregisters at SIGTERM', async () => {
  const [port] = await freePorts(1);
  const env = { PATH: process.env.PATH, MANIFEST_URL: registry.url, PORT: String(port) };
  const service = spawn(process.execPath, ['service.mjs'], { cwd: directory, env, stdio: 'inherit' });
  const ended = once(service, 'exit');
  try {
    const billing = await waitFor(() => client.getService('billing'), { what: 'the service' });
    expect(await (await fetch(`${billing.interfaces.REST}/work`)).text()).toBe('orchestrator received /work');
    service.kill('SIGTERM');
    expect(await ended).toEqual([0, null]);
    expect(await client.getInstances('billing')).toEqual([]);
  } finally {
    service.kill('SIGKILL');
  }
});

test('discover.ts', async () => {
  expect(await output('discover.mjs')).toBe(
    `up: ${orchestratorUrl}
gateway 1.0.0
orchestrator 1.2.0
orchestrator is used by gateway
service_not_found: No instance of the service 'nobody' is registered.
`,
  );
});

test('view.ts', async () => {
  const lines = (await output('view.mjs')).trimEnd().split('\n');
  expect(lines[0]).toMatch(/^orchestrator-[0-9a-f]{8}$/);
  expect(lines[1]).toBe('1');
  expect(lines.at(-1)).toBe('orchestrator is up');
});

test('watch.ts', async () => {
  expect(await output('watch.mjs')).toMatch(/^current: orchestrator-[0-9a-f]{8} is up\n$/);
});

test('lock.ts and leader.ts', async () => {
  expect(await output('lock.mjs')).toMatch(/^writing the report with token \d+\nmigrating: true\n$/);
  expect(await output('leader.mjs')).toMatch(/^true true$/m);
  expect([await client.locks(), await client.getInstances('invoices')]).toEqual([[], []]);
});

test('settings.ts and testing.ts', async () => {
  expect(await output('settings.mjs')).toBe('');
  expect(await output('testing.mjs')).toMatch(/pass 1\b/);
});

test('the table of calls has the methods of the client', () => {
  const table = sectionOf('typescript.md', 'Calls');
  const named = [...table.matchAll(/`(\w+)(?:\(.*?\))?`(?=[,| ])/g)].map(([, name = '']) => name);
  const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(ManifestClient.prototype));
  // The published types omit this method, which only the command `apply` uses.
  const internal = ['registerQuietly'];
  expect(methods.filter((name) => !['constructor', 'close', ...internal, ...named].includes(name))).toEqual([]);
});
