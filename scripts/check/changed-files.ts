import { execFileSync, spawnSync } from 'node:child_process';

/** The first of these branches that exists is the one into which a change will be merged. */
const mainBranches = ['origin/HEAD', 'origin/main', 'main'];

const git = (cwd: string, ...parameters: string[]): string[] =>
  execFileSync('git', parameters, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26 })
    .split('\0')
    .filter(Boolean);

function findMergeBase(cwd: string): string {
  for (const branch of mainBranches) {
    const { status, stdout } = spawnSync('git', ['merge-base', 'HEAD', branch], { cwd, encoding: 'utf8' });
    if (status === 0) return stdout.trim();
  }
  return 'HEAD';
}

/** Lists the files that differ from the merge base with the main branch, whether they are committed or not. */
export const listChangedFiles = (cwd: string): string[] => [
  ...git(cwd, 'diff', '-z', '--name-only', '--no-renames', findMergeBase(cwd)),
  ...git(cwd, 'ls-files', '-z', '--others', '--exclude-standard'),
];

export const listTestFiles = (cwd: string): string[] =>
  git(cwd, 'ls-files', '-z', '--cached', '--others', '--exclude-standard', 'test/*.test.ts');
