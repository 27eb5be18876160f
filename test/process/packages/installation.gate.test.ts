import { execFile, spawn, spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Agent, request } from 'undici';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { units } from '../../../scripts/release/linux/tree.ts';
import { readBackup } from '../../../src/member/backup/backup-files.ts';
import { Cluster, defaultRequestLimits, fastProgram, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { noInstallation } from '../no-installation.ts';
import { adapted, blocksIn, sectionOf } from '../recipes/pages.ts';

const read = (page: string) => readFileSync(join(projectDirectory, 'docs', page), 'utf8');

function blocksOf(page: string, language: string): string[] {
  return [...read(page).matchAll(/^```(\w+)\n(.*?)^```$/gms)].flatMap(([, kind, code = '']) =>
    kind === language ? code : [],
  );
}

/** Stands for the root directory of the machine. */
let root = '';
const local = (text = '') => text.replaceAll(/(?<=[ "]|^)\/(?=etc|var|run)/g, `${root}/`);
const path = () => ({ ...noInstallation, PATH: `${root}/bin:${process.env.PATH}` });
const run = async (script = '') =>
  (await promisify(execFile)('bash', ['-ec', local(script)], { cwd: root, env: path() })).stdout;

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'manifest-installation-'));
  mkdirSync(join(root, 'bin'));
  const commands = {
    'chora-manifest': `exec '${process.execPath}' '${fastProgram()}' "$@"`,
    // These would change the machine, or need the user of the member.
    chown: '',
    systemctl: '',
    install: 'for last; do :; done; mkdir -p "$last"',
    // Mounts the Secret.
    kubectl: `for each; do case $each in --from-file=*) mkdir -p run/manifest; cp "\${each#*=}" run/manifest;; esac; done`,
  };
  for (const [name, script] of Object.entries(commands)) {
    writeFileSync(join(root, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
});
afterAll(() => rmSync(root, { recursive: true }));

/** Returns a function that calls the member of `/etc/manifest/manifest.json` over TLS, by default as the admin. */
async function securedCalls(port?: number) {
  const printed = async (command: string) =>
    (await run(`chora-manifest ${command} --config /etc/manifest/manifest.json`)).trim();
  const dispatcher = new Agent({ connect: { ca: await printed('ca') } });
  onTestFinished(() => dispatcher.destroy());
  const admin = await printed('member token');
  return async (method: 'GET' | 'POST', route: string, body?: unknown, token = admin) => {
    const headers = { 'content-type': 'application/json', ...(token ? { authorization: `Bearer ${token}` } : {}) };
    const options = { dispatcher, method, headers, body: JSON.stringify(body) };
    const response = await request(`https://127.0.0.1:${port}${route}`, options);
    return { status: response.statusCode, text: await response.body.text() };
  };
}

const unitFile = (name: string) => join(projectDirectory, 'deploy/linux', `${name}.service`);
const unit = readFileSync(unitFile('manifest'), 'utf8');

test.skipIf(spawnSync('systemd-analyze', ['--version']).status !== 0)(
  'systemd accepts the units (needs systemd)',
  () => {
    const { status, stderr } = spawnSync('systemd-analyze', ['verify', ...units.map(unitFile)], { encoding: 'utf8' });
    // Unknown keys and invalid values are only warnings. Those about other units of this machine do not count.
    expect([status, stderr.split('\n').filter((line) => line.includes('manifest'))]).toEqual([0, []]);
  },
);

test('the installation on Linux starts a member that saves backups and stops cleanly', async () => {
  const [prepare, start] = blocksIn(sectionOf('install.md', 'Without setup'), 'sh');
  await run(prepare);
  const [rest, grpc, peer] = await freePorts(3);
  const shown = JSON.parse(local(blocksOf('install.md', 'json')[0]));
  const addresses = { host: '127.0.0.1', 'rest-port': rest, 'grpc-port': grpc, 'peer-port': peer };
  const options = { ...shown, ...addresses, peers: `node-1=127.0.0.1:${peer}` };
  writeFileSync(local('/etc/manifest/manifest.json'), JSON.stringify(options));
  await run(start);
  const env = { ...path(), MANIFEST_BACKUP_EVERY: '1' };
  const [command = '', ...args] = local(/^ExecStart=(.*)$/m.exec(unit)?.[1]).split(' ');
  const member = spawn(command, args, { env, stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(member, 'exit');
  onTestFinished(() => void member.kill('SIGKILL'));

  const backups = local('/var/backups/manifest');
  const backup = await waitFor(() => readdirSync(backups).find((name) => name.endsWith('.snapshot')), {
    what: 'a scheduled backup',
  });
  expect((await readBackup(join(backups, backup))).meta.membership.voters).toEqual(['node-1']);
  expect(await run('chora-manifest status --config /etc/manifest/manifest.json')).toMatch(
    /^1 of 1 member, leader node-1/,
  );
  const callSecured = await securedCalls(rest);
  expect((await callSecured('GET', '/v1/metrics')).text).toMatch(/^manifest_backup_age_seconds \d/m);
  member.kill('SIGTERM');
  expect(await exited).toEqual([0, null]);
});

// In the gate, `healing.gate.test.ts` checks the same promise.
test.runIf(isLongRun)('a member that joined with an invitation rejoins with an empty data directory', async () => {
  const [config, data] = [local('/etc/manifest/manifest.json'), local('/var/lib/manifest')];
  rmSync(data, { recursive: true, force: true });
  await run('mkdir -p /etc/manifest founder');
  await run('chora-manifest secret --file founder/secret; chora-manifest secret --file founder/token');
  const ports = await freePorts(6);
  const portOptions = (i: number) =>
    ['rest', 'grpc', 'peer'].map((kind, j) => `--${kind}-port ${ports[3 * i + j]}`).join(' ');
  const start = async (i: number, command: string) => {
    const member = spawn('bash', ['-c', `exec ${command}`], {
      cwd: root,
      env: path(),
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const exited = once(member, 'exit');
    onTestFinished(() => void member.kill('SIGKILL'));
    const ready = () => call(`http://127.0.0.1:${ports[3 * i]}`, 'GET', '/readyz').catch(() => undefined);
    await waitFor(async () => member.exitCode !== null || (await ready())?.status === 200 || undefined, {
      everyMs: 200,
      what: command,
    });
    expect(member.exitCode).toBeNull();
    return () => member.kill('SIGTERM') && exited;
  };
  const secret = '--cluster-secret-file founder/secret';
  await start(0, `chora-manifest serve ${portOptions(0)} ${secret} --auth-token-file founder/token`);
  const invitation = await run(
    `chora-manifest member invite --role standby ${secret} --url http://127.0.0.1:${ports[0]}`,
  );
  const stop = await start(1, `${invitation.trim()} ${portOptions(1)} --data-dir ${data} --rejoin true`);
  await stop();

  await run('ln -sf /var/lib/manifest/options.json /etc/manifest/manifest.json');
  await run(blocksOf('members.md', 'sh').find((block) => block.includes('systemctl restart')));
  rmSync(data, { recursive: true });
  await start(1, `chora-manifest serve --config ${config}`);
});

test.runIf(isLongRun)(
  'after the steps for a lost majority, the unit serves the old data without the lost members',
  async () => {
    await run('rm -rf /etc/manifest /var/lib/manifest');
    const [prepare] = blocksIn(sectionOf('install.md', 'Without setup'), 'sh');
    await run(prepare);
    const secret = readFileSync(local('/etc/manifest/cluster-secret'), 'utf8').trim();
    const env = { MANIFEST_CLUSTER_ID: 'manifest', MANIFEST_CLUSTER_SECRET: secret };
    const cluster = await Cluster.start({ manual: true, env });
    onTestFinished(() => cluster.stop());
    for (const i of [0, 1, 2]) cluster.startMember(i, i === 0 ? { MANIFEST_DATA_DIR: local('/var/lib/manifest') } : {});
    await cluster.ready();
    await call(cluster.url(0), 'POST', '/v1/services', registration('web', 'a'));
    await cluster.sameState();
    for (const i of [2, 1, 0]) await cluster.kill(i);

    const [{ rest, grpc, peer } = {}] = cluster.members;
    const peers = cluster.members.map(({ peer }, i) => [`10.0.0.${i + 1}:8503`, `127.0.0.1:${peer}`]);
    const shown = JSON.parse(adapted(local(blocksOf('install.md', 'json')[0]), Object.fromEntries(peers)));
    const options = { ...shown, host: '127.0.0.1', 'rest-port': rest, 'grpc-port': grpc, 'peer-port': peer };
    writeFileSync(local('/etc/manifest/manifest.json'), JSON.stringify(options));
    const [moveAway, , recover, chown, start, invite] = blocksIn(
      sectionOf('recovery-reference.md', 'Without setup'),
      'sh',
    );
    expect(await run(`exec 2>&1\n${moveAway}${recover}${chown}${start}`)).not.toContain('warning');

    const [command = '', ...args] = local(/^ExecStart=(.*)$/m.exec(unit)?.[1]).split(' ');
    const member = spawn(command, args, { env: path(), stdio: ['ignore', 'ignore', 'inherit'] });
    onTestFinished(async () => void (member.kill('SIGKILL') && (await once(member, 'exit'))));
    const callSecured = await securedCalls(rest);
    const isServed = async () => (await callSecured('GET', '/v1/services/web/a')).status === 200 || undefined;
    await waitFor(isServed, { everyMs: 200, what: 'the old instance' });
    const write = async (token?: string) =>
      (await callSecured('POST', '/v1/services', registration('web', 'b'), token)).status;
    expect([await write(''), await write()]).toEqual([401, 201]);
    expect(await run(invite)).toContain(`chora-manifest join 127.0.0.1:${peer}`);
  },
);

// Only Linux has more than one loopback address by default.
test.runIf(process.platform === 'linux')('the pods of the StatefulSet follow each other to new addresses', async () => {
  await run(blocksOf('kubernetes.md', 'sh').find((block) => block.includes('kubectl apply')));
  const resources = parseAllDocuments(readFileSync(join(projectDirectory, 'docs/kubernetes.yaml'), 'utf8'));
  const { metadata, spec } = resources.map((resource) => resource.toJS()).find(({ kind }) => kind === 'StatefulSet');
  const [container] = spec.template.spec.containers;
  const cluster = await Cluster.start({ nodes: spec.replicas, manual: true, env: defaultRequestLimits });
  onTestFinished(() => cluster.stop());
  const network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
  const hosts: Record<string, string> = {};

  const startPod = (i: number, host: number) => {
    const pod = `${metadata.name}-${i}`;
    const fields: Record<string, string> = { 'metadata.name': pod, 'metadata.namespace': 'default' };
    const env: Record<string, string> = {};
    for (const { name, value, valueFrom } of container.env) {
      const text: string = value ?? fields[valueFrom.fieldRef.fieldPath];
      env[name] = local(text).replaceAll(/\$\((\w+)\)/g, (_all, other) => `${env[other]}`);
    }
    hosts[`${pod}.${spec.serviceName}.default.svc.cluster.local`] = `${network}.${host}`;
    // Running members must not read half a file.
    writeFileSync(join(root, 'hosts.new'), JSON.stringify(hosts));
    renameSync(join(root, 'hosts.new'), join(root, 'hosts'));
    cluster.startMember(i, {
      ...env,
      // On loopback, the members need no TLS, but still the shared token for writes.
      MANIFEST_HOST: '127.0.0.1',
      MANIFEST_CLUSTER_SECRET: '',
      MANIFEST_DATA_DIR: join(cluster.directory, pod),
      MANIFEST_PEER_HOST: `${network}.${host}`,
      MANIFEST_PEER_PORT: '8503',
      NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, 'pod-dns.cjs'))}`,
      TEST_HOSTS: join(root, 'hosts'),
    });
  };
  const probe = async (i: number, name: string) =>
    (await call(cluster.url(i), 'GET', container[name].httpGet.path)).status;
  const passes = (i: number, name: string) =>
    waitFor(async () => (await probe(i, name)) === 200 || undefined, { everyMs: 200, what: name });
  const allReady = async () => {
    await cluster.ready();
    await Promise.all([0, 1, 2].map((i) => passes(i, 'readinessProbe')));
  };

  for (const i of [0, 1, 2]) startPod(i, i + 1);
  await allReady();
  await Promise.all([cluster.kill(0), cluster.kill(1)]);
  await waitFor(async () => (await probe(2, 'readinessProbe')) === 503 || undefined, { what: 'no majority' });
  expect([await probe(2, 'startupProbe'), await probe(2, 'livenessProbe')]).toEqual([200, 200]);

  // One gets a new address, and the other one gets the old address of the first.
  startPod(0, 4);
  startPod(1, 1);
  await allReady();
  const headers = { authorization: `Bearer ${readFileSync(join(root, 'token'), 'utf8').trim()}` };
  expect((await call(cluster.url(2), 'POST', '/v1/services', registration('web', 'a'), { headers })).status).toBe(201);
  await cluster.sameState();
});

test('the backup volume of a pod holds the backups of two clusters, as after a restore', () => {
  const [, backupMb] = /^\| 100,000 \|.* (\d+) MB \|$/m.exec(read('sizing.md')) ?? [];
  const [, kept] = /keeps the last (\d+)/.exec(read('recovery.md')) ?? [];
  const manifests = readFileSync(join(projectDirectory, 'docs/kubernetes.yaml'), 'utf8');
  const [, volumeGi] = /metadata: \{ name: backups \}.*?storage: (\d+)Gi/s.exec(manifests) ?? [];
  // A new backup is saved before the oldest one is deleted.
  expect(Number(volumeGi) * 2 ** 30).toBeGreaterThan((2 * Number(kept) + 1) * Number(backupMb) * 1e6);
});
