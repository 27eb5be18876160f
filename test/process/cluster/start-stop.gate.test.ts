import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { fastProgram, freePorts } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';

let directory = '';
const undo: (() => unknown)[] = [];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-start-'));
});
afterEach(async () => {
  for (const each of undo.splice(0)) await each();
  rmSync(directory, { recursive: true, force: true });
});

/** A member that is starting, with all that it says. */
function serve(ports: readonly number[], env: Readonly<Record<string, string>>) {
  const [rest, grpc, peer] = ports.map(String);
  const parameters = ['serve', '--rest-port', rest ?? '', '--grpc-port', grpc ?? '', '--peer-port', peer ?? ''];
  const child = spawn(process.execPath, [fastProgram(), ...parameters], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...noInstallation, PATH: process.env.PATH ?? '', MANIFEST_DATA_DIR: join(directory, 'data'), ...env },
  });
  undo.push(() => child.kill('SIGKILL'));
  const said = { out: '', err: '' };
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    said.out += text;
  });
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    said.err += text;
  });
  return { child, said, ended: once(child, 'close') as Promise<[number | null, string | null]> };
}

test('a member names every port that is taken, at once, and prints nothing else', async () => {
  const ports = await freePorts(3);
  const [rest, grpc] = ports;
  for (const port of [rest, grpc]) {
    const server: Server = createServer().listen(port, '127.0.0.1');
    await once(server, 'listening');
    undo.push(() => server.close());
  }
  const { said, ended } = serve(ports, {});
  expect(await ended).toEqual([1, null]);
  expect(said.err).toBe(
    `error: ports ${rest}, ${grpc} are in use\n` +
      'hint: stop the process that uses them, or choose other ports with --rest-port, --grpc-port\n',
  );
  expect(existsSync(join(directory, 'data'))).toBe(false);
});

test('a single member with a cluster secret names the option for a peer port that is taken', async () => {
  const ports = await freePorts(3);
  const server: Server = createServer().listen(ports[2], '127.0.0.1');
  await once(server, 'listening');
  undo.push(() => server.close());
  const { said, ended } = serve(ports, { MANIFEST_CLUSTER_SECRET: 'a-secret-of-a-cluster-that-only-tests-know' });
  expect(await ended).toEqual([1, null]);
  expect(said.err).toContain('choose another port with --peer-port');
});

// In a process of its own: what it guards against is a loop that no timeout of a test would end.
test.skipIf(!existsSync('/proc/self'))('a data directory that cannot be created is reported', async () => {
  const { said, ended } = serve(await freePorts(3), { MANIFEST_DATA_DIR: '/proc/nowhere' });
  expect(await ended).toEqual([1, null]);
  expect(said.err).toMatch(/^error: the directory \/proc\/nowhere cannot be made: .*\nhint: .*--data-dir\n$/);
});

test.skipIf(process.platform === 'win32')('other users cannot read the data of a member', async () => {
  const data = join(directory, 'data');
  const running = async () => {
    const { child, said, ended } = serve(await freePorts(3), {});
    await waitFor(() => said.out.includes('"serving"') || undefined, { what: 'the member to serve' });
    const files = readdirSync(data, { recursive: true, encoding: 'utf8' }).map((name) => join(data, name));
    // Temporary files can disappear after they were listed.
    const modeOf = (path: string) => statSync(path, { throwIfNoEntry: false })?.mode ?? 0;
    const open = [data, ...files].filter((path) => (modeOf(path) & 0o077) !== 0);
    child.kill('SIGTERM');
    await ended;
    return { open, warned: said.out.includes(`chmod 700 ${data}`) };
  };
  expect(await running()).toEqual({ open: [], warned: false });
  chmodSync(data, 0o755);
  expect(await running()).toEqual({ open: [data], warned: true });
});

test.skipIf(process.platform === 'win32')('SIGUSR1 does not start the debugger of Node', async () => {
  const ports = await freePorts(3);
  const { child, said, ended } = serve(ports, { NODE_OPTIONS: '--inspect-port=0' });
  await waitFor(() => said.out.includes('"serving"') || undefined, { what: 'the member to serve' });
  child.kill('SIGUSR1');
  await call(`http://127.0.0.1:${ports[0]}`, 'POST', '/v1/services', registration('shop', 'one'));
  child.kill('SIGTERM');
  expect(await ended).toEqual([0, null]);
  expect(said.err).toBe('');
});

