/** Prepares the stock gRPC clients of docs/grpc.md with the commands of that page. */

import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import type { Cluster } from '../../harness/cluster.ts';
import { projectDirectory, python } from '../../harness/python.ts';
import { adapted, blocksIn } from '../recipes/pages.ts';

const page = readFileSync(join(projectDirectory, 'docs/grpc.md'), 'utf8');
const [forPython = '', forGo = ''] = blocksIn(page, 'sh');

const run = (script: string) => promisify(execFile)('bash', ['-ec', script], { cwd: projectDirectory });

/** The folder lies as deep in the project as an example, so that the example's relative paths hold there too. */
function scratchFolder(): string {
  mkdirSync(join(projectDirectory, '.manifest'), { recursive: true });
  const folder = mkdtempSync(join(projectDirectory, '.manifest/grpc-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Generates the stubs. @returns the page's Python program for this cluster, and the variables that it needs */
export async function preparePython({ grpcAddresses }: Cluster) {
  const folder = scratchFolder();
  await run(adapted(forPython, { 'pip install grpcio-tools\npython': python, '_out=.': `_out=${folder}` }));
  const [shown = ''] = blocksIn(page, 'python');
  const program = adapted(shown, { '127.0.0.1:8502,127.0.0.1:8512,127.0.0.1:8522': grpcAddresses.join() });
  return { program, env: { PYTHONPATH: folder } };
}

/** @returns the path of the compiled Go example */
export async function buildGoExample(): Promise<string> {
  const folder = scratchFolder();
  cpSync(join(projectDirectory, 'examples/grpc-go'), folder, { recursive: true });
  await run(adapted(forGo, { 'examples/grpc-go': folder, ' && ./grpc-client': '' }));
  return join(folder, 'grpc-client');
}
