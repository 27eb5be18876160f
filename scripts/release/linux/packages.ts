import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { packNpmPackages } from '../artifacts.ts';
import { sbomFile } from '../sbom.ts';
import { addDebianFiles, requireDpkgDeb } from './debian.ts';
import { ownRuntime, UnsuitableMachine } from './runtime.ts';
import { layOutTree, programFolder } from './tree.ts';

const run = promisify(execFile);

interface Options {
  /** The folder that receives the packages, and that has the npm package of `version`. */
  readonly directory: string;
  readonly version: string;
  /** Only a release chooses `smallest`, which takes minutes. */
  readonly compression: 'smallest' | 'fast';
  readonly hasArchive?: boolean;
}

export interface LinuxPackages {
  readonly files: readonly string[];
  /** Says which package this machine cannot build, and why. */
  readonly problem: string | null;
}

const compressions = {
  smallest: { tar: 'gzip -9', deb: ['-Zxz'] },
  fast: { tar: 'gzip -1', deb: ['-Zgzip', '-z1'] },
} as const;

/** Builds a .tar.gz, a .deb and their SBOM for this machine's architecture, with the Node.js that runs this script. */
export async function buildLinuxPackages({
  directory,
  version,
  compression,
  hasArchive = true,
}: Options): Promise<LinuxPackages> {
  const files: string[] = [];
  const work = mkdtempSync(join(tmpdir(), 'manifest-linux-'));
  try {
    const runtime = ownRuntime();
    const name = `chora-manifest-${version}-linux-${runtime.architecture}`;
    await layOutTree(join(work, name), join(directory, `chora-manifest-${version}.tgz`), runtime);
    const stem = join(directory, `chora-manifest_${version}_${runtime.architecture}`);
    copyFileSync(join(work, name, programFolder, sbomFile), `${stem}.cdx.json`);

    if (hasArchive) {
      const archive = join(directory, `${name}.tar.gz`);
      await setFolderModes(work);
      const neutral = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner'];
      await run('tar', ['-cf', archive, '-I', compressions[compression].tar, ...neutral, '-C', work, name]);
      files.push(archive);
    }

    requireDpkgDeb();
    const root = join(work, 'root');
    mkdirSync(root);
    renameSync(join(work, name), join(root, 'usr'));
    addDebianFiles(root, version, runtime);
    const deb = `${stem}.deb`;
    await setFolderModes(work);
    await run('dpkg-deb', ['--root-owner-group', ...compressions[compression].deb, '--build', root, deb]);
    return { files: [...files, deb], problem: null };
  } catch (error) {
    if (!(error instanceof UnsuitableMachine)) throw error;
    const missing = hasArchive && files.length === 0 ? 'The .tar.gz and the .deb were' : 'The .deb was';
    return { files, problem: `${missing} not built. ${error.message}` };
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Builds only the .deb, from the source. @returns its file in `directory` @throws UnsuitableMachine */
export async function buildDebianPackage(directory: string, version: string): Promise<string> {
  // An unsuitable machine is refused before the long build.
  ownRuntime();
  requireDpkgDeb();
  const work = mkdtempSync(join(tmpdir(), 'manifest-deb-'));
  try {
    await packNpmPackages(work, ['.']);
    const { files, problem } = await buildLinuxPackages({
      directory: work,
      version,
      compression: 'fast',
      hasArchive: false,
    });
    const [built] = files;
    if (!built) throw new UnsuitableMachine(`${problem}`);
    const deb = join(directory, basename(built));
    mkdirSync(directory, { recursive: true });
    copyFileSync(built, deb);
    return deb;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** The modes in a package must not depend on the umask of the user who builds it. */
async function setFolderModes(folder: string): Promise<void> {
  await run('find', [folder, '-mindepth', '1', '-type', 'd', '-exec', 'chmod', '755', '{}', '+']);
}
