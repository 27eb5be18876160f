import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster, defaultLeases, fastProgram, portBlock } from '../../harness/cluster.ts';

/** Runs the code of README.md and the first examples of the manual as printed, except for ports and for the length of commands that never end. */

const project = fileURLToPath(new URL('../../..', import.meta.url));
const read = (path: string) => readFileSync(join(project, path), 'utf8');
const blocksOf = (text: string) =>
  [...text.matchAll(/```(?:sh|python|js|ts)\n(.*?)```/gs)].map(([, code = '']) => code);
const text = ['README.md', 'docs/install.md', 'docs/rest.md', 'docs/cli.md', 'docs/grpc.md'].map(read).join('\n');
const blocks = blocksOf(text);

let cluster: Cluster;
let folder: string;
let servicePort: number;
let serviceEnded: Promise<unknown>;
const cleanups: (() => unknown)[] = [];

beforeAll(async () => {
  // The README's ports begin with 85; those of the test differ in these digits only.
  const basePort = await portBlock();
  servicePort = basePort + 90;
  cluster = await Cluster.start({ basePort, env: defaultLeases });
  mkdirSync(join(project, '.manifest'), { recursive: true });
  folder = mkdtempSync(join(project, '.manifest/readme-'));
});

afterAll(async () => {
  for (const cleanup of cleanups) cleanup();
  rmSync(folder, { recursive: true, force: true });
  await cluster?.stop();
});

/** Replaces the ports in the code with the ports of the test. */
function local(code: string): string {
  return code
    .replaceAll('localhost:85', `localhost:${Math.floor(servicePort / 100)}`)
    .replaceAll(/\b9000\b/g, String(servicePort));
}

const place = () => ({
  cwd: project,
  env: {
    ...process.env,
    MANIFEST_URL: `http://localhost:${cluster.members[0]?.rest}`,
    MANIFEST_ENDPOINTS: `localhost:${cluster.members[0]?.grpc}`,
    PYTHONPATH: 'clients/python/src',
  },
});

async function run(command: string): Promise<string> {
  return (await promisify(execFile)('bash', ['-c', command], place())).stdout;
}

/** Runs commands of which the last never ends, until their output matches the pattern. */
async function runUntil(commands: string, pattern: RegExp): Promise<void> {
  const shell = spawn('bash', ['-c', `exec 2>&1\n${commands}`], { ...place(), detached: true });
  let printed = '';
  shell.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed += text;
  });
  try {
    await expect.poll(() => printed).toMatch(pattern);
  } finally {
    if (shell.pid && shell.exitCode === null) process.kill(-shell.pid);
  }
}

function blockWith(part: string): string {
  const found = blocks.filter((code) => code.includes(part));
  expect(found, `blocks with "${part}"`).toHaveLength(1);
  return local(found[0] ?? '');
}