test.skipIf(process.platform === 'win32').each([
  ['that is told to stop ends when its grace is over', 1],
  ['that is told twice ends at once', 2],
])('a member that hangs while it starts %s', async (_what, times) => {
  // Whoever reads from this waits for ever, as with a disk that went away.
  const data = join(directory, 'data');
  mkdirSync(data);
  writeFileSync(join(data, '000001.log'), '');
  await once(spawn('mkfifo', [join(data, 'CURRENT')]), 'exit');
  const graceMs = times === 1 ? 1_000 : 600_000;
  const { child, said, ended } = serve(await freePorts(3), { MANIFEST_SHUTDOWN_GRACE_MS: String(graceMs) });
  await waitFor(() => said.out.includes('"starting"') || undefined, { what: 'the member to start' });
  child.kill('SIGTERM');
  await waitFor(() => said.out.includes('stopping; ') || undefined, { what: 'it to stop' });
  if (times === 2) {
    // Two signals within half a second are one wish.
    const again = setInterval(() => child.kill('SIGTERM'), 200);
    undo.push(() => clearInterval(again));
  }
  expect(await ended).toEqual([null, 'SIGKILL']);
  expect(said.out).not.toContain('"serving"');
  const reason = times === 1 ? ': not stopped within shutdown-grace-ms (1000 ms)' : ' after a second signal (SIGTERM)';
  expect(said.err).toBe(`error: ended at once${reason}\n`);
});

test.skipIf(process.platform === 'win32')(
  'a member whose disk failed ends, even if a file operation never does',
  async () => {
    const pipe = join(directory, 'pipe');
    await once(spawn('mkfifo', [pipe]), 'exit');
    const ports = await freePorts(3);
    const { child, said, ended } = serve(ports, {
      NODE_OPTIONS: `--import ${new URL('broken-disk.mjs', import.meta.url)}`,
      BROKEN_DISK_PIPE: pipe,
      MANIFEST_SHUTDOWN_GRACE_MS: '1000',
    });
    await waitFor(() => said.out.includes('"serving"') || undefined, { what: 'the member to serve' });
    child.kill('SIGUSR2');
    await waitFor(
      async () => {
        if (child.exitCode !== null || child.signalCode !== null || said.out.includes('because of a fatal error'))
          return true;
        await call(`http://127.0.0.1:${ports[0]}`, 'POST', '/v1/services', registration('shop', 'one')).catch(
          () => null,
        );
        return undefined;
      },
      { what: 'a write to fail' },
    );
    expect(await ended).toEqual([null, 'SIGKILL']);
    expect(said.err).toMatch(/^error: this member failed: .*; ended at once: not stopped within shutdown-grace-ms/);
  },
);

test.skipIf(process.platform === 'win32')('no instance expires while a member stops', async () => {
  const ports = await freePorts(3);
  const url = `http://127.0.0.1:${ports[0]}`;
  const serving = async () => {
    const member = serve(ports, { MANIFEST_TTL_MIN: '0.1' });
    await waitFor(() => member.said.out.includes('"serving"') || undefined, { what: 'a start' });
    return member;
  };
  const { child, ended } = await serving();
  // The member waits two seconds for this request, and accepts no connections meanwhile.
  const incomplete = connect(ports[0] ?? 0, '127.0.0.1').on('error', () => {});
  undo.push(() => incomplete.destroy());
  const headers = 'Host: localhost\r\nContent-Type: application/json\r\nContent-Length: 99\r\nExpect: 100-continue';
  incomplete.write(`POST /v1/services HTTP/1.1\r\n${headers}\r\n\r\n`);
  await once(incomplete, 'data');
  const ttl = { heartbeat_interval: 0.2, unhealthy_after: 0.4, remove_after: 1.6 };
  expect((await call(url, 'POST', '/v1/services', registration('shop', 'one', { ttl }))).status).toBe(201);
  child.kill('SIGTERM');
  await ended;
  await serving();
  expect((await call(url, 'PUT', '/v1/services/shop/one/heartbeat')).status).toBe(204);
});

test('dev limits the arenas of secured members, finds their leader, and prints a command that works', async () => {
  // `dev` also uses the ports up to 3 above its base port.
  const [port = 0] = await freePorts(4);
  const place = { cwd: directory, env: { ...noInstallation, PATH: process.env.PATH ?? '' } };
  const child = spawn(process.execPath, [fastProgram(), 'dev', '--nodes', '1', '--base-port', `${port}`], {
    ...place,
    env: { ...place.env, MANIFEST_SECURE: 'true' },
  });
  undo.push(() => child.kill('SIGTERM') && once(child, 'exit'));
  let out = '';
  child.stdout.on('data', (part) => {
    out += part;
  });
  const command = await waitFor(() => /npx chora-manifest (list .*)\n/.exec(out)?.[1], { what: 'the first steps' });
  expect(`${execFileSync(process.execPath, [fastProgram(), ...`${command}`.split(' ')], place)}`).toContain(
    'manifest-node-1',
  );
  if (process.platform !== 'linux') return;
  const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'latin1').trim().split(' ');
  const member = children.find((id) => readFileSync(`/proc/${id}/cmdline`, 'latin1').includes('\0serve\0'));
  expect(readFileSync(`/proc/${member}/environ`, 'latin1').split('\0')).toContain('MALLOC_ARENA_MAX=2');
});
