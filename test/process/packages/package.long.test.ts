import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packNpmPackages } from '../../../scripts/release/artifacts.ts';
import { freePorts } from '../../harness/cluster.ts';
import { npmEnvironment } from '../../harness/npm-environment.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';
import { expectWholeSbom } from './bill-of-materials.ts';
import { expectCallByName } from './installed-programs.ts';
import { expectWholePackage, filesBelow } from './package-files.ts';

const run = promisify(execFile);
const from = (path: string) => join(projectDirectory, path);

let directory = '';
let tarballs: readonly string[] = [];
/** A project with both packages, and one with the client only. */
const both = () => join(directory, 'both');
const clientOnly = () => join(directory, 'client-only');
let warnings = '';

/** Needs the npm registry, or everything in npm's cache. @returns what npm reported */
async function install(project: string, packages: readonly string[]): Promise<string> {
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{"type": "module", "private": true}');
  const options = ['--engine-strict', '--prefer-offline', '--no-audit', '--no-fund'];
  const place = { cwd: project, env: npmEnvironment(), timeout: 300_000 };
  return (await run('npm', ['install', ...options, ...packages], place)).stderr;
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-package-'));
  // `npm run release` has the packages checked that it made.
  const released = process.env.RELEASE_DIRECTORY;
  tarballs = released
    ? filesBelow(released)
        .filter((file) => file.endsWith('.tgz'))
        .map((file) => join(released, file))
    : await packNpmPackages(directory);
  warnings = await install(both(), tarballs);
  await install(
    clientOnly(),
    tarballs.filter((file) => file.includes('manifest-client')),
  );
}, 900_000);

afterAll(() => rmSync(directory, { recursive: true, force: true }));

const installed = (name: string) => join(both(), 'node_modules', name);

/** Packages that the modules of a package import, without those of Node.js. */
function importsOf(name: string): string[] {
  const modules = filesBelow(installed(name)).filter(
    (path) => path.endsWith('.js') && !/^(dist\/(ui|manual)|examples)\//.test(path),
  );
  const specifiers = modules.flatMap((path) =>
    [...readFileSync(join(installed(name), path), 'utf8').matchAll(/^(?:import|export) .*?from '([^.'][^']*)'/gm)].map(
      ([, specifier = '']) => specifier,
    ),
  );
  return [...new Set(specifiers)].filter((specifier) => !specifier.startsWith('node:')).sort();
}

test('chora-manifest has the bundles, the client and the documentation, and no loose copy of the server', () => {
  expectWholePackage(filesBelow(installed('chora-manifest')));
});

test('chora-manifest lists all that it bundles, in the same file as another build', () => {
  expectWholeSbom(installed('chora-manifest'));
  for (const file of ['dist/sbom.cdx.json', 'dist/THIRD-PARTY-NOTICES.txt']) {
    expect(readFileSync(join(installed('chora-manifest'), file), 'utf8')).toBe(readFileSync(from(file), 'utf8'));
  }
  expect(readdirSync(join(both(), 'node_modules'))).not.toContain('fastify');
});

test('chora-manifest-client has the client without the server', () => {
  const files = filesBelow(installed('chora-manifest-client'));
  const server = /^dist\/(cli|consensus|member|server|testing)\//;
  expect(files.filter((path) => server.test(path))).toEqual([]);
  expect(files).toContain('LICENSE');
  const text = readFileSync(join(installed('chora-manifest-client'), 'package.json'), 'utf8');
  const { dependencies, peerDependencies } = JSON.parse(text);
  expect(importsOf('chora-manifest-client')).toEqual(Object.keys({ ...dependencies, ...peerDependencies }).sort());
});

test('both packages install without warnings about versions', () => {
  expect(warnings).not.toMatch(/EBADENGINE|deprecated/);
});

test('chora-manifest-client installs one other package, and names those that gRPC needs', async () => {
  expect(readdirSync(join(clientOnly(), 'node_modules')).filter((name) => !name.startsWith('.'))).toEqual([
    'chora-manifest-client',
    'eventsource-parser',
  ]);
  const program = (entry: string) =>
    run(process.execPath, ['--eval', `import('${entry}').then((all) => console.log(typeof all.ManifestClient))`], {
      cwd: clientOnly(),
    });
  expect((await program('chora-manifest-client')).stdout).toBe('function\n');
  await expect(program('chora-manifest-client/grpc')).rejects.toThrow("Cannot find package '@grpc/grpc-js'");
});

test('every source map contains its source', () => {
  for (const name of ['chora-manifest', 'chora-manifest-client']) {
    const maps = filesBelow(installed(name)).filter((path) => path.endsWith('.map'));
    expect(maps.length).toBeGreaterThan(20);
    for (const path of maps) {
      const map = JSON.parse(readFileSync(join(installed(name), path), 'utf8'));
      const source = readFileSync(from(`src/${path.slice('dist/'.length, -'.js.map'.length)}.ts`), 'utf8');
      expect([path, map.sourcesContent]).toEqual([path, [source]]);
    }
  }
});