/** The README shows these outputs, apart from ids, times and the width of columns. */
const [shownTable = '', shownCause = ''] = [...read('README.md').matchAll(/```text\n(.*?)```/gs)].map(
  ([, shown = '']) => shown,
);
const comparable = (output: string) =>
  output.replaceAll(/billing-\w+|(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d/g, 'X').replaceAll(/ +/g, ' ');

/** Two commands print at the same time, in any order, and `wait` says that it waits only if it has started first. */
const unordered = (output: string) =>
  comparable(output)
    .split('\n')
    .filter((line) => line !== 'waiting for billing (at most 60s)')
    .sort();

/** Registers the README's program, and waits for it. The result returns what both commands have printed so far. */
async function startProgram() {
  const [register = '', find = ''] = blockWith('process.exit, 60000').split(' &\n');
  // The program crashes only when a test creates a file.
  const program = register.replace(
    'setTimeout(process.exit, 60000, 7)',
    `setInterval(() => fs.existsSync('${folder}/crash') && process.exit(7), 200)`,
  );
  const service = spawn('bash', ['-c', `exec ${program} 2>&1`], {
    cwd: project,
    env: { ...process.env, MANIFEST_URL: cluster.urls.join() },
    detached: true,
  });
  // The whole group, because npx does not forward signals.
  cleanups.push(() => service.pid && service.exitCode === null && process.kill(-service.pid));
  serviceEnded = once(service, 'exit');
  let printed = '';
  service.stdout.setEncoding('utf8').on('data', (text: string) => {
    printed += text;
  });
  const found = await run(`exec 2>&1; ${find}`);
  return () => printed + found;
}

test('a program is registered while it runs, and other members return it', async () => {
  const output = await startProgram();
  await expect.poll(() => unordered(output())).toEqual(unordered(local(shownTable)));
  const statuses = cluster.urls.map(async (url) => (await fetch(`${url}/v1/services/billing`)).status);
  expect(await Promise.all(statuses)).toEqual([200, 200, 200]);
});

test('a program calls it by its name', async () => {
  await expect.poll(async () => (await fetch(`http://localhost:${servicePort}`)).ok).toBe(true);
  expect(await run(blockWith('fetchByName(client)('))).toBe('invoice 7\n');
});

test('`why` names the crash of the program', async () => {
  writeFileSync(join(folder, 'crash'), '');
  await serviceEnded;
  expect(
    comparable(
      await run(`exec 2>&1; export MANIFEST_URL=${cluster.urls.join()}; ${blockWith('wait; npx chora-manifest why')}`),
    ),
  ).toBe(comparable(shownCause));
});

// These tests come last, because `why` would also report the instances that they leave to expire.
describe('while the program runs again', () => {
  beforeAll(async () => {
    rmSync(join(folder, 'crash'), { force: true });
    await startProgram();
  });

  test('the programs in Python and TypeScript find it', async () => {
    for (const [part, file, program] of [
      ['from chora_manifest_client', 'reports.py', 'python3'],
      ["from 'chora-manifest'", 'invoices.mjs', 'node'],
    ] as const) {
      writeFileSync(join(folder, file), blockWith(part));
      expect(await run(`${program} ${join(folder, file)}`)).toBe(`http://localhost:${servicePort}\n`);
    }
  });

  test('every curl command of the page on REST prints what the page shows', async () => {
    const steps = [...read('docs/rest.md').matchAll(/^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?/gms)];
    expect(steps.length).toBeGreaterThan(5);
    const withoutCounters = (json: string) => json.trim().replaceAll(/\d{15}|\d{4}-[\d:.T-]+Z|[\da-f-]{36}/g, 'N');
    for (const [, code = '', shown = ''] of steps) {
      if (code.includes('/v1/watch')) await runUntil(local(code), /event: current\n.*"id":"pdf-1".*event: synced/s);
      else expect(withoutCounters(await run(local(code))), code).toBe(withoutCounters(shown));
    }
  });

  test('every command line works', async () => {
    const code = blockWith('graph billing --dependents').replaceAll('chora-manifest', `node '${fastProgram()}'`);
    await runUntil(`set -e\n${code}`, /billing.*web.*current/s);
  });

  test('with the variables that name all members, the programs start while the first member is down', async () => {
    const advice = text
      .split('\n')
      .filter((line) => line.includes('#list-all-members'))
      .join();
    const variables = Object.entries({
      MANIFEST_URL: cluster.members.map(({ rest }) => `http://localhost:${rest}`),
      MANIFEST_ENDPOINTS: cluster.members.map(({ grpc }) => `localhost:${grpc}`),
    })
      .filter(([name]) => advice.includes(name))
      .map(([name, addresses]) => `${name}=${addresses}`);
    await cluster.kill(0);
    await cluster.leader();
    for (const command of [`python3 ${join(folder, 'reports.py')}`, `node ${join(folder, 'invoices.mjs')}`]) {
      expect(await run(`${variables.join(' ')} ${command}`)).toBe(`http://localhost:${servicePort}\n`);
    }
  });
});
