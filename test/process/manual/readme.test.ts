import { execFile, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster, defaultLeases, fastProgram, portBlock } from '../../harness/cluster.ts';
import { toolPath } from '../../harness/tools.ts';

/** Runs the code of README.md and the first examples of the manual as printed, except for ports and for the length of commands that never end. */

const project = fileURLToPath(new URL('../../..', import.meta.url));
const read = (path: string) => readFileSync(join(project, path), 'utf8');
const blocksOf = (text: string) =>
  [...text.matchAll(/```(?:sh|python|js|ts)\n(.*?)```/gs)].map(([, code = '']) => code);
const text = ['README.md', 'docs/install.md', 'docs/rest.md', 'docs/cli.md'].map(read).join('\n');
const blocks = blocksOf(text);

let cluster: Cluster;
let folder: string;
let servicePort: number;

beforeAll(async () => {
  // The README's ports begin with 85; those of the test differ in these digits only.
  const basePort = await portBlock();
  servicePort = basePort + 90;
  cluster = await Cluster.start({ basePort, env: defaultLeases });
  mkdirSync(join(project, '.manifest'), { recursive: true });
  folder = mkdtempSync(join(project, '.manifest/readme-'));
});

afterAll(async () => {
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
const [shownLookup = '', shownCause = ''] = [...read('README.md').matchAll(/```text\n(.*?)```/gs)].map(
  ([, shown = '']) => shown,
);
const comparable = (output: string) =>
  output.replaceAll(/mailer-\w+|(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d/g, 'X').replaceAll(/ +/g, ' ');

const register = () => blockWith('{"name": "billing", "id": "billing-1"');
const lookUp = () => run(blockWith('fields=interfaces,status'));

test('curl registers, sends a heartbeat, looks up and deregisters', async () => {
  expect(JSON.parse(await run(register()))).toMatchObject({ status: 'up', heartbeat_interval: 10 });
  expect(await run(blockWith('billing-1/heartbeat'))).toMatch(/^HTTP\S+ 204/);
  expect(await lookUp()).toBe(local(shownLookup).trim());
  expect(await run(blockWith('-X DELETE'))).toMatch(/^HTTP\S+ 204/);
  expect(await lookUp()).toBe('[]');
});

test.runIf(toolPath('grpcurl'))('grpcurl makes the same four calls (needs grpcurl)', async () => {
  const command = blockWith('grpcurl').replace('grpcurl', toolPath('grpcurl'));
  const send = async (method: string, json: string) =>
    JSON.parse(await run(command.replace('GetService', method).replace(/\{.*\}/, json)));
  const key = '{"name": "billing", "id": "billing-1"}';
  await send('Register', /\{.*\}/.exec(register())?.[0] ?? '');
  expect(await send('Heartbeat', key)).toMatchObject({ leaseRenewed: true });
  expect(JSON.parse(await run(command))).toMatchObject({ instances: [{ id: 'billing-1' }] });
  await send('Deregister', key);
  expect(await lookUp()).toBe('[]');
});

test('the Python lines make the same four calls', async () => {
  writeFileSync(join(folder, 'shop.py'), blockWith('client.heartbeat("shop"'));
  expect(await run(`python3 ${join(folder, 'shop.py')}`)).toBe('http://localhost:9100\n');
  expect((await cluster.get(0, '/v1/services/shop')).status).toBe(404);
});

test('`why` names the crash of the program', async () => {
  await expect(run(blockWith('register mailer'))).rejects.toMatchObject({ code: 7 });
  expect(comparable(await run(blockWith('why mailer')))).toBe(comparable(shownCause));
});

// These tests come last, because `why` would also report the instances that they leave to expire.
describe('while billing is registered', () => {
  beforeAll(() => run(register().replace('"version"', '"permanent": true, $&')));

  const runPython = async (variables = '') => {
    writeFileSync(join(folder, 'reports.py'), blockWith('client.registered("reports"'));
    return run(`${variables} python3 ${join(folder, 'reports.py')}`);
  };

  test('the program in Python finds it', async () => {
    expect(await runPython()).toBe(`http://localhost:${servicePort}\n`);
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
    await cluster.kill(0);
    await cluster.leader();
    const variables = `MANIFEST_URL=${cluster.urls.join()} MANIFEST_ENDPOINTS=${cluster.grpcAddresses.join()}`;
    expect(await runPython(variables)).toBe(`http://localhost:${servicePort}\n`);
    const overGrpc = `import { ManifestClient } from "chora-manifest";
      const client = new ManifestClient();
      console.log((await client.waitFor(["billing"])).billing.interfaces.REST);
      client.close();`;
    expect(await run(`${variables} node --input-type=module -e '${overGrpc}'`)).toBe(
      `http://localhost:${servicePort}\n`,
    );
  });
});
