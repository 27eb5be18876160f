/** These tests check the parts of the Linux packages without building them. `process/packages/linux-packages` installs them. */

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { project } from '../../scripts/release/artifacts.ts';
import { addDebianFiles, controlFile, requireDpkgDeb } from '../../scripts/release/linux/debian.ts';
import { packagesOfLibraries } from '../../scripts/release/linux/runtime.ts';
import { programFolder, runtimeProgram, units, writeInto, zshCompletion } from '../../scripts/release/linux/tree.ts';

const read = (path: string) => readFileSync(join(project, path), 'utf8');
const lddOutput = (...names: string[]) =>
  `\tlinux-vdso.so.1 (0x1)\n${names.map((name) => `\t${name} => /lib/${name} (0x2)\n`).join('')}`;

test('the Debian package depends on the libraries of its Node.js, and sorts a prerelease before its release', () => {
  const libraries = packagesOfLibraries('node', lddOutput('libstdc++.so.6', 'libm.so.6', 'libc.so.6'));
  const runtime = { architecture: 'arm64', libraries };
  const control = controlFile({ version: '1.0.0-rc.1', runtime, glibc: '2.28', installedKiB: 1 });
  expect(control).toContain('\nVersion: 1.0.0~rc.1\nArchitecture: arm64\n');
  expect(control).toContain('\nDepends: libc6 (>= 2.28), libstdc++6, systemd |');
});

test('the Debian package has no file in /etc, so dpkg asks no question about an edited file in an upgrade', () => {
  const root = mkdtempSync(join(tmpdir(), 'manifest-debian-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const file of [zshCompletion, runtimeProgram, `${programFolder}/LICENSE`]) writeInto(root, `usr/${file}`, '');
  cpSync(join(project, 'deploy/linux'), join(root, 'usr', programFolder, 'deploy/linux'), { recursive: true });

  addDebianFiles(root, '1.0.0', { program: '', licence: '', architecture: 'amd64', libraries: [] });
  expect(readdirSync(root).sort()).toEqual(['DEBIAN', 'usr']);
});

test('needrestart leaves both units alone, and no other', () => {
  const script = `${read('deploy/linux/needrestart.conf')}
    while (($pattern, $restarts) = each %{$nrconf{override_rc}}) { print "$_=$restarts " for grep /$pattern/, @ARGV }`;
  const names = ['manifest.service', 'chora-manifest-agent.service', 'other-manifest.service'];
  expect(String(execFileSync('perl', ['-e', script, ...names]))).toBe(`${names[0]}=0 ${names[1]}=0 `);
});

test('the build refuses a Node.js that needs the libraries of its distribution', () => {
  expect(() => packagesOfLibraries('/usr/bin/node', lddOutput('libnode.so.108', 'libc.so.6', 'libuv.so.1'))).toThrow(
    /^\/usr\/bin\/node needs .* \(libnode\.so\.108, libuv\.so\.1\).* nodejs\.org/,
  );
});

test('the build names the fix for a missing dpkg-deb', () => {
  vi.stubEnv('PATH', import.meta.dirname);
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(requireDpkgDeb).toThrow('Install the package dpkg');
});

test.each(units)('the package creates the user of %s.service, and a purge names its data', (name) => {
  const unit = read(`deploy/linux/${name}.service`);
  const setting = (key: string) => new RegExp(`^${key}=(.*)$`, 'm').exec(unit)?.[1];
  expect(read('deploy/linux/sysusers.conf')).toContain(`\nu ${setting('User')} `);
  const kept = read('scripts/release/linux/debian-files/postrm').split(/[ ;]/);
  expect(kept).toContain(`/var/lib/${setting('StateDirectory')}`);
  expect(kept).toContain(/\/etc\/manifest[\w-]*/.exec(unit)?.[0]);
  expect(unit).toContain(`\nEnvironmentFile=-/etc/default/${name}\n`);
});

/** Installs the launcher with a program that prints an expression as JSON, and returns a link to the launcher. */
function installLauncher(expression: string): { readonly prefix: string; readonly link: string } {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'manifest launcher ')));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const prefix = join(folder, 'prefix');
  writeInto(prefix, 'bin/chora-manifest', read('scripts/release/linux/launcher.sh'), 0o755);
  writeInto(prefix, `${programFolder}/runtime/bin/.keep`, '');
  symlinkSync(process.execPath, join(prefix, runtimeProgram));
  writeInto(prefix, `${programFolder}/bin/chora-manifest.js`, `console.log(JSON.stringify(${expression}))`);
  symlinkSync('prefix/bin/chora-manifest', join(folder, 'link'));
  return { prefix, link: join(folder, 'link') };
}

test.runIf(process.platform === 'linux')('the launcher works through a link, and with an empty PATH', () => {
  const { prefix, link } = installLauncher("[process.argv.slice(2), process.env.PATH, process.env['a.b']]");
  const output = execFileSync(link, ['two words', ''], { env: { PATH: '', 'a.b': 'kept' } });
  expect(JSON.parse(`${output}`)).toEqual([['two words', ''], join(prefix, 'bin'), 'kept']);
});

test.runIf(process.platform === 'linux').each([
  ['serve', {}, '2'],
  ['join', {}, '2'],
  ['serve', { MALLOC_ARENA_MAX: '8' }, '8'],
  ['register', {}, null],
])('the launcher starts %s with the variables %j and the limit of arenas %j', (command, env, expected) => {
  const { link } = installLauncher('process.env.MALLOC_ARENA_MAX ?? null');
  expect(JSON.parse(`${execFileSync(link, [command], { env })}`)).toBe(expected);
});

test.each([
  ['deploy/linux/manifest.service', /^Environment=MALLOC_ARENA_MAX=2$/m],
  ['Dockerfile', /^ENV (.*\\\n)*\s*MALLOC_ARENA_MAX=2\b/m],
  ['docs/kubernetes.yaml', /- name: MALLOC_ARENA_MAX\s+value: "2"/],
])('%s limits the arenas of a member', (file, setting) => {
  expect(read(file)).toMatch(setting);
});
