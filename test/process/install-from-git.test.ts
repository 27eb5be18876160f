import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { npmEnvironment } from '../harness/npm-environment.ts';
import { projectDirectory } from '../harness/python.ts';
import { call, registration } from '../harness/rest.ts';
import { expectWholeSbom } from './bill-of-materials.ts';
import { expectCallByName } from './installed-programs.ts';

let directory = '';
const at = (path: string) => join(directory, path);
const run = (command: string, cwd: string, ...more: readonly string[]) => {
  const [program = '', ...parameters] = command.split(' ');
  return promisify(execFile)(program, [...parameters, ...more], { cwd, env: npmEnvironment(), maxBuffer: 2 ** 26 });
};

function copyToRepository(...paths: readonly string[]): void {
  for (const path of paths) cpSync(join(projectDirectory, path), at(`repository/${path}`), { recursive: true });
}

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-git-'));
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

// A project install and npx need the same build, and nothing else of scripts/prepare.mjs.
test('a global install from a git URL runs a member and a call by name', { timeout: 900_000 }, async () => {
  const configuration = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json', '.gitignore'];
  copyToRepository(...configuration, 'bin', 'src', 'scripts', 'proto', 'docs');
  const commit = 'git -c user.name=test -c user.email=test@example.com commit --quiet --message test';
  for (const command of ['git init --quiet', 'git add --all', commit]) await run(command, at('repository'));
  const url = `git+${pathToFileURL(at('repository'))}`;
  await run('npm install --global --prefer-offline --no-audit --no-fund --prefix', directory, at('global'), url);

  const cluster = await Cluster.start({ nodes: 1, program: at('global/bin/chora-manifest') });
  onTestFinished(() => cluster.stop());
  expect((await call(cluster.url(0), 'POST', '/v1/services', registration('web', 'w-1'))).status).toBe(201);
  expect((await call(cluster.url(0), 'GET', '/v1/services/web/instances')).body).toMatchObject([{ id: 'w-1' }]);
  expect((await call(cluster.url(0), 'GET', '/ui/')).status).toBe(200);
  expect((await call(cluster.url(0), 'GET', '/manual/')).status).toBe(200);
  await expectCallByName(at('global/lib'), 'chora-manifest', cluster.grpcAddresses.join());
  expectWholeSbom(at('global/lib/node_modules/chora-manifest'));
});

test('an install in the project itself does not build, with or without the sources', async () => {
  const { prepare } = JSON.parse(readFileSync(join(projectDirectory, 'package.json'), 'utf8')).scripts;
  copyToRepository('LICENSE');
  writeFileSync(
    at('repository/package.json'),
    JSON.stringify({ name: 'test', scripts: { prepare, build: 'mkdir dist' } }),
  );
  // The Dockerfile installs before it copies the sources.
  await run('npm install --no-audit', at('repository'));
  copyToRepository('scripts/prepare.mjs');
  await run('npm ci --omit=dev --no-audit', at('repository'));
  expect(existsSync(at('repository/dist'))).toBe(false);
});
