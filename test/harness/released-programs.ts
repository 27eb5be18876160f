import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { version } from '../../src/shared/base/runtime/version.ts';
import { projectDirectory } from './python.ts';
import { currentArchive, releasedData } from './released-data.ts';

const run = promisify(execFile);

/** The commit of each release, by the greatest feature level that it has. */
export const commitOfLevel = {
  6: '501206137b8d16113119beb5628b923f663e6e2c',
  8: '1be5c1965ec67993680063bb64dad8db892762b1',
  9: 'd89fd7f691e7b146f1ede8868b467dce2774d773',
  10: 'c83a7da6d484c72c79139407ea8620a654b591aa',
  11: '5fa78befd5fb6e4c980584f42b3120637f412b57',
  12: '774d2de977f55a776e85c1b2115aca6c4907dd59',
  13: '00dac9763577af139f512e751e48d5fb4979272e',
  14: 'e76efc8a948e7273335cb427bb30857860bacaae',
  15: '55e6d2f05ecb017fed78065e13aa12d7686779af',
  16: 'c3c60e069856a2424cda4546df0136935e3dc506',
} as const;

/** The comparisons and the rolling upgrades use only this release. The earlier ones only write data that this build must open. */
export const latestReleasedVersion = '0.9.0';
export const latestReleasedLevel = 16;
export const latestRelease = commitOfLevel[latestReleasedLevel];

/** A feature level can change until its release, so its data is needed only when the project has that release's version. */
export const newestArchive =
  version === latestReleasedVersion
    ? join(releasedData, `${version}-level-${latestReleasedLevel}.tar.gz`)
    : currentArchive;

/**
 * Builds a commit once, with the packages that are installed now.
 * @param bundle the function of `scripts/bundle.ts`. The caller passes it, because the harness imports no script.
 * @returns the path of the release's program
 */
export async function buildRelease(
  commit: string,
  bundle: (directory: string, entry: string) => Promise<unknown>,
): Promise<string> {
  const cached = join(projectDirectory, `node_modules/.cache/release-${commit}`);
  if (!existsSync(cached)) {
    const { directory, remove } = await checkOutSources(commit);
    try {
      await bundle(directory, 'src/cli/main.ts');
      // An interrupted copy must not pass for a build, and another test file may build the same commit at the same time.
      const partial = `${cached}.${process.pid}`;
      for (const name of ['dist', 'proto', 'package.json']) {
        cpSync(join(directory, name), join(partial, name), { recursive: true });
      }
      if (existsSync(cached)) rmSync(partial, { recursive: true });
      else renameSync(partial, cached);
    } finally {
      remove();
    }
  }
  return join(cached, 'dist/bundle/program.cjs');
}

/** Puts the sources of a commit into a temporary directory, where they can import the packages that are installed now. */
export async function checkOutSources(commit: string): Promise<{ readonly directory: string; remove(): void }> {
  // Below node_modules, the bundler would take the sources for a package.
  const directory = mkdtempSync(join(tmpdir(), 'manifest-release-'));
  await checkOut(commit, directory);
  symlinkSync(join(projectDirectory, 'node_modules'), join(directory, 'node_modules'));
  return { directory, remove: () => rmSync(directory, { recursive: true }) };
}

/** @param more paths that are needed besides the sources */
export async function checkOut(commit: string, directory: string, more: readonly string[] = []): Promise<void> {
  const archive = join(directory, 'sources.tar');
  const paths = ['src', 'proto', 'package.json', 'tsconfig.json', ...more];
  await run('git', ['archive', '--output', archive, commit, ...paths], { cwd: projectDirectory }).catch((cause) => {
    const advice = 'This test needs a clone with its whole history. In a shallow one, run: git fetch --unshallow';
    throw new Error(`The released commit ${commit} cannot be read. ${advice}`, { cause });
  });
  await run('tar', ['-xf', archive, '--no-same-owner', '-C', directory]);
}
