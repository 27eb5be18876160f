/** A TypeScript program that compiles with the latest release must also compile with the packages of this checkout. */

import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { packNpmPackages } from '../../../scripts/release/artifacts.ts';
import { projectDirectory } from '../../harness/python.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { temporaryDirectory } from '../programs/program.ts';
import { buildPackage, compiler } from './packages.ts';
import { entryPoints, exportsOf, generic } from './surface.ts';

const run = promisify(execFile);

/** Returns a project that has the program, and the packages that the declarations may import. */
function createProject(): string {
  const project = temporaryDirectory();
  cpSync(join(import.meta.dirname, 'typed-program'), project, { recursive: true });
  mkdirSync(join(project, 'node_modules'));
  for (const name of ['@types', '@grpc', 'protobufjs', 'eventsource-parser'])
    symlinkSync(join(projectDirectory, 'node_modules', name), join(project, 'node_modules', name));
  return project;
}

/** The compiler also checks the declarations, so it reports each one that a package lacks. @returns its errors */
async function compile(project: string, files: readonly string[] = ['service.mts', 'doubles.mts']): Promise<string> {
  const strict = ['--strict', '--exactOptionalPropertyTypes', '--noImplicitOverride', '--noUncheckedIndexedAccess'];
  const flags = ['--noEmit', ...strict, ...'--target es2022 --module nodenext --types node'.split(' ')];
  return run(process.execPath, [compiler, ...flags, ...files], { cwd: project }).then(
    () => '',
    ({ stdout, message }) => stdout || message,
  );
}

async function installRelease(project: string): Promise<void> {
  const release = await buildPackage(latestRelease);
  for (const description of ['package.json', 'clients/typescript/package.json'].map((path) => join(release, path))) {
    const folder = join(project, 'node_modules', JSON.parse(readFileSync(description, 'utf8')).name);
    cpSync(join(release, 'dist'), join(folder, 'dist'), {
      recursive: true,
      filter: (path) => !/\.(js|map)$/.test(path),
    });
    cpSync(description, join(folder, 'package.json'));
  }
}

test('the program compiles with the latest release', async () => {
  const project = createProject();
  await installRelease(project);
  expect(await compile(project)).toBe('');
});

test('the program compiles with the packages that npm packs', async () => {
  const project = createProject();
  for (const tarball of await packNpmPackages(temporaryDirectory())) {
    const folder = join(project, 'node_modules', basename(tarball).replace(/-\d.*/, ''));
    mkdirSync(folder);
    await run('tar', ['-xf', tarball, '--strip-components=1', '-C', folder]);
  }
  expect(await compile(project)).toBe('');
}, 900_000);

/** These types are or contain classes with private fields, which are never compatible between two builds. */
const nominal = /^(Manifest\w*Client|RegistryCalls|ServiceView|HeldLock|KeptRegistration|RunningService)$/;

test('each value that a program has built for a released type still fits that type', async () => {
  const [project, release] = [createProject(), await buildPackage(latestRelease)];
  const lines = entryPoints.flatMap((entry, at) => {
    const names = exportsOf(join(release, `dist/${entry}.d.ts`)).filter((name) => /^[A-Z]/.test(name));
    const conversions = names
      .filter((name) => !nominal.test(name))
      .map((name) => (generic.test(name) ? `${name}<string>` : name))
      .map((type) => `(value: Old${at}.${type}): New${at}.${type} => value;`);
    return [
      `import type * as Old${at} from '${join(release, 'dist', entry)}.js';`,
      `import type * as New${at} from '${join(projectDirectory, 'dist', entry)}.js';`,
      ...conversions,
    ];
  });
  expect(lines.length).toBeGreaterThan(100);
  writeFileSync(join(project, 'values.mts'), lines.join('\n'));
  expect(await compile(project, ['values.mts'])).toBe('');
});
