/**
 * This file lays out what both Linux packages contain. The tree has the folders `bin`, `lib` and `share`, and works below
 * any prefix: the Debian package puts it into /usr, and users unpack the archive into /usr/local.
 */

import { execFile } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { project } from '../artifacts.ts';
import type { Component } from '../components.ts';
import { noticeSections, noticesFile } from '../notices.ts';
import { sbomFile, sbomWithRuntime } from '../sbom.ts';
import type { Runtime } from './runtime.ts';

const run = promisify(execFile);

/** Each name has a unit and a file for /etc/default in `deploy/linux`. */
export const units = ['manifest', 'chora-manifest-agent'] as const;

export const programFolder = 'lib/chora-manifest';
export const runtimeProgram = `${programFolder}/runtime/bin/node`;
export const zshCompletion = 'share/zsh/site-functions/_chora-manifest';

export function writeInto(root: string, path: string, content: string | Buffer, mode = 0o644): void {
  const file = join(root, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
  chmodSync(file, mode);
}

/** Lists the regular files. It does not use the option `recursive`, which also follows links to folders. */
export function filesBelow(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return filesBelow(path);
    return entry.isFile() ? [path] : [];
  });
}

/** Fills `prefix` with the program of `npmPackage`, and with everything that the program needs to run. */
export async function layOutTree(prefix: string, npmPackage: string, runtime: Runtime): Promise<void> {
  const program = join(prefix, programFolder);
  mkdirSync(program, { recursive: true });
  await run('tar', ['-xzf', npmPackage, '-C', program, '--strip-components=1', '--no-same-owner']);
  await installDependencies(program);
  for (const file of filesBelow(program)) chmodSync(file, 0o644);

  writeInto(prefix, runtimeProgram, readFileSync(runtime.program), 0o755);
  writeInto(program, 'runtime/LICENSE', readFileSync(runtime.licence));
  await declareRuntime(program, runtime);
  writeInto(prefix, 'bin/chora-manifest', readFileSync(join(import.meta.dirname, 'launcher.sh')), 0o755);

  const deployed = (name: string) => readFileSync(join(program, 'deploy/linux', name));
  for (const unit of units) writeInto(prefix, `lib/systemd/system/${unit}.service`, deployed(`${unit}.service`));
  writeInto(prefix, 'lib/sysusers.d/chora-manifest.conf', deployed('sysusers.conf'));

  await writeCompletions(prefix);
  // Printing the completions has filled the cache of compiled code, which is valid only for this machine's processor.
  rmSync(join(program, 'dist/bundle/cache'), { recursive: true, force: true });

  mkdirSync(join(prefix, 'share/doc/chora-manifest'), { recursive: true });
  symlinkSync(`../../../${programFolder}/dist/manual`, join(prefix, 'share/doc/chora-manifest/manual'));
}

/** Adds Node.js to the bill of materials and to the licence notices. */
async function declareRuntime(program: string, runtime: Runtime): Promise<void> {
  const version = (await run(runtime.program, ['--print', 'process.versions.node'])).stdout.trim();
  const node: Component = {
    type: 'application',
    name: 'node',
    version,
    purl: `pkg:generic/node@${version}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
    licence: 'MIT',
    notice: readFileSync(runtime.licence, 'utf8').trim(),
    places: ['runtime'],
  };
  writeInto(program, sbomFile, sbomWithRuntime(program, node));
  appendFileSync(join(program, noticesFile), noticeSections([node]));
}

/** Installs the locked production dependencies, without the files that this platform never loads. */
async function installDependencies(program: string): Promise<void> {
  writeInto(program, 'package-lock.json', readFileSync(join(project, 'package-lock.json')));
  const options = ['--omit=dev', '--ignore-scripts', '--no-bin-links', '--prefer-offline', '--no-audit', '--no-fund'];
  await run('npm', ['ci', '--prefix', program, ...options], { cwd: program });
  rmSync(join(program, 'package-lock.json'));

  const modules = join(program, 'node_modules');
  const isForOtherPlatform = (path: string) =>
    /\bmusl\b/.test(path) || (path.includes('/prebuilds/') && !path.includes(`/prebuilds/linux-${process.arch}/`));
  // This matches types, source maps, the sources of native modules, shell scripts, web pages and hidden files.
  const isForDevelopers = (path: string) => /\.([cm]?ts|map|cc?|h|sh|html)$|\/\./.test(path);
  for (const file of filesBelow(modules)) {
    const path = file.slice(modules.length);
    if (isForOtherPlatform(path) || isForDevelopers(path)) rmSync(file);
  }
  await run('find', [modules, '-type', 'd', '-empty', '-delete']);
}

/** The launcher prints the scripts, which also shows that the tree can run. */
async function writeCompletions(prefix: string): Promise<void> {
  const script = async (shell: string) => (await run(join(prefix, 'bin/chora-manifest'), ['completion', shell])).stdout;
  writeInto(prefix, 'share/bash-completion/completions/chora-manifest', await script('bash'));
  writeInto(prefix, 'share/fish/vendor_completions.d/chora-manifest.fish', await script('fish'));
  // zsh loads the file at the first Tab. The script only registers a completion, so the added line also runs it.
  writeInto(prefix, zshCompletion, `${await script('zsh')}eval "$_comps[chora-manifest]"\n`);
}
