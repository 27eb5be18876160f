import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { npmPackages, project } from '../scripts/release/artifacts.ts';
import { problemsOfAudit, problemsOfNode, problemsOfPublishing } from '../scripts/release/guards.ts';
import { nameOwnerIn } from '../scripts/release/owner.ts';

const read = (...path: readonly string[]): string => readFileSync(join(...path), 'utf8');

function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'manifest-release-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

test('the checksums cover each file of a release, and fail for a changed byte', () => {
  const cwd = folderWith({ 'a.deb': 'one', 'b.tgz': 'two', SHA256SUMS: 'of an earlier run' });
  execFileSync(join(project, 'scripts/release/checksums.sh'), [cwd]);
  const env = { PATH: process.env.PATH };
  const check = () => spawnSync('sha256sum', ['--check', 'SHA256SUMS'], { cwd, env, encoding: 'utf8' });
  expect(check()).toMatchObject({ status: 0, stdout: 'a.deb: OK\nb.tgz: OK\n' });
  writeFileSync(join(cwd, 'b.tgz'), 'twO');
  expect(check()).toMatchObject({ status: 1, stdout: 'a.deb: OK\nb.tgz: FAILED\n' });
});

test('a release needs a Node.js that is known to be supported', () => {
  expect(problemsOfNode('24.1.0', new Date('2028-04-29'))).toEqual([]);
  expect(problemsOfNode('24.1.0', new Date('2028-04-30')).join()).toContain('reached its end of life');
  expect(problemsOfNode('99.0.0', new Date('2028-04-29')).join()).toContain('is unknown');
});

const owner = { repository: 'a/b', maintainer: 'A <a@team.internal>', securityContact: 'https://team.internal/report' };

test.each([
  ['repository', 'OWNER/REPOSITORY'],
  ['repository', 'https://github.com/a/b'],
  ['maintainer', 'The Manifest authors <authors@manifest.invalid>'],
  ['maintainer', 'A <a@example.com>'],
  ['securityContact', 'mailto:security@manifest.invalid'],
  ['securityContact', ''],
])('publishing fails with the %s "%s"', (key, value) => {
  expect(problemsOfPublishing({ ...owner, [key]: value }, 'a/b')).toEqual([expect.stringContaining(`"${key}" in`)]);
});

test('only the named repository may publish', () => {
  expect(problemsOfPublishing(owner, 'a/b')).toEqual([]);
  expect(problemsOfPublishing(owner, 'fork/b').join()).toContain('This is fork/b');
});

test('the packages name the repository, unless it is a placeholder', () => {
  const copy = folderWith({});
  const files = ['package.json', 'clients/typescript/package.json', 'clients/python/pyproject.toml'];
  for (const file of files) cpSync(join(project, file), join(copy, file));
  nameOwnerIn(copy, npmPackages, { ...owner, repository: 'OWNER/REPOSITORY' });
  for (const file of files) expect(read(copy, file)).toBe(read(project, file));
  nameOwnerIn(copy, npmPackages, owner);
  for (const file of files) expect(read(copy, file)).toContain('https://github.com/a/b');
});

/** Audits a project with one development dependency, at a registry that has these advisories or refuses audits. */
async function audit(severities: readonly string[] | null, accepted: Record<string, string>): Promise<string[]> {
  const bundled = severities?.map((severity, id) => {
    const url = `https://advisories.invalid/GHSA-${id}`;
    return { id: id + 1, url, title: `fault ${id}`, severity, vulnerable_versions: '*' };
  });
  const registry = createServer(({ method }, response) => {
    const versions = { '1.0.0': { name: 'bundled', version: '1.0.0' } };
    response.writeHead(bundled ? 200 : 405);
    response.end(JSON.stringify(method === 'POST' ? { bundled } : { name: 'bundled', versions }));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void registry.close());
  await once(registry, 'listening');
  const root = { devDependencies: { bundled: '1.0.0' } };
  const packages = { '': root, 'node_modules/bundled': { version: '1.0.0', dev: true } };
  const folder = folderWith({
    'package.json': JSON.stringify(root),
    'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages }),
    '.npmrc': `registry=http://127.0.0.1:${(registry.address() as AddressInfo).port}
      noproxy=127.0.0.1\nupdate-notifier=false\nomit=dev\noffline=true\nloglevel=silent`,
  });
  return problemsOfAudit(folder, accepted, { PATH: process.env.PATH, HOME: folder });
}

test('a release fails on each high advisory that is not accepted with a reason', async () => {
  const problems = await audit(['moderate', 'high', 'high', 'critical'], { 'GHSA-1': 'It is unused.', 'GHSA-2': ' ' });
  expect(problems.sort()).toEqual([
    expect.stringContaining('bundled has the critical advisory GHSA-3'),
    expect.stringContaining('bundled has the high advisory GHSA-2'),
  ]);
});

test('a release fails if the audit cannot run', async () => {
  expect((await audit(null, {})).join()).toMatch(/^npm audit gave no report.*405/s);
});

const workflows = join(project, '.github/workflows');

test.each(readdirSync(workflows))('%s pins each action to a commit', (name) => {
  const actions = read(workflows, name).match(/(?<=uses: )\S+/g);
  expect(actions?.filter((action) => !/@[0-9a-f]{40}$/.test(action))).toEqual([]);
});

test('the workflow publishes only attested files, and only on request', () => {
  const { build, attest, ...publishing } = parse(read(workflows, 'release.yml')).jobs;
  expect([build.permissions, attest.needs]).toEqual([undefined, 'build']);
  for (const job of Object.values(publishing)) {
    expect(job).toMatchObject({ if: "vars.PUBLISH == 'true'", needs: 'attest' });
  }
});
