import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';
import { createWorkspace, run } from './git-workspace.ts';

test('an install in the project itself does not build, with or without the sources', async () => {
  const { at, copyToRepository } = createWorkspace();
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
