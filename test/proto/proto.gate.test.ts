import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const projectDirectory = fileURLToPath(new URL('../..', import.meta.url));
const buf = join(dirname(createRequire(import.meta.url).resolve('@bufbuild/buf/package.json')), 'bin', 'buf');

/** @returns what buf prints about mistakes */
async function run(...parameters: readonly string[]): Promise<string> {
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [buf, ...parameters], { cwd: projectDirectory });
    return stdout;
  } catch (error) {
    const { stdout, stderr } = error as { readonly stdout: string; readonly stderr: string };
    return `${stdout}${stderr}` || String(error);
  }
}

test('the public protobuf files follow the rules of buf.yaml', async () => {
  expect(await run('lint')).toBe('');
  expect(await run('format', '--diff')).toBe('');
});

test('clients that were generated from the released protobuf files still work', async () => {
  // buf.yaml describes how to change the released files on purpose.
  expect(await run('breaking', '--against', 'test/proto/released.binpb')).toBe('');
});
