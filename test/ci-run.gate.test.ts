import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';

const project = join(import.meta.dirname, '..');
const parts = ['main', 'ui', 'process'];

async function filesOfMode(selection: string): Promise<string[]> {
  const list = ['node_modules/vitest/vitest.mjs', 'list', '--filesOnly', '--mode', ...selection.split(' ')];
  const { stdout } = await promisify(execFile)(process.execPath, list, { cwd: project });
  return stdout.match(/test\/\S+\.test\.ts/g) ?? [];
}

test('each test file is in exactly one part of the gate, unless it runs only in the long checks', async () => {
  const expected = readdirSync(join(project, 'test'), { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path.replaceAll('\\', '/')}`)
    .filter((path) => path.endsWith('.test.ts') && !path.endsWith('.long.test.ts'));
  const runs = await Promise.all(
    ['main', 'background', 'gate --project unit --project isolated', 'gate test/ui/', 'gate test/process/'].map(
      filesOfMode,
    ),
  );
  expect(runs.flat().sort()).toEqual(expected.sort());
});

test('the GitHub workflow runs every part', () => {
  const workflow = parse(readFileSync(join(project, '.github/workflows/gate.yml'), 'utf8'));
  expect(workflow.jobs.gate.strategy.matrix.part).toEqual(parts);
});

/** Runs `.ci/run` as if by root, with programs that only record their calls. Calls that contain `failing` fail. */
function runGate(parameters: readonly string[], { failing = 'no call' } = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-gate-'));
  const log = join(directory, 'calls');
  const write = (name: string, body: string) =>
    writeFileSync(join(directory, name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  const record = (name: string) =>
    `echo "${name} $*" | tee -a "$CALLS"; [ -z "$PYTHON" ] || echo "${name} $*" >>"$CALLS-with-packages"`;
  const read = (path: string) => (existsSync(path) ? readFileSync(path, 'utf8') : '');
  try {
    for (const name of ['npm', 'npx', 'apt-get', 'micromamba', 'python3', 'go'])
      write(name, `${record(name)}; case "${name} $*" in *"$FAILING"*) exit 1 ;; esac`);
    write('id', 'echo 0');
    const env = { PATH: `${directory}${delimiter}${process.env.PATH}`, CALLS: log, FAILING: failing };
    const { status, stdout, stderr } = spawnSync(join(project, '.ci/run'), parameters, { env, encoding: 'utf8' });
    return { status, stdout, stderr, calls: read(log), callsWithPythonPackages: read(`${log}-with-packages`) };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The runs of tests among the calls, each as its mode of Vitest. */
const testRunsIn = (calls: string) =>
  [...calls.matchAll(/^npm (test)$|^npx .* --mode (gate.*|background)$/gm)]
    .map(([, npmTest, mode]) => (npmTest ? 'main' : mode))
    .sort();

describe.skipIf(process.platform === 'win32')('.ci/run', () => {
  test.each([
    [[], ['background', 'gate', 'main']],
    [['main'], ['background', 'gate --project unit --project isolated', 'main']],
    [['ui'], ['gate test/ui/']],
    [['process'], ['gate test/process/']],
  ])('with the arguments %j runs %j', (parameters, runs) => {
    const { status, calls, callsWithPythonPackages } = runGate(parameters);
    expect(status).toBe(0);
    expect(testRunsIn(calls)).toEqual(runs);
    expect(testRunsIn(callsWithPythonPackages)).toEqual(runs.filter((run) => run !== 'main'));
    expect(calls).toContain('npm ci\n');
    expect(calls).toMatch(/^npm (test|run --silent build)$/m);
    expect(calls.includes('chromium')).toBe(runs.includes('gate test/ui/') || runs.includes('gate'));
    expect(calls.includes('micromamba')).toBe(!runs.includes('gate test/ui/'));
  });

  test('installs all programs for the long checks, and fails if they fail', () => {
    const { status, calls } = runGate(['long'], { failing: 'test:long' });
    expect(status).toBe(1);
    for (const text of ['chromium', 'haproxy', 'micromamba', 'npm run test:long']) expect(calls).toContain(text);
  });

  test.each([
    'apt-get install',
    'npm ci',
    'micromamba',
    '-m venv',
    'requirements.txt',
    'tsc',
    'typecheck',
    'npm test',
    '--mode gate',
    '--mode background',
  ])('fails if the step with "%s" fails', (failing) => expect(runGate([], { failing }).status).toBe(1));

  test.each(['npm test', '--mode gate', '--mode background'])('ends with the output of "%s" if it fails', (failing) => {
    expect(runGate([], { failing }).stdout.trim().split('\n').at(-1)).toContain(failing);
  });

  test.each([
    [['unit'], 'The gate has no part "unit".'],
    [[''], 'The gate has no part "".'],
    [['main', 'ui'], 'Name only one part'],
  ])('rejects the arguments %j before it installs anything, and lists the parts', (parameters, message) => {
    const { status, stderr, calls } = runGate(parameters);
    expect({ status, calls }).toEqual({ status: 2, calls: '' });
    for (const text of [message, ...parts]) expect(stderr).toContain(text);
  });
});
