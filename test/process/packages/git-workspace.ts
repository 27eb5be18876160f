import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { npmEnvironment } from '../../harness/npm-environment.ts';
import { projectDirectory } from '../../harness/python.ts';

export const run = (command: string, cwd: string, ...more: readonly string[]) => {
  const [program = '', ...parameters] = command.split(' ');
  return promisify(execFile)(program, [...parameters, ...more], { cwd, env: npmEnvironment(), maxBuffer: 2 ** 26 });
};

/** Creates a directory for this test. `copyToRepository` copies files of the project into its folder `repository`. */
export function createWorkspace() {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-git-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const at = (path: string) => join(directory, path);
  const copyToRepository = (...paths: readonly string[]): void => {
    for (const path of paths) cpSync(join(projectDirectory, path), at(`repository/${path}`), { recursive: true });
  };
  return { directory, at, copyToRepository };
}
