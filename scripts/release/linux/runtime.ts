/** This file decides whether a Node.js can be copied into a package, and what it then needs from the target machine. */

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';

export interface Runtime {
  readonly program: string;
  readonly licence: string;
  /** Debian's name of the architecture. */
  readonly architecture: string;
  /** The Debian packages that have its shared libraries. */
  readonly libraries: readonly string[];
}

/** The build machine lacks something that a package needs. The message names the fix. */
export class UnsuitableMachine extends Error {}

const architectures: Readonly<Record<string, string>> = { x64: 'amd64', arm64: 'arm64' };

/** The official builds of Node.js need only these libraries, which have the same names in all distributions with glibc. */
const baseLibraries: readonly (readonly [RegExp, string])[] = [
  [/^lib(c|m|dl|rt|pthread)\.so/, 'libc6'],
  [/^libstdc\+\+\.so/, 'libstdc++6'],
  [/^libgcc_s\.so/, 'libgcc-s1'],
  [/^libatomic\.so/, 'libatomic1'],
];

const useOfficialBuild = 'Run the release with an official build of Node.js from nodejs.org.';

/**
 * Returns the Debian packages of the libraries that `ldd` has printed for `program`.
 * @throws UnsuitableMachine if one of them is not a base library
 */
export function packagesOfLibraries(program: string, lddOutput: string): string[] {
  const names = lddOutput.match(/\S+(?= => )/g)?.filter((name) => !name.includes('ld-linux')) ?? [];
  const packageOf = (name: string) => baseLibraries.find(([pattern]) => pattern.test(name))?.[1];
  const others = names.filter((name) => !packageOf(name));
  if (others.length > 0) {
    throw new UnsuitableMachine(
      `${program} needs shared libraries of its distribution (${others.join(', ')}), so it would not run on other machines. ${useOfficialBuild}`,
    );
  }
  return [...new Set(names.flatMap((name) => packageOf(name) ?? []))].sort();
}

/** Describes the Node.js that runs this script. @throws UnsuitableMachine */
export function ownRuntime(): Runtime {
  const architecture = architectures[process.arch];
  if (process.platform !== 'linux' || !architecture) {
    throw new UnsuitableMachine(
      `This machine is ${process.platform} on ${process.arch}. Run the release on Linux on x64 or arm64.`,
    );
  }
  const program = realpathSync(process.execPath);
  const libraries = packagesOfLibraries(program, execFileSync('ldd', [program], { encoding: 'utf8' }));
  // The first place is that of the official archives, and the second that of NodeSource's packages.
  const places = ['LICENSE', 'share/doc/nodejs/LICENSE'].map((path) => join(program, '../..', path));
  const licence = places.find((path) => existsSync(path));
  if (!licence) {
    throw new UnsuitableMachine(`The licence of Node.js is not in ${places.join(' or ')}. ${useOfficialBuild}`);
  }
  return { program, licence, architecture, libraries };
}

/** Returns the oldest version of glibc that has all symbols which these binaries use. */
export function neededGlibc(binaries: readonly string[]): string {
  const minors = binaries.flatMap((file) => readFileSync(file, 'latin1').match(/(?<=\0GLIBC_2\.)\d+/g) ?? []);
  return `2.${Math.max(...minors.map(Number))}`;
}
