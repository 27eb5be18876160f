import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'vite';
import { typeScriptDriver } from '../client-cases/drivers.ts';
import { hideExtraCertificates } from '../harness/npm-environment.ts';
import { projectDirectory } from '../harness/python.ts';

function preparePython(): void {
  // Version managers put a shell script in front of Python, which takes longer than its start.
  const { stdout } = spawnSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' });
  if (stdout) process.env.PYTHON ??= stdout.trim();
  // The Python processes of tests write no bytecode, so each of them would compile the client again.
  const sources = ['src', 'tests/support'].map((folder) => join(projectDirectory, 'clients/python', folder));
  spawnSync(process.env.PYTHON ?? 'python3', ['-m', 'compileall', '-q', ...sources]);
}

/**
 * Dozens of processes share the cores, and wake each other all the time. With this policy, which they inherit, Linux lets
 * the running one finish its time slice. That saves an eighth of the CPU time. Without `chrt`, nothing changes.
 */
function switchLessOften(): void {
  spawnSync('chrt', ['--batch', '--all-tasks', '--pid', '0', String(process.pid)]);
}

export default async function setUp(): Promise<void> {
  switchLessOften();
  hideExtraCertificates();
  preparePython();
  const cache = join(projectDirectory, 'node_modules/.cache');
  mkdirSync(cache, { recursive: true });
  const directory = mkdtempSync(join(cache, 'manifest-driver-'));
  // This holds even if the run is interrupted.
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  // Each client case starts the driver. With the loader for TypeScript, its start takes three times as long.
  await build({
    configFile: false,
    root: projectDirectory,
    logLevel: 'warn',
    ssr: { noExternal: true },
    build: {
      ssr: typeScriptDriver,
      outDir: join(directory, 'driver'),
      target: 'node26',
      rolldownOptions: { output: { entryFileNames: 'client.mjs' } },
    },
  });
  process.env.TEST_BUNDLED_DRIVER = join(directory, 'driver/client.mjs');
}
