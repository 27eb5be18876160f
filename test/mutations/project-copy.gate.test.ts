import { execFileSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { latestRelease, latestReleasedVersion } from '../harness/released-programs.ts';
import { ProjectCopy } from './project-copy.ts';

test('a copy of the project can read the release with which some tests compare it', () => {
  const copy = new ProjectCopy();
  onTestFinished(() => copy.remove());
  const file = `${latestRelease}:package.json`;
  const text = execFileSync('git', ['show', file], { cwd: copy.directory, encoding: 'utf8' });
  expect(JSON.parse(text).version).toBe(latestReleasedVersion);
});
