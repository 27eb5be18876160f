/** This file adds what only the Debian package has: its control files and its copyright. */

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { gzipSync } from 'node:zlib';
import { noticesFile } from '../notices.ts';
import { owner } from '../owner.ts';
import { neededGlibc, type Runtime, UnsuitableMachine } from './runtime.ts';
import { filesBelow, programFolder, runtimeProgram, writeInto, zshCompletion } from './tree.ts';

interface Control {
  readonly version: string;
  readonly runtime: Pick<Runtime, 'architecture' | 'libraries'>;
  readonly glibc: string;
  readonly installedKiB: number;
}

/** dpkg sorts `1.0.0~rc.1` before `1.0.0`, but `1.0.0-rc.1` after it. */
const debianVersion = (version: string) => version.replaceAll('-', '~');

export function controlFile({ version, runtime, glibc, installedKiB }: Control): string {
  const libraries = runtime.libraries.map((name) => (name === 'libc6' ? `libc6 (>= ${glibc})` : name));
  return `Package: chora-manifest
Version: ${debianVersion(version)}
Architecture: ${runtime.architecture}
Maintainer: ${owner.maintainer}
Installed-Size: ${installedKiB}
Depends: ${libraries.join(', ')}, systemd | systemd-standalone-sysusers | systemd-sysusers
Section: net
Priority: optional
Description: strongly consistent service registry
 Manifest lets services register and find each other over REST, gRPC, DNS and
 Consul's API. This package has the server, the host agent and the command
 line, with their own Node.js. It starts no service by itself.
`;
}

/** @throws UnsuitableMachine */
export function requireDpkgDeb(): void {
  if (spawnSync('dpkg-deb', ['--version']).status === 0) return;
  throw new UnsuitableMachine('dpkg-deb is not on the PATH. Install the package dpkg of your distribution.');
}

/** Completes `root`, whose folder `usr` has the tree of `layOutTree`, so that dpkg-deb can pack it. */
export function addDebianFiles(root: string, version: string, runtime: Runtime): void {
  const usr = join(root, 'usr');
  const inProgram = (path: string) => readFileSync(join(usr, programFolder, path), 'utf8');
  const source = (name: string) => readFileSync(join(import.meta.dirname, 'debian-files', name));

  // Debian's zsh searches `site-functions` only below /usr/local.
  writeInto(usr, 'share/zsh/vendor-completions/_chora-manifest', readFileSync(join(usr, zshCompletion)));
  rmSync(dirname(join(usr, zshCompletion)), { recursive: true });
  writeInto(usr, 'share/lintian/overrides/chora-manifest', source('lintian-overrides'));
  writeInto(usr, 'share/doc/chora-manifest/copyright', `${inProgram('LICENSE')}\n${otherLicences}`);
  writeInto(usr, 'share/doc/chora-manifest/changelog.gz', gzipSync(changelog(version), { level: 9 }));

  const files = filesBelow(usr).sort();
  const md5Of = (file: string) => createHash('md5').update(readFileSync(file)).digest('hex');
  writeInto(root, 'DEBIAN/md5sums', files.map((file) => `${md5Of(file)}  ${relative(root, file)}\n`).join(''));

  for (const script of ['postinst', 'prerm', 'postrm']) writeInto(root, `DEBIAN/${script}`, source(script), 0o755);

  const glibc = neededGlibc([join(usr, runtimeProgram), ...files.filter((file) => file.endsWith('.node'))]);
  const installedKiB = files.reduce((sum, file) => sum + Math.ceil(statSync(file).size / 1024), 0);
  writeInto(root, 'DEBIAN/control', controlFile({ version, runtime, glibc, installedKiB }));
}

const otherLicences = `The package also contains software of others. Its licences are in
/usr/${programFolder}/${noticesFile}.
`;

function changelog(version: string): string {
  return `chora-manifest (${debianVersion(version)}) stable; urgency=medium

  * See /usr/${programFolder}/CHANGELOG.md.

 -- ${owner.maintainer}  ${new Date().toUTCString().replace('GMT', '+0000')}
`;
}
