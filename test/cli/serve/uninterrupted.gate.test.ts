import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

test.each([
  ['protect();', 'stored\n'],
  ['', ''],
])('Ctrl+C ends the process, but lets only protected work finish: "%s"', (protect, stdout) => {
  const script = `
    import { uninterrupted } from '${new URL('../../../src/cli/serve/uninterrupted.ts', import.meta.url)}';
    await uninterrupted(async (protect) => { ${protect} process.kill(process.pid, 'SIGINT'); console.log('stored'); });
    console.log('continued');`;
  const args = ['--input-type=module', '--eval', script];
  expect(spawnSync(process.execPath, args, { encoding: 'utf8' })).toMatchObject({ signal: 'SIGINT', stdout });
});
