import { execFileSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { commitOfLevelThirteen } from '../harness/released-programs.ts';
import { ProjectCopy } from './project-copy.ts';

test('a copy of the project can read the releases with which some tests compare it', () => {
  const copy = new ProjectCopy();
  onTestFinished(() => copy.remove());
  const file = `${commitOfLevelThirteen}:package.json`;
  const text = execFileSync('git', ['show', file], { cwd: copy.directory, encoding: 'utf8' });
  expect(JSON.parse(text).version).toBe('0.6.0');
});
