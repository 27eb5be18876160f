/** Runs the commands and the programs of docs/locks.md. The functions that the page leaves to the reader are added here. */

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Cluster, fastProgram } from '../../harness/cluster.ts';
import { projectDirectory, runPython } from '../../harness/python.ts';
import { linkPackages } from '../packages/linked-packages.ts';

const page = readFileSync(join(projectDirectory, 'docs/locks.md'), 'utf8');

const blocksOf = (language: string) => [
  ...page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`\\n(?:\\n\`\`\`text\\n(.*?)^\`\`\`\\n)?`, 'gms')),
];
const programOf = (language: string) =>
  blocksOf(language)
    .map(([, code]) => code)
    .join('\n');
const withoutTokens = (text: string) => text.trim().replaceAll(/\d{15}/g, 'N');

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1 });
  linkPackages(cluster.directory);
});
afterAll(() => cluster?.stop());

async function run(file: string, ...args: string[]): Promise<string> {
  const env = { ...process.env, MANIFEST_URL: cluster.url(0) };
  return withoutTokens((await promisify(execFile)(file, args, { env, cwd: cluster.directory })).stdout);
}

function runShell(code: string): Promise<string> {
  const script = code
    .replaceAll('localhost:8500', new URL(cluster.url(0)).host)
    .replaceAll('chora-manifest', `node '${fastProgram()}'`);
  return run('bash', '-ec', script);
}

test('the commands print what the page shows', async () => {
  expect(blocksOf('sh')).toHaveLength(2);
  for (const [, code = '', shown = ''] of blocksOf('sh')) expect(await runShell(code)).toBe(withoutTokens(shown));
});

test('the TypeScript program gets the lock and leads, and the commands in the text find its leader', async () => {
  const commands = [...page.matchAll(/`chora-manifest ((?:get|why) billing[^`]*|locks)`/g)].map(([, args]) => args);
  const program = `
    import { execSync } from 'node:child_process';
    let onElected;
    const elected = new Promise((resolve) => { onElected = resolve; });
    const writeReport = ({ fencingToken }) => console.log('report', fencingToken);
    const sendInvoicesUntil = (signal, token) => {
      onElected(token);
      return new Promise((resolve) => signal.addEventListener('abort', resolve));
    };
    ${programOf('ts')}
    console.log('invoices', await elected);
    for (const args of ${JSON.stringify(commands)}) execSync(\`node '${fastProgram()}' \${args}\`, { stdio: 'inherit' });
    const [{ name, id, lease_id }] = await client.getInstances('billing', { leader: true });
    await client.deregister({ name, id, lease_id });
    process.exit(0);`;
  expect(commands).toHaveLength(3);
  expect(await run(process.execPath, '--input-type=module', '--eval', program)).toMatch(
    /^report N\ninvoices N\n.*10\.0\.0\.7:9000.*Leader: +Instance billing-\S+ has been the leader/s,
  );
});

test('the Python program gets the lock and leads', async () => {
  const program = `
import threading, types
rows, tokens, sent = ["row"], [], threading.Event()
store = types.SimpleNamespace(write=lambda row, fencing_token: print(row, fencing_token))
send_due_invoices = lambda token: (tokens.append(token), sent.set())
serve = sent.wait
${programOf('python')}
print("invoices", tokens[0])`;
  const env = { MANIFEST_URL: cluster.url(0), PYTHONPATH: 'clients/python/src' };
  expect(withoutTokens(await runPython(['-c', program], env, 60_000))).toBe('row N\ninvoices N');
});
