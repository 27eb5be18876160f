import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { nameOwnerIn, owner } from './owner.ts';

const run = promisify(execFile);

/** The root of the project. */
export const project = fileURLToPath(new URL('../../', import.meta.url));

/** Folders of the npm packages. */
export const npmPackages = ['.', 'clients/typescript'] as const;

const configuration = ['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json'];
const sources = ['bin', 'src', 'scripts', 'proto', 'docs', 'deploy', 'examples', 'clients'];
const texts = ['README.md', 'LICENSE', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md'];
const generated: ReadonlySet<string> = new Set(['dist', 'node_modules', 'build', '__pycache__']);

/** The npm packages as `npm publish` would send them. @returns their files in `directory` */
export function packNpmPackages(
  directory: string,
  folders: readonly string[] = npmPackages,
): Promise<readonly string[]> {
  return inCopy(async (copy) => {
    symlinkSync(join(project, 'node_modules'), join(copy, 'node_modules'));
    // Only an installation from git needs this script, but npm 12 warns about it for a packed package too.
    await run('npm', ['pkg', 'delete', 'scripts.prepare'], { cwd: copy });
    for (const folder of folders)
      await run('npm', ['pack', '--pack-destination', directory], { cwd: join(copy, folder) });
    return filesIn(directory, '.tgz');
  });
}

/** The Python package, built without a package index. @returns its file in `directory` */
export async function buildWheel(directory: string): Promise<string> {
  const python = await pythonWithWheel();
  return inCopy(async (copy) => {
    const options = ['--no-deps', '--no-index', '--no-build-isolation', '--wheel-dir', directory];
    await run(python, ['-m', 'pip', 'wheel', ...options, join(copy, 'clients/python')]);
    return filesIn(directory, '.whl')[0] ?? '';
  });
}

/** A Python that has what `pyproject.toml` requires for a build. @throws Error that says how to install it */
export async function pythonWithWheel(): Promise<string> {
  const python = process.env.PYTHON ?? 'python3';
  try {
    await run(python, ['-c', 'import setuptools, pip']);
    return python;
  } catch (cause) {
    const advice = 'Run "pip install -r clients/python/tests/requirements.txt" in an active virtual environment.';
    throw new Error(`The wheel needs Python 3.15 with pip and setuptools. ${advice}`, { cause });
  }
}

/** Builds in a copy: the build replaces `dist`, from which other programs may run. */
async function inCopy<T>(build: (copy: string) => Promise<T>): Promise<T> {
  const copy = mkdtempSync(join(tmpdir(), 'manifest-release-'));
  try {
    for (const path of [...configuration, ...sources, ...texts]) {
      const filter = (from: string) => !generated.has(basename(from));
      cpSync(join(project, path), join(copy, path), { recursive: true, filter });
    }
    nameOwnerIn(copy, npmPackages, owner);
    return await build(copy);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

function filesIn(directory: string, ending: string): string[] {
  mkdirSync(directory, { recursive: true });
  return readdirSync(directory)
    .filter((name) => name.endsWith(ending))
    .map((name) => join(directory, name));
}
