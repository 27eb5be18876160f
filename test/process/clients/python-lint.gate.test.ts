import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const run = promisify(execFile);
const isInstalled = (tool: string) => spawnSync(tool, ['--version']).status === 0;

for (const [tool, ...parameters] of [['mypy', 'src', 'tests', 'live_tests'], ['flake8']] as const) {
  test(`${tool} finds no problem in the Python client`, { skip: !isInstalled(tool) }, async () => {
    const findings = run(tool, parameters, { cwd: 'clients/python' }).then(
      () => '',
      ({ stdout, message }) => stdout || message,
    );
    expect(await findings).toBe('');
  });
}
