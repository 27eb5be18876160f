import { join } from 'node:path';
import { expect, test } from 'vitest';
import { buildWheel } from '../../../scripts/release/artifacts.ts';
import { python as base, howToInstallPackages, modulePaths, projectDirectory } from '../../harness/python.ts';
import { expectToFollowBilling, Greeter, Registry, run } from './greeter.ts';
import { isMissing, temporaryDirectory } from './program.ts';

const skip = isMissing(modulePaths('setuptools'), howToInstallPackages);

test('the client from the wheel follows a service', { skip, timeout: 900_000 }, async () => {
  const directory = temporaryDirectory();
  const wheel = await buildWheel(directory);
  await run(base, ['-m', 'venv', join(directory, 'venv')]);
  const python = join(directory, 'venv/bin/python');
  await run(python, ['-m', 'pip', 'install', '--no-index', '--disable-pip-version-check', wheel]);

  const registry = await Registry.start();
  const greeter = await Greeter.start(registry, python, ['-Wdefault', join(projectDirectory, 'examples/greeter.py')], {
    MANIFEST_URL: registry.cluster.urls.join(','),
    MANIFEST_AUTH_TOKEN: await registry.tokenOfGreeter(),
  });
  const warnings: string[] = [];
  greeter.child.stderr?.on('data', (text) => warnings.push(...(String(text).match(/^.*\wWarning: .*$/gm) ?? [])));
  await expectToFollowBilling(registry, greeter);
  expect(await greeter.get('/greet/Ada')).toBe('Hello Ada\n');
  await greeter.stop();
  expect(warnings).toEqual([]);
});
