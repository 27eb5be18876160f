import { execFile, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Cluster, fastProgram } from './cluster.ts';
import { waitFor } from './wait-for.ts';

/** Runs the code of README.md as printed, except for ports and for the length of commands that never end. */

const project = fileURLToPath(new URL('../..', import.meta.url));
const text = readFileSync(join(project, 'README.md'), 'utf8');
const blocks = [...text.matchAll(/```(sh|python|ts)\n(.*?)```/gs)].map(([, language, code = '']) => ({
  language,
  code,
}));

let cluster: Cluster;
let folder: string;
let servicePort: number;
const cleanups: (() => unknown)[] = [];

beforeAll(async () => {
  // The README's ports begin with 85; those of the test differ in these digits only.
  const prefix = 200 + (process.pid % 100);
  servicePort = prefix * 100 + 90;
  cluster = await Cluster.start({ basePort: prefix * 100 });
  mkdirSync(join(project, '.manifest'), { recursive: true });
  folder = mkdtempSync(join(project, '.manifest/readme-'));
});

afterAll(async () => {
  for (const cleanup of cleanups) cleanup();
  rmSync(folder, { recursive: true, force: true });
  await cluster?.stop();
});

/** With the ports of the test. */
function local(code: string): string {
  return code
    .replaceAll('localhost:85', `localhost:${Math.floor(servicePort / 100)}`)
    .replaceAll(/\b9000\b/g, String(servicePort));
}

async function run(command: string): Promise<string> {
  const env = {
    ...process.env,
    MANIFEST_URL: `http://localhost:${cluster.members[0]?.rest}`,
    MANIFEST_ENDPOINTS: `localhost:${cluster.members[0]?.grpc}`,
    PYTHONPATH: 'clients/python/src',
  };
  const { stdout } = await promisify(execFile)('bash', ['-c', command], { cwd: project, env });
  return stdout;
}

function blockWith(part: string): string {
  const found = blocks.filter(({ code }) => code.includes(part));
  expect(found, `blocks with "${part}"`).toHaveLength(1);
  return local(found[0]?.code ?? '');
}

test('a program is registered while it runs, and other members return it', async () => {
  const service = spawn('bash', ['-c', `exec ${blockWith('--keep-alive')}`], {
    cwd: project,
    env: { ...process.env, MANIFEST_URL: `http://localhost:${cluster.members[0]?.rest}` },
    detached: true,
  });
  // The whole group, because npx does not forward signals.
  cleanups.push(() => service.pid && process.kill(-service.pid));
  const table = await waitFor(() => run(blockWith('get billing')), { timeoutMs: 60_000, what: 'the service' });
  expect(table).toMatch(new RegExp(`^NAME.*\nbilling .* up .* 2\\.1\\.0 .*REST=http://localhost:${servicePort}`));
  const codes = await run(blockWith('http_code').replace('while sleep 0.5', 'for once in 1'));
  expect(codes.match(/\b200 /g)).toHaveLength(3);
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

test('every curl command works', async () => {
  const said = await run(
    `set -e\n${blockWith('"name": "pdf"').replace(/curl -N ('[^']*')/, 'curl -sN --max-time 3 $1 || true')}`,
  );
  expect(said).toContain('"id":"pdf-1"');
});

test('every command line works', async () => {
  // Five times npx takes longer than a lease on a busy machine. The first test uses npx.
  const code = blockWith('graph billing --dependents')
    .replace(/(npx chora-manifest.* watch --initial)/, 'timeout 5 $1 || true')
    .replaceAll('npx chora-manifest', `node '${fastProgram()}'`);
  const said = await run(`set -e\n${code}`);
  expect(said).toMatch(/billing[\s\S]*web/);
  expect(said).toContain('current');
});

test('with the variables that name all members, the programs start while the first member is down', async () => {
  const advice = text.split('\n').find((line) => line.includes('[name all members]')) ?? '';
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

test('no other block is there', () => {
  expect(blocks).toHaveLength(8);
});
