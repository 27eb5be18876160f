import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../harness/cluster.ts';
import { projectDirectory, runPython } from '../../harness/python.ts';

const PYTHON = process.env.TEST_OLDEST_PYTHON ?? '';
const client = join(projectDirectory, 'clients/python');
const PYTHONPATH = join(client, 'src');

describe.runIf(PYTHON)('the Python client on its oldest Python (needs TEST_OLDEST_PYTHON)', () => {
  test('is tested on the version that its package requires', async () => {
    const version = await runPython(['-c', 'import sys; print(*sys.version_info[:2], sep=".", end="")'], { PYTHON });
    expect(readFileSync(join(client, 'pyproject.toml'), 'utf8')).toContain(`requires-python = ">=${version}"`);
  });

  test('compiles, and imports each module that needs no other package', async () => {
    const program = `
import importlib, pathlib, sys
for file in sys.argv[1:]:
    compile(pathlib.Path("clients/python/src", file).read_bytes(), file, "exec")
    try:
        importlib.import_module(file.removesuffix(".py").removesuffix("/__init__").replace("/", "."))
    except ImportError:
        print(pathlib.Path(file).stem)`;
    const files = globSync('**/*.py', { cwd: PYTHONPATH }).sort();
    const failed = await runPython(['-c', program, ...files], { PYTHON, PYTHONPATH });
    expect(failed.split('\n').filter((name) => name && !name.startsWith('for_'))).toEqual([]);
  });

  test('registers, watches, is probed, learns causes, locks and leads', async () => {
    const cluster = await startCluster();
    onTestFinished(() => cluster.stop());
    const modules = ['test_live', 'test_live_checks', 'test_live_causes', 'test_live_locks'];
    await runPython(['-m', 'unittest', ...modules], {
      PYTHON,
      PYTHONPATH: join(client, 'live_tests'),
      MANIFEST_TEST_URLS: cluster.urls.join(),
    });
  });
});
