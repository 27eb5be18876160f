import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildWheel, pythonWithWheel } from '../../../scripts/release/artifacts.ts';
import { projectDirectory } from '../../harness/python.ts';
import { filesBelow } from './package-files.ts';
import { releasedWheel } from './released-wheel.ts';

const run = promisify(execFile);

let [directory, wheel] = ['', ''];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-wheel-'));
  wheel = releasedWheel() ?? (await buildWheel(directory));
}, 300_000);

afterAll(() => rmSync(directory, { recursive: true, force: true }));

test('the Python package is built and installed without a package index', async () => {
  const python = await pythonWithWheel();
  const place = join(directory, 'installed');
  await run(python, ['-m', 'pip', 'install', '--no-index', '--target', place, wheel]);
  const program = 'import chora_manifest_client as c, chora_manifest_client.testing; print(c.__version__, c.__file__)';
  const { stdout } = await run(python, ['-c', program], { cwd: directory, env: { PYTHONPATH: place } });
  const { version } = JSON.parse(readFileSync(join(projectDirectory, 'package.json'), 'utf8'));
  expect(stdout).toBe(`${version} ${join(place, 'chora_manifest_client/__init__.py')}\n`);
  expect(readdirSync(join(place, 'chora_manifest_client'))).toContain('py.typed');
  const licences = filesBelow(place).filter((path) => path.endsWith('/LICENSE'));
  expect(licences.map((path) => readFileSync(join(place, path), 'utf8'))).toEqual([
    readFileSync(join(projectDirectory, 'LICENSE'), 'utf8'),
  ]);
});
