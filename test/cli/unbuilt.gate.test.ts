import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

it('explains how to build the project if it is not built', () => {
  const checkout = mkdtempSync(join(tmpdir(), 'manifest-unbuilt-'));
  try {
    cpSync(fileURLToPath(new URL('../../bin', import.meta.url)), join(checkout, 'bin'), { recursive: true });
    cpSync(fileURLToPath(new URL('../../package.json', import.meta.url)), join(checkout, 'package.json'));
    const { status, stderr } = spawnSync(join(checkout, 'bin/chora-manifest.js'), ['list'], { encoding: 'utf8' });
    expect(status).toBe(1);
    expect(stderr).toContain('Run "npm run build" in ');
  } finally {
    rmSync(checkout, { recursive: true, force: true });
  }
});

it.each(['24.24.0', '26.2.0', '26.14.1'])('names the required version on Node.js %s', (version) => {
  const old = `data:text/javascript,Object.defineProperty(process, 'versions', { value: { node: '${version}' } })`;
  const program = fileURLToPath(new URL('../../bin/chora-manifest.js', import.meta.url));
  const { status, stderr } = spawnSync(process.execPath, ['--import', old, program, 'list'], { encoding: 'utf8' });
  expect(status).toBe(1);
  expect(stderr).toBe(`error: chora-manifest needs Node.js 26.15 or newer, and this is ${version}\n`);
});

it('keeps the files from which a program runs while npm packs the project', () => {
  const checkout = mkdtempSync(join(tmpdir(), 'manifest-pack-'));
  try {
    cpSync(fileURLToPath(new URL('../../package.json', import.meta.url)), join(checkout, 'package.json'));
    const program = join(checkout, 'dist/cli/main.js');
    mkdirSync(dirname(program), { recursive: true });
    writeFileSync(program, '');
    // Fails when it builds, because the compiler is missing here.
    expect(spawnSync('npm', ['pack'], { cwd: checkout }).status).not.toBe(0);
    expect(existsSync(program)).toBe(true);
  } finally {
    rmSync(checkout, { recursive: true, force: true });
  }
});
