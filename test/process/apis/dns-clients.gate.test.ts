import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster, freePorts } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';

const name = 'billing.service.manifest';
const [a, b] = ['127.0.0.2', '127.0.0.3'] as const;
const failing = new Set<string>();

/** Each responds with its address. */
const backends = [a, b].map((host) => ({
  host,
  server: createServer(({ url }, response) =>
    response.writeHead(url === '/health' && failing.has(host) ? 503 : 200).end(host),
  ),
}));

let cluster: Cluster;
let dnsPorts: number[];
let ports: Record<'backend' | 'haproxy' | 'nginx' | 'dnsmasq', number>;
const programs: ChildProcess[] = [];

const running = () => [...cluster.members.keys()].filter((i) => cluster.isRunning(i));
const url = () => cluster.url(running()[0] ?? 0);

/** The example below a heading of the manual, with the addresses of this cluster. */
function example(heading: string): string {
  const page = readFileSync(new URL('../../../docs/dns.md', import.meta.url), 'utf8');
  const [, code = ''] = new RegExp(`# ${heading}\n\n\`\`\`\\w+\n(.*?)\`\`\``, 's').exec(page) ?? [];
  return code.replace(/10\.0\.0\.(\d)([:#])8600/g, (_, number, mark) => `127.0.0.1${mark}${dnsPorts[number - 1]}`);
}

function start(program: string, config: string, flags: (file: string) => string[]): void {
  const file = join(cluster.directory, `${program}.conf`);
  writeFileSync(file, config);
  programs.push(spawn(toolPath(program), flags(file), { stdio: 'ignore' }));
}

/** The proxies have no checks of their own, so only DNS can take a server out. */
function startPrograms(): void {
  const haproxy = `global
  maxconn 50
  nbthread 1
defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
frontend web
  bind 127.0.0.1:${ports.haproxy}
  default_backend billing
${example('HAProxy')}`;
  start('haproxy', haproxy, (file) => ['-db', '-f', file]);
  // Debian has no group for its default user. Unless root runs it, nginx ignores `user`.
  const nginx = `daemon off;
user root;
pid nginx.pid;
events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
  ${example('nginx')}
  server { listen 127.0.0.1:${ports.nginx}; location / { proxy_pass http://billing; } }
}`;
  start('nginx', nginx, (file) => ['-p', cluster.directory, '-e', 'stderr', '-c', file]);
  const alone = ['no-resolv', 'no-hosts', 'bind-interfaces', 'listen-address=127.0.0.1', `port=${ports.dnsmasq}`];
  start('dnsmasq', `${alone.join('\n')}\n${example('dnsmasq')}`, (file) => ['--no-daemon', `--conf-file=${file}`]);
}

async function dig(port: number | undefined): Promise<string[]> {
  const flags = ['-r', '@127.0.0.1', '-p', String(port), '+noall', '+comments', '+answer', '+time=2', name];
  const { stdout } = await promisify(execFile)(toolPath('dig'), flags);
  const addresses = stdout.match(/(?<=\sA\s+)[\d.]+$/gm) ?? [];
  expect(stdout).toContain(addresses.length > 0 ? 'NOERROR' : 'NXDOMAIN');
  return addresses.sort();
}

async function resolveWithNode(): Promise<string[]> {
  const resolver = new Resolver({ timeout: 1_000 });
  resolver.setServers(dnsPorts.map((port) => `127.0.0.1:${port}`));
  const records = await resolver.resolveSrv(`_rest._tcp.${name}`).catch((error) => {
    if (error.code === 'ENOTFOUND') return [];
    throw error;
  });
  for (const { port } of records) expect(port).toBe(ports.backend);
  return (await Promise.all(records.map((record) => resolver.resolve4(record.name)))).flat().sort();
}

async function servedThrough(port: number): Promise<string[]> {
  const hosts = new Set<string>();
  for (let i = 0; i < 4; i++) {
    const { status, body } = await call(`http://127.0.0.1:${port}`, 'GET', '/');
    if (status === 200) hosts.add(body);
  }
  return [...hosts].sort();
}

async function expectAllToFind(...hosts: string[]): Promise<void> {
  const clients = {
    ...Object.fromEntries(running().map((i) => [`dig at member ${i}`, () => dig(dnsPorts[i])])),
    node: resolveWithNode,
    dnsmasq: () => dig(ports.dnsmasq),
    haproxy: () => servedThrough(ports.haproxy),
    nginx: () => servedThrough(ports.nginx),
  };
  for (const [message, look] of Object.entries(clients))
    await expect.poll(look, { message, interval: 200 }).toEqual(hosts);
}

describe.skipIf(!['dig', 'haproxy', 'nginx', 'dnsmasq'].every(toolPath))(
  'dig, Node.js, dnsmasq, HAProxy and nginx',
  () => {
    beforeAll(async () => {
      const [backend = 0, haproxy = 0, nginx = 0, dnsmasq = 0, ...others] = await freePorts(7);
      [ports, dnsPorts] = [{ backend, haproxy, nginx, dnsmasq }, others];
      for (const { host, server } of backends) await once(server.listen(backend, host), 'listening');
      cluster = await Cluster.start({ manual: true });
      for (const [i, port] of dnsPorts.entries()) cluster.startMember(i, { MANIFEST_DNS_PORT: String(port) });
      await cluster.ready();
      startPrograms();
    });

    afterAll(async () => {
      // After SIGKILL, the worker of nginx would stay.
      for (const program of programs) if (program.kill('SIGTERM')) await once(program, 'exit');
      for (const { server } of backends) server.close();
      await cluster?.stop();
    });

    test('find instances that register after their start', async () => {
      await expectAllToFind();
      const checks = [{ type: 'http', target: '/health', interval: 1 }];
      for (const [id, host] of Object.entries({ a, b })) {
        const more = { interfaces: { REST: `http://${host}:${ports.backend}` }, checks, permanent: true };
        expect((await call(url(), 'POST', '/v1/services', registration('billing', id, more))).status).toBe(201);
      }
      await expectAllToFind(a, b);
    });

    test('drop an instance whose check fails', async () => {
      failing.add(b);
      await expectAllToFind(a);
    });

    test('find it again when it recovers after the leader was killed', async () => {
      await cluster.kill(await cluster.leader());
      await expectAllToFind(a);
      failing.delete(b);
      await expectAllToFind(a, b);
    });

    test('drop an instance that is deregistered', async () => {
      expect((await call(url(), 'DELETE', '/v1/services/billing/a')).status).toBeLessThan(300);
      await expectAllToFind(b);
    });

    test('get answers from a member without a leader', async () => {
      await cluster.kill(await cluster.leader());
      await expect.poll(async () => (await cluster.status(running()[0] ?? 0)).leader).toBeNull();
      await expectAllToFind(b);
    });
  },
);
