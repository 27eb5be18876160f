/** Runs the load balancers of docs/proxies.md. `programs/lock-holders.long.test.ts` runs the proxy for holders of locks. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:http2';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Agent, request } from 'undici';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Cluster, defaultRequestLimits, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { adapted, blocksIn, sectionOf } from './pages.ts';
import { startSecuredMember } from './secured-member.ts';

const env = { ...defaultRequestLimits, MANIFEST_TRUSTED_PROXIES: '127.0.0.1/32' };
const [haproxyConfiguration = ''] = blocksIn(sectionOf('proxies.md', 'HAProxy'), 'text');
const clientAddress = '127.0.0.21';

function start(program: string, args: readonly string[], cwd: string): void {
  const child = spawn(toolPath(program), args, { cwd, stdio: ['ignore', 'ignore', 'inherit'] });
  onTestFinished(async () => void (child.kill('SIGTERM') && (await once(child, 'exit'))));
}

async function startCluster(nodes: number): Promise<Cluster> {
  const cluster = await Cluster.start({ nodes, env });
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Every `server` line leads to the first member. */
async function startHaproxy(configuration: string, { directory, members: [member] }: Cluster) {
  const [rest, grpc] = await freePorts(2);
  const local = adapted(configuration.replaceAll(/10\.0\.0\.\d/g, 'member'), {
    'bind :8500': `bind 127.0.0.1:${rest}`,
    'bind :8502': `bind 127.0.0.1:${grpc}`,
    'member:8500': `127.0.0.1:${member?.rest}`,
    'member:8502': `127.0.0.1:${member?.grpc}`,
    'port 8500': `port ${member?.rest}`,
    // The shorter interval only saves time. Without a timeout of its own, a check would also have to end within it.
    'defaults\n': 'defaults\n  default-server inter 300ms\n  timeout check 30s\n',
  });
  writeFileSync(join(directory, 'haproxy.cfg'), local.replaceAll('/etc/haproxy', directory));
  start('haproxy', ['-db', '-q', '-f', 'haproxy.cfg'], directory);
  return { rest: `127.0.0.1:${rest}`, grpc: `127.0.0.1:${grpc}` };
}

/** Returns the address by which a member tells Consul's ids apart, for a client that claims to be another machine. */
function addressSeenThrough(url: string, { ca = '', token = '' } = {}): Promise<string> {
  const dispatcher = new Agent({ localAddress: clientAddress, connect: { ca } });
  onTestFinished(() => dispatcher.close());
  const headers = { 'x-forwarded-for': '10.9.9.9', ...(token && { authorization: `Bearer ${token}` }) };
  const look = async () =>
    JSON.parse(await (await request(`${url}/v1/agent/self`, { dispatcher, headers })).body.text()).Manifest.Address;
  return waitFor(look, { what: 'a response through the proxy' });
}

function grpcStatusAt(url: string, ca?: string): Promise<string> {
  const headers = { ':method': 'POST', ':path': '/grpc.health.v1.Health/Check', 'content-type': 'application/grpc' };
  // While the proxy finds no member ready, it responds by itself, and without trailers.
  const look = async () => {
    const session = connect(url, { ca });
    onTestFinished(() => session.destroy());
    const stream = session.request({ ...headers, te: 'trailers' });
    stream.resume().end(Buffer.alloc(5));
    const [trailers] = await Promise.race([once(stream, 'trailers'), once(stream, 'close')]);
    return trailers?.['grpc-status'];
  };
  return waitFor(look, { what: 'a gRPC status through the proxy' });
}

/** Each paragraph of the diff names its place by its unchanged lines. */
function patched(text: string, diff: string): string {
  const without = (hunk: string, sign: string) =>
    hunk
      .split('\n')
      .flatMap((line) => (line.startsWith(sign) ? [] : line.slice(1)))
      .join('\n');
  const hunks = diff.trimEnd().split('\n\n');
  return adapted(text, Object.fromEntries(hunks.map((hunk) => [without(hunk, '+'), without(hunk, '-')])));
}

// Only Linux has more than one loopback address by default.
describe.runIf(process.platform === 'linux' && toolPath('haproxy'))('HAProxy (needs haproxy)', () => {
  test("passes on the client's address, and stale reads while the cluster has no leader", async () => {
    const cluster = await startCluster(2);
    const { rest, grpc } = await startHaproxy(haproxyConfiguration, cluster);
    expect(await addressSeenThrough(`http://${rest}`)).toBe(clientAddress);
    expect(await grpcStatusAt(`http://${grpc}`)).toBe('0');

    await cluster.kill(1);
    const get = (path: string) => call(`http://${rest}`, 'GET', path);
    const isRefused = async () => (await get('/livez')).status === 503 || undefined;
    await waitFor(isRefused, { everyMs: 200, what: 'HAProxy to find no member ready' });
    expect((await get('/v1/catalog/services?stale')).status).toBe(200);
    expect((await get('/v1/services?consistency=stale')).status).toBe(200);
  });

  test("passes on the client's address and token to members with TLS", async () => {
    const { cluster, directory, shell } = await startSecuredMember(env);
    const certificate =
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=registry ' +
      '-addext subjectAltName=IP:127.0.0.1 -keyout registry.pem.key -out registry.pem';
    await promisify(execFile)('openssl', certificate.split(' '), { cwd: directory });
    const ca = readFileSync(join(directory, 'registry.pem'), 'utf8');
    const [diff = ''] = blocksIn(sectionOf('proxies.md', 'Members with TLS'), 'diff');
    const { rest, grpc } = await startHaproxy(patched(haproxyConfiguration, diff), cluster);
    const token = await shell('chora-manifest token create billing --write billing');
    expect(await addressSeenThrough(`https://${rest}`, { ca, token })).toBe(clientAddress);
    expect(await grpcStatusAt(`https://${grpc}`, ca)).toBe('0');
  });
});

test.runIf(process.platform === 'linux' && toolPath('nginx'))(
  "nginx passes on the client's address (needs nginx)",
  async () => {
    const { directory, urls } = await startCluster(1);
    const [port] = await freePorts(1);
    const settings = [...sectionOf('proxies.md', 'nginx').matchAll(/`([^`]+;)`/g)].map(([, setting]) => setting);
    const configuration = `daemon off; master_process off; user root; pid nginx.pid; events {}
      http {
        access_log off;
        ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
        server { listen 127.0.0.1:${port}; location / { proxy_pass ${urls[0]}; ${settings.join(' ')} } }
      }`;
    writeFileSync(join(directory, 'nginx.conf'), configuration);
    start('nginx', ['-p', directory, '-e', 'stderr', '-c', 'nginx.conf'], directory);
    expect(await addressSeenThrough(`http://127.0.0.1:${port}`)).toBe(clientAddress);
  },
);
