import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { fastProgram, freePorts, patientRequests } from '../../harness/cluster.ts';
import { instanceOf, temporaryDirectory } from '../../server/security/secured.ts';
import { noInstallation } from '../no-installation.ts';
import { closing, load, until } from './client-load.ts';

test.runIf(process.platform === 'linux')(
  'three commands secure three machines, whose tokens can be replaced under load',
  async () => {
    const directory = temporaryDirectory();
    const hosts = ['127.0.0.11', '127.0.0.12', '127.0.0.13'];
    const [rest, grpc, peer] = (await freePorts(3)).map(String) as [string, string, string];
    const urls = hosts.map((host) => `https://${host}:${rest}`);
    const children: ChildProcess[] = [];
    onTestFinished(async () => {
      for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
      directory.remove();
    });
    /** All that members and commands printed, but for the secrets that were asked for. */
    let printed = '';
    const on = (i: number) => ({
      cwd: join(directory.path, `machine-${i}`),
      env: { ...noInstallation, PATH: process.env.PATH, ...patientRequests },
    });
    const start = (i: number, ...args: string[]) => {
      mkdirSync(on(i).cwd, { recursive: true });
      const own = ['--host', hosts[i] ?? '', '--rest-port', rest, '--grpc-port', grpc, '--peer-port', peer];
      const more = ['--log-level', 'debug', '--snapshot-every-entries', '5'];
      const child = spawn(process.execPath, [fastProgram(), ...args, ...own, ...more], on(i));
      children.push(child);
      for (const output of [child.stdout, child.stderr]) {
        output.on('data', (part) => {
          printed += part;
        });
      }
      return until(`member ${i}`, async () => (await fetch(`http://${hosts[i]}:${rest}/readyz`)).ok);
    };
    const run = async (...args: string[]) => {
      const { stdout, stderr } = await promisify(execFile)(process.execPath, [fastProgram(), ...args], on(0));
      printed += stderr;
      return stdout.trim();
    };
    const operate = (...args: string[]) => run(...args, '--url', urls[0] ?? '');

    await start(0, 'serve', '--secure', 'true');
    const secretFile = join(on(0).cwd, '.manifest/data/cluster-secret');
    const variables = `export MANIFEST_URL=${urls[0]} MANIFEST_CLUSTER_SECRET_FILE='${secretFile}'`;
    await until('the way in for the operator', async () => printed.includes(variables));
    for (const i of [1, 2]) await start(i, ...(await operate('member', 'invite')).split(' ').slice(1, 4));
    await until('three voters', async () => JSON.parse(await operate('status', '-o', 'json')).failures_tolerated === 1);

    const [caFile, tokenFile] = [join(directory.path, 'ca.pem'), join(directory.path, 'token')];
    const ca = await run('ca');
    expect(await run('ca')).toEqual(ca);
    writeFileSync(caFile, ca);
    const old = await operate('token', 'create', 'old', '--write', 'billing-*');
    writeFileSync(tokenFile, old);
    vi.stubEnv('MANIFEST_CA_FILE', caFile);
    vi.stubEnv('MANIFEST_AUTH_TOKEN_FILE', tokenFile);
    onTestFinished(() => void vi.unstubAllEnvs());
    const clients = [
      new ManifestClient(urls[1], { timeoutMs: 60_000 }),
      new GrpcClient(`${hosts[1]}:${grpc}`, { timeoutMs: 60_000 }),
    ] as const;
    const views = clients.map((client) => closing(client).follow({ services: ['billing-last'] }));
    const kept = await clients[0].keepRegistered(instanceOf('billing-kept'));
    const requests = load(clients);
    await requests.rounds();
    for (const url of urls) {
      await expect(closing(new ManifestClient(url, { authToken: '' })).list()).rejects.toThrow('require a token');
    }
    const watches = await Promise.all(
      urls.map(async (url) => {
        const [response] = await once(
          get(`${url}/v1/watch`, { ca, headers: { authorization: `Bearer ${old}` } }),
          'response',
        );
        return { ended: text(response) };
      }),
    );

    const next = await operate('token', 'create', 'next', '--write', 'billing-*', '--expires', '1d');
    writeFileSync(`${tokenFile}.new`, next);
    renameSync(`${tokenFile}.new`, tokenFile);
    await requests.rounds();
    await operate('token', 'delete', 'old');
    for (const { ended } of watches) expect(await ended).toContain('The token was deleted');
    for (const url of urls) {
      const client = closing(new ManifestClient(url, { authToken: old }));
      await client.list().catch(({ stack }) => {
        printed += stack;
      });
      await expect(client.list({}, { consistency: 'stale' })).rejects.toThrow('was deleted');
    }

    // The clients know only this member, and have found the others.
    children[1]?.kill('SIGTERM');
    await once(children[1] as ChildProcess, 'exit');
    await requests.rounds();
    await requests.stop();
    await clients[0].register(instanceOf('billing-last'));
    await until('both views', () => views.every((view) => view.size === 1));
    await clients[0].heartbeat({ name: 'billing-kept', id: 'billing-kept-1', lease_id: kept.leaseId });
    expect(await run('whoami', '--url', urls.join(), '--ca', caFile, '--token', next)).toMatch(
      /next +token +write billing-\* +20/,
    );

    await expect(operate('token', 'list', '--token', next)).rejects.toThrow('The token "next" may not');

    await operate('snapshot', 'save', join(directory.path, 'machine-0/backup'));
    await expect(operate('doctor', '--bundle', 'bundle.json')).rejects.toThrow(/found \d problem/);
    const bundle = JSON.parse(readFileSync(join(on(0).cwd, 'bundle.json'), 'utf8'));
    expect(bundle.members.flatMap(({ status }: { status?: { node: string } }) => status?.node ?? [])).toEqual([
      'node-1',
      'node-3',
    ]);
    const lists = [
      await operate('token', 'list'),
      await operate('token', 'history'),
      JSON.stringify(await clients[0].history()),
    ];
    expect(lists).toEqual([
      expect.stringContaining('next'),
      expect.stringMatching(/deleted +old/),
      expect.stringContaining('"next (127.'),
    ]);
    const secrets = [old, next, await run('member', 'token'), readFileSync(secretFile, 'utf8').trim()];
    for (const child of children) if (child.kill('SIGTERM')) await once(child, 'exit');
    const files = readdirSync(directory.path, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && !['token', 'cluster-secret'].includes(entry.name))
      .map((entry) => join(entry.parentPath, entry.name));
    for (const kind of ['/log/', '/snapshots/', '/history/', '/backup']) expect(files.join()).toContain(kind);
    for (const [place, content] of [
      ['output', Buffer.from(printed + lists)],
      ...files.map((file) => [file, readFileSync(file)] as const),
    ] as const) {
      expect(
        secrets.filter((secret) => content.includes(secret)),
        place,
      ).toEqual([]);
    }
  },
);
