/** Five servers behind HAProxy run the restart command of the manual at the same time, under steady requests. */

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, type ExpectStatic, test } from 'vitest';
import { Cluster, fastProgram, freePorts, patientRequests } from '../../harness/cluster.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';

const read = (page: string) => readFileSync(new URL(`../../../docs/${page}`, import.meta.url), 'utf8');
const [, manualLine = ''] = /^\$ chora-manifest (drain .* -- systemctl .*)$/m.exec(read('restart.md')) ?? [];
const [, manualBackend = ''] = /# HAProxy\n\n```text\n(.*?)```/s.exec(read('dns.md')) ?? [];
const serverFile = fileURLToPath(new URL('server.mjs', import.meta.url));
const machines = [1, 2, 3, 4, 5];

/** This `systemctl` asks the test to restart a server, and exits with the code in the response. */
const systemctl = `#!${process.execPath}
require('node:http').get(process.env.RESTART_URL, (response) => response.on('data', (code) => process.exit(Number(code))));
`;

let cluster: Cluster;
let dnsPort = 0;
const children = new Set<ChildProcess>();

function started(child: ChildProcess): ChildProcess {
  children.add(child);
  return child.once('exit', () => children.delete(child));
}

async function stop(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child?.kill(signal)) await once(child, 'exit');
}

/** HAProxy has no checks and repeats no request, so only the drain can keep requests from failing. */
function startHaproxy(name: string, port: number): void {
  const backend = manualBackend.replace(/ +nameserver node-[23].*\n/g, '').replaceAll('billing', name);
  const file = join(cluster.directory, `${name}.cfg`);
  writeFileSync(
    file,
    `global\n  maxconn 50\n  nbthread 1
defaults\n  mode http\n  retries 0\n  timeout connect 20s\n  timeout client 20s\n  timeout server 20s
frontend web\n  bind 127.0.0.1:${port}\n  default_backend ${name}
${backend.replace('10.0.0.1:8600', `127.0.0.1:${dnsPort}`)}`,
  );
  started(spawn(toolPath('haproxy'), ['-db', '-f', file], { stdio: 'ignore' }));
}

/** Returns the id and the process id of the server that has responded, or else the failure. */
function ask(port: number): Promise<string> {
  return new Promise((resolve) => {
    get({ host: '127.0.0.1', port }, async (response) => {
      const body = await text(response).catch(String);
      resolve(response.statusCode === 200 ? body : `failed with ${response.statusCode}`);
    }).on('error', ({ message }) => resolve(`failed: ${message}`));
  });
}

interface Release {
  readonly wait: string;
  /** A server deregisters after SIGTERM. After SIGKILL, its lease stays alive for some seconds. */
  stopSignal(machine: number): NodeJS.Signals;
  /** A release that `dies` registers first. */
  readonly starts: boolean | 'dies';
  readonly exitCode: number;
}

