import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'vite';
import { typeScriptDriver } from '../client-cases/drivers.ts';
import { program, startCluster } from './cluster.ts';
import { projectDirectory } from './python.ts';

/** Modules find their files where they were before. */
const keepPlaces: Plugin = {
  name: 'keep-places',
  transform: (code, id) =>
    code
      .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(id).href))
      .replaceAll(/\b__dirname\b/g, JSON.stringify(dirname(id))),
};

/** Only ECMAScript modules can wait at their top level, and Node.js 20 keeps compiled code only of others. */
const waitInFunction: Plugin = {
  name: 'wait-in-function',
  transform: (code, id) =>
    id === program ? code.replace(/^#!.*\n((?:import .*\n)+)([\s\S]*)$/, '$1(async () => {\n$2\n})();') : null,
};

function preparePython(): void {
  // Version managers put a shell script in front of Python, which takes longer than its start.
  const { stdout } = spawnSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' });
  if (stdout) process.env.PYTHON ??= stdout.trim();
  // The Python processes of tests write no bytecode, so each of them would compile the client again.
  const sources = ['src', 'tests/support'].map((folder) => join(projectDirectory, 'clients/python', folder));
  spawnSync(process.env.PYTHON ?? 'python3', ['-m', 'compileall', '-q', ...sources]);
}

/** Runs a member and the command line once, so that the later ones find the code that they need compiled. */
async function compile(start: string): Promise<void> {
  const env = { TEST_KEEP_COMPILED: 'true' };
  const cluster = await startCluster({ env });
  try {
    const registration = ['register', 'web', '--version', '1.0.0', '--interface', 'CLI=web'];
    execFileSync(process.execPath, [start, ...registration, '--url', cluster.urls.join(',')], { env, stdio: 'pipe' });
    await cluster.kill(await cluster.leader(), 'SIGTERM');
  } finally {
    await cluster.stop();
  }
}

/**
 * Bundles and compiles the built program for the members that tests start. They then need less than half of the CPU time
 * to start, because most of it is spent on loading hundreds of modules.
 */
export default async function bundleProgram(): Promise<void> {
  preparePython();
  if (!existsSync(program)) return;
  const cache = join(projectDirectory, 'node_modules/.cache');
  mkdirSync(cache, { recursive: true });
  const directory = mkdtempSync(join(cache, 'manifest-program-'));
  // Also if the run is interrupted.
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  const output = { codeSplitting: false, format: 'cjs', entryFileNames: 'program.cjs' } as const;
  await build({
    configFile: false,
    root: projectDirectory,
    logLevel: 'warn',
    plugins: [keepPlaces, waitInFunction],
    // Packages with native code, and the one that tests replace parts of.
    ssr: { noExternal: true, external: ['@node-rs/crc32', 'level'] },
    build: { ssr: program, outDir: directory, target: 'node20', rolldownOptions: { output } },
  });
  const start = join(directory, 'start.cjs');
  copyFileSync(new URL('./start-bundled.cjs', import.meta.url), start);
  process.env.TEST_BUNDLED_PROGRAM = start;
  await compile(start);
  // Each case starts it. With the loader for TypeScript, its start takes three times as long.
  await build({
    configFile: false,
    root: projectDirectory,
    logLevel: 'warn',
    ssr: { noExternal: true },
    build: {
      ssr: typeScriptDriver,
      outDir: join(directory, 'driver'),
      target: 'node20',
      rolldownOptions: { output: { entryFileNames: 'client.mjs' } },
    },
  });
  process.env.TEST_BUNDLED_DRIVER = join(directory, 'driver/client.mjs');
}
