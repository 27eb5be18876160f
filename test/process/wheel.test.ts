import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { buildWheel, pythonWithWheel } from '../../scripts/release/artifacts.ts';
import { projectDirectory } from '../harness/python.ts';

const run = promisify(execFile);

test('the Python package is built and installed without a package index', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-wheel-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  // `npm run release` has the package checked that it built.
  const released = process.env.RELEASE_DIRECTORY;
  const built = released && readdirSync(released).find((file) => file.endsWith('.whl'));
  const wheel = built ? join(released, built) : await buildWheel(directory);
  const python = await pythonWithWheel();
  const place = join(directory, 'installed');
  await run(python, ['-m', 'pip', 'install', '--no-index', '--target', place, wheel]);
  const program = 'import chora_manifest_client as c, chora_manifest_client.testing; print(c.__version__, c.__file__)';
  const { stdout } = await run(python, ['-c', program], { cwd: directory, env: { PYTHONPATH: place } });
  const { version } = JSON.parse(readFileSync(join(projectDirectory, 'package.json'), 'utf8'));
  expect(stdout).toBe(`${version} ${join(place, 'chora_manifest_client/__init__.py')}\n`);
  expect(readdirSync(join(place, 'chora_manifest_client'))).toContain('py.typed');
});
