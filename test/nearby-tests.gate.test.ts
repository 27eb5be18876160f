import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { listChangedFiles } from '../scripts/check/changed-files.ts';
import { nearbyTests, slowTests } from '../scripts/check/nearby-tests.ts';

const tests = [
  'test/gate.test.ts',
  'test/client/by-name/fetch-urls.test.ts',
  'test/client-cases/calls.test.ts',
  'test/docs/links.test.ts',
  'test/process/clients/python-client.test.ts',
  'test/process/clients/python-lint.gate.test.ts',
  'test/process/clients/python-stubs.gate.test.ts',
  'test/state/registry/snapshot.test.ts',
  'test/state/registry/locks/claims.test.ts',
  'test/state/registry/locks/sessions.test.ts',
  'test/structure/structure.test.ts',
];

test.each([
  ['src/state/registry/locks/claim-table.ts', ['state/registry/locks/claims', 'state/registry/locks/sessions']],
  ['src/state/registry/snapshot.ts', ['state/registry/snapshot']],
  ['src/state/registry/keys/key-store.ts', ['state/registry/snapshot']],
  ['test/state/registry/locks/lock-driver.ts', ['state/registry/locks/claims', 'state/registry/locks/sessions']],
  ['test/state/registry/locks/claims.test.ts', ['state/registry/locks/claims']],
  ['test/state/registry/locks/deleted.test.ts', []],
  ['src/README.md', ['docs/links']],
  ['src/client/by-name/balancer.ts', ['client/by-name/fetch-urls', 'client-cases/calls']],
  [
    'clients/python/src/chora_manifest_client/client.py',
    ['process/clients/python-lint.gate', 'process/clients/python-stubs.gate'],
  ],
  ['clients/python/README.md', ['docs/links']],
  [
    'test/client-cases/call-cases.json',
    ['client-cases/calls', 'process/clients/python-lint.gate', 'process/clients/python-stubs.gate'],
  ],
  ['.ci/run', ['gate']],
  ['src/shared/grpc-messages/messages.ts', []],
  ['LICENSE', []],
])('a change of %s runs %j and the tests of the structure', (file, expected) => {
  const paths = [...expected, 'structure/structure'].map((name) => `test/${name}.test.ts`);
  expect(nearbyTests([file], tests)).toEqual(paths.sort());
});

test('a slow test is left out, unless it has changed itself', () => {
  const seconds = { 'test/a.test.ts': 29, 'test/b.test.ts': 30, 'test/c.test.ts': 90 };
  const nearby = [...Object.keys(seconds), 'test/new.test.ts'];
  expect(slowTests(['test/c.test.ts'], nearby, seconds)).toEqual(['test/b.test.ts']);
});

test('the changed files include the commits of a branch, but not the later commits of main', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'manifest-check-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
  const env = { PATH: process.env.PATH, GIT_CONFIG_NOSYSTEM: 'true' };
  const git = (...parameters: string[]) => execFileSync('git', [...author, ...parameters], { cwd, env, stdio: 'pipe' });
  const commit = (file: string) => {
    writeFileSync(join(cwd, file), file);
    git('add', file);
    git('commit', '--message', file);
  };
  git('init', '--initial-branch=main');
  commit('edited');
  commit('only-in-main');
  git('switch', '--create', 'work', 'main~');
  commit('committed');
  for (const file of ['edited', 'untracked']) writeFileSync(join(cwd, file), 'new text');
  expect(listChangedFiles(cwd)).toEqual(['committed', 'edited', 'untracked']);
});