async function rollOut(name: string, release: Release, expect: ExpectStatic) {
  const [proxyPort = 0, serverPort = 0, managerPort = 0] = await freePorts(3);
  const servers = new Map<number, ChildProcess>();
  const start = (machine: number, fate = 'lives') => {
    const registration = JSON.stringify({
      ...{ name, id: `${name}-${machine}`, version: '1.0.0', metadata: { min_up: 3 } },
      interfaces: { REST: `http://127.0.0.${machine + 1}:${serverPort}` },
      ttl: { heartbeat_interval: 1, unhealthy_after: 5, remove_after: 120 },
    });
    servers.set(machine, started(spawn(process.execPath, [serverFile, cluster.url(0), registration, fate])));
  };
  const running = () => [...servers].flatMap(([i, each]) => (children.has(each) ? `${name}-${i} ${each.pid}` : []));
  const untilAllRespond = async () => {
    const missing = new Set(running());
    const look = async () => (missing.delete(await ask(proxyPort)) && missing.size === 0 ? true : undefined);
    await waitFor(look, { timeoutMs: 30_000, what: `all servers of ${name} behind HAProxy` });
  };

  let fewest = machines.length;
  const manager = createServer(async ({ url = '' }, response) => {
    const machine = Number(url.slice(1));
    await stop(servers.get(machine), release.stopSignal(machine));
    fewest = Math.min(fewest, running().length);
    if (release.starts) start(machine, release.starts === 'dies' ? 'dies' : 'lives');
    response.end(String(release.exitCode));
  });
  await once(manager.listen(managerPort, '127.0.0.1').unref(), 'listening');
  for (const machine of machines) start(machine);
  startHaproxy(name, proxyPort);
  await untilAllRespond();
  const before = running();

  const restarts = Promise.all(
    machines.map((machine) => {
      const line = manualLine.replace('billing-2', `billing-${machine}`).replaceAll('billing', name);
      const args = [fastProgram(), ...line.replace('30m', release.wait).split(' ')];
      const RESTART_URL = `http://127.0.0.1:${managerPort}/${machine}`;
      const env = { PATH: cluster.directory, MANIFEST_URL: cluster.url(0), RESTART_URL };
      return new Promise<{ code: number; err: string }>((resolve) => {
        started(
          execFile(process.execPath, args, { env }, (error, _out, err) =>
            resolve({ code: Number(error?.code ?? 0), err }),
          ),
        );
      });
    }),
  );
  const responses: string[] = [];
  do responses.push(await ask(proxyPort));
  while ((await Promise.race([restarts, delay(50, 'running')])) === 'running');
  const results = await restarts;
  await untilAllRespond();
  manager.close();

  const log = results.map(({ err }) => err).join('\n');
  expect(responses.length).toBeGreaterThan(50);
  expect(
    responses.filter((each) => !each.startsWith(name)),
    log,
  ).toEqual([]);
  expect(fewest, log).toBeGreaterThanOrEqual(3);
  const untouched = running().filter((each) => before.includes(each)).length;
  return { codes: results.map(({ code }) => code).sort((a, b) => a - b), running: running().length, untouched, log };
}

describe.skipIf(!toolPath('haproxy')).concurrent('five servers with min_up 3', { timeout: 180_000 }, () => {
  beforeAll(async () => {
    [dnsPort = 0] = await freePorts(1);
    cluster = await Cluster.start({
      hasDefaultTimers: true,
      nodes: 1,
      env: { ...patientRequests, MANIFEST_DNS_PORT: String(dnsPort) },
    });
    writeFileSync(join(cluster.directory, 'systemctl'), systemctl, { mode: 0o755 });
  });

  afterAll(async () => {
    await Promise.all([...children].map((child) => stop(child, 'SIGKILL')));
    await cluster?.stop();
  });

  test('all restart, and no request fails', async ({ expect }) => {
    const stopSignal = (machine: number) => (machine % 2 === 0 ? 'SIGTERM' : 'SIGKILL');
    const { log, ...result } = await rollOut('good', { wait: '2m', stopSignal, starts: true, exitCode: 0 }, expect);
    expect(result, log).toEqual({ codes: [0, 0, 0, 0, 0], running: 5, untouched: 0 });
  });

  test.for([
    ['whose start command fails', 'failing', 'SIGTERM', 1, 10, false],
    ['whose start command succeeds while the old lease is alive', 'dead', 'SIGKILL', 0, 11, false],
    ['that registers and dies after a clean stop', 'dying', 'SIGTERM', 0, 11, 'dies'],
  ] as const)('keep three running after a release %s', async ([, name, signal, exitCode, code, starts], { expect }) => {
    const release = { wait: '15s', stopSignal: () => signal, starts, exitCode };
    const { log, ...result } = await rollOut(name, release, expect);
    expect(result, log).toEqual({ codes: [6, 6, 6, code, code], running: 3, untouched: 3 });
  });
});