test('the links of the README lead to files of the package', () => {
  const readme = readFileSync(join(installed('chora-manifest'), 'README.md'), 'utf8');
  const links = [...readme.matchAll(/\]\((?!https?:)([^)#]+)/g)].map(([, path = '']) => path);
  expect(links.length).toBeGreaterThan(5);
  const packed = new Set(filesBelow(installed('chora-manifest')));
  expect(links.filter((path) => !packed.has(path))).toEqual([]);
});

test('the installed program runs a member, and both clients use it', async () => {
  const program = join(both(), 'node_modules/.bin/chora-manifest');
  expect(statSync(program).mode & 0o111).toBe(0o111);
  const env = { ...noInstallation, PATH: process.env.PATH ?? '' };
  const cli = (...parameters: readonly string[]) => run(program, parameters, { cwd: both(), env, timeout: 60_000 });
  const { version } = JSON.parse(readFileSync(from('package.json'), 'utf8'));
  expect((await cli('--version')).stdout).toBe(`${version}\n`);
  const [rest = 0, grpc = 0, peer = 0] = await freePorts(3);
  const url = `http://127.0.0.1:${rest}`;
  const ports = ['--rest-port', rest, '--grpc-port', grpc, '--peer-port', peer].map(String);
  const member = spawn(program, ['serve', ...ports, '--data-dir', join(directory, 'data')], {
    cwd: both(),
    stdio: 'ignore',
    env,
  });
  const ended = once(member, 'exit');
  try {
    await waitFor(async () => (await call(url, 'GET', '/v1/services')).status === 200 || undefined, {
      timeoutMs: 60_000,
      what: 'the member to serve',
    });
    const registration = ['register', 'billing', '--id', 'b-1', '--version', '1.0.0', '--interface', 'CLI=billing'];
    expect((await cli(...registration, '--url', url)).stdout).toBe('b-1\n');
    writeFileSync(join(both(), 'program.mjs'), programText);
    const { stdout } = await run(process.execPath, ['program.mjs', url, `127.0.0.1:${grpc}`], {
      cwd: both(),
      timeout: 60_000,
    });
    expect(stdout).toBe(
      'REST: billing b-1 is up\ngRPC: billing b-1 is up\ntesting: 0 instances\nRegistryError: true\n',
    );
    await expectCallByName(both(), 'chora-manifest', `127.0.0.1:${grpc}`);
    await expectCallByName(clientOnly(), 'chora-manifest-client', url);
    for (const start of [[installed('chora-manifest/dist/cli/main.js')], ['--enable-source-maps', program]]) {
      expect((await run(process.execPath, [...start, 'get', 'billing', '--url', url], { env })).stdout).toContain(
        'b-1',
      );
    }
    member.kill('SIGTERM');
    expect(await ended).toEqual([0, null]);
  } finally {
    member.kill('SIGKILL');
  }
});

const programText = `
import { createRequire } from 'node:module';
import { ManifestClient } from 'chora-manifest-client';
import { ManifestClient as GrpcClient, RegistryError } from 'chora-manifest';
import { startTestRegistry } from 'chora-manifest/testing';

const [url, address] = process.argv.slice(2);
for (const [protocol, client] of [['REST', new ManifestClient(url)], ['gRPC', new GrpcClient(address)]]) {
  const { name, id, status } = await client.getService('billing');
  console.log(\`\${protocol}: \${name} \${id} is \${status}\`);
  client.close();
}
const registry = await startTestRegistry();
// CommonJS, and the gRPC client of the other package.
const { ManifestClient: Required } = createRequire(import.meta.url)('chora-manifest-client/grpc');
const client = new Required(registry.grpcAddress);
console.log(\`testing: \${(await client.list()).length} instances\`);
const refusal = await registry.setRegion('no name', []).catch((error) => error);
console.log(\`RegistryError: \${refusal instanceof RegistryError}\`);
client.close();
await registry.close();
`;

const rightProgram = (name: string) => `
import { type InstanceRecord, ManifestClient, RegistryError } from '${name}';

using client = new ManifestClient();
const billing: InstanceRecord = await client.getService('billing');
const { orchestrator } = await client.waitFor(['orchestrator']);
const failure: unknown = await client.getService('nobody').catch((error: unknown) => error);
if (failure instanceof RegistryError && failure.code === 'service_not_found') throw new Error(billing.id + orchestrator.id);
`;

const wrongProgram = `import { ManifestClient } from 'chora-manifest-client';
const client = new ManifestClient('http://127.0.0.1:1');
await client.list({ status: 'dead' });
await client.list({ service: 'billing' });
await client.keepRegistered({ name: 'a', version: '1.0.0' });
new ManifestClient({ url: 'http://127.0.0.1:1' });
`;

test.each([
  { module: 'nodenext', resolution: 'nodenext', library: 'es2022', types: 'node' },
  { module: 'esnext', resolution: 'bundler', library: 'es2022,dom', types: '' },
])(
  'their types are complete and strict with module resolution "$resolution"',
  async ({ module, resolution, library, types }) => {
    const names = ['chora-manifest-client', 'chora-manifest-client/grpc', 'chora-manifest'];
    const files = names.map((name, position) => [`right-${position}.ts`, rightProgram(name)] as const);
    for (const [file, text] of [...files, ['wrong.ts', wrongProgram] as const]) writeFileSync(join(both(), file), text);
    const compilerOptions = {
      strict: true,
      exactOptionalPropertyTypes: true,
      skipLibCheck: false,
      noEmit: true,
      target: 'es2022',
      module,
      moduleResolution: resolution,
      lib: library.split(','),
      types: types === '' ? [] : [types],
      typeRoots: [from('node_modules/@types')],
    };
    const configuration = { compilerOptions, files: [...files.map(([file]) => file), 'wrong.ts'] };
    writeFileSync(join(both(), 'tsconfig.json'), JSON.stringify(configuration));
    const compiler = from('node_modules/typescript/bin/tsc');
    const { stdout } = await run(process.execPath, [compiler], { cwd: both(), timeout: 240_000 }).catch(
      (failed: { readonly stdout: string }) => failed,
    );
    const errors = stdout.split('\n').filter((line) => line.includes('error TS'));
    expect(errors.map((line) => line.split(',', 1)[0])).toEqual([3, 4, 5, 6].map((line) => `wrong.ts(${line}`));
  },
);
