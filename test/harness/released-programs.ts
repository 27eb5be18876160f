import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Plugin } from 'vite';
import { version } from '../../src/shared/base/runtime/version.ts';
import { npmEnvironment } from './npm-environment.ts';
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

/** The fields of the latest release that this build has removed on purpose. The changelog has the step for each of them. */
export const removedFields: readonly string[] = ['in_grace'];

/** A feature level can change until its release, so its data is needed only when the project has that release's version. */
export const newestArchive =
  version === latestReleasedVersion
    ? join(releasedData, `${version}-level-${latestReleasedLevel}.tar.gz`)
    : currentArchive;

/** The releases import these packages, which the project no longer installs. All of them lock the same versions. */
const formerDependencies = { '@node-rs/crc32': '1.10.8', 'prom-client': '15.1.3' };
const formerPackages = join(projectDirectory, 'node_modules/.cache/releases');

const keepAddonOutside: Plugin = {
  name: 'keep-addon-outside',
  config: () => ({ ssr: { external: ['@node-rs/crc32'] } }),
};

/** Fills a folder unless it exists. Nobody sees it half full, even after an interruption, or if two test files fill it at once. */
async function fillOnce(folder: string, fill: (partial: string) => Promise<void>): Promise<string> {
  if (existsSync(folder)) return folder;
  const partial = `${folder}.${crypto.randomUUID()}`;
  mkdirSync(partial, { recursive: true });
  try {
    await fill(partial);
    renameSync(partial, folder);
  } catch (error) {
    rmSync(partial, { recursive: true });
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

function installFormerPackages(): Promise<string> {
  return fillOnce(formerPackages, async (partial) => {
    // npm takes the indirect versions and the checksums from the lock file, and drops its other entries.
    await extract(commitOfLevel[16], partial, ['package-lock.json']);
    writeFileSync(join(partial, 'package.json'), JSON.stringify({ dependencies: formerDependencies }));
    const options = ['--prefix', partial, '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
    await run('npm', ['install', ...options], { cwd: partial, env: npmEnvironment() });
  });
}

/**
 * Builds a release once, and keeps the result where it can import its former packages and those of the project.
 * @param build copies its result from the sources into the target
 * @param more paths that are needed besides the sources
 * @returns the folder of the result
 */
export async function cachedBuild(
  kind: string,
  commit: string,
  build: (sources: string, target: string) => Promise<void>,
  more: readonly string[] = [],
): Promise<string> {
  return fillOnce(join(await installFormerPackages(), `${kind}-${commit}`), async (partial) => {
    const { directory, remove } = await checkOutSources(commit, more);
    await build(directory, partial).finally(remove);
  });
}

/**
 * Bundles the program of a commit once.
 * @param bundle the function of `scripts/bundle.ts`. The caller passes it, because the harness imports no script.
 * @returns the path of the release's program
 */
export async function buildRelease(
  commit: string,
  bundle: (directory: string, entry: string, plugins: Plugin[]) => Promise<unknown>,
): Promise<string> {
  const built = await cachedBuild('program', commit, async (sources, target) => {
    await bundle(sources, 'src/cli/main.ts', [keepAddonOutside]);
    for (const name of ['dist', 'proto', 'package.json']) {
      cpSync(join(sources, name), join(target, name), { recursive: true });
    }
  });
  return join(built, 'dist/bundle/program.cjs');
}

/**
 * Puts the sources of a commit into a temporary directory, where they can import their former packages and those of the project.
 * @param more paths that are needed besides the sources
 */
export async function checkOutSources(
  commit: string,
  more: readonly string[] = [],
): Promise<{ readonly directory: string; remove(): void }> {
  const former = await installFormerPackages();
  // Below node_modules, the bundler and the compiler would take the sources for a package.
  const parent = mkdtempSync(join(tmpdir(), 'manifest-release-'));
  const directory = join(parent, 'sources');
  mkdirSync(directory);
  await checkOut(commit, directory, more);
  symlinkSync(join(former, 'node_modules'), join(directory, 'node_modules'));
  symlinkSync(join(projectDirectory, 'node_modules'), join(parent, 'node_modules'));
  return { directory, remove: () => rmSync(parent, { recursive: true }) };
}

/** @param more paths that are needed besides the sources */
export function checkOut(commit: string, directory: string, more: readonly string[] = []): Promise<void> {
  return extract(commit, directory, ['src', 'proto', 'package.json', 'tsconfig.json', ...more]);
}

async function extract(commit: string, directory: string, paths: readonly string[]): Promise<void> {
  const archive = join(directory, 'sources.tar');
  await run('git', ['archive', '--output', archive, commit, ...paths], { cwd: projectDirectory }).catch((cause) => {
    const advice = 'This test needs a clone with its whole history. In a shallow one, run: git fetch --unshallow';
    throw new Error(`The released commit ${commit} cannot be read. ${advice}`, { cause });
  });
  await run('tar', ['-xf', archive, '--no-same-owner', '-C', directory]);
}
