import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { PausableProxy } from '../../consensus/transport/tcp.ts';
import { fastProgram } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { inOrder, LockedWriters, type LockProcess, startLock } from './locked-writers.ts';

let registry: TestRegistry;
let client: ManifestClient;

beforeAll(async () => {
  registry = await startTestRegistry();
  client = new ManifestClient(registry.url);
});

afterAll(async () => {
  client.close();
  await registry.close();
});

test('the command gets its arguments unchanged, the token and standard input, and its exit code is returned', async () => {
  const script = 'read line; echo "$line $0 $MANIFEST_FENCING_TOKEN"; sleep 600 & exit 42';
  const { child, ended } = startLock(registry.url, ['plain', '--', 'sh', '-c', script, '$HOME;*']);
  child.stdin?.end('hello\n');
  // The output closes only when `sleep`, which the command has left behind, has been ended too.
  expect(await ended).toEqual({ code: 42, out: expect.stringMatching(/^hello \$HOME;\* \d+\n$/), err: '' });
  expect(await client.locks({ name: 'plain' })).toEqual([]);
});

test('a signal is forwarded, and the lock is held until the command has ended', async () => {
  const script = 'trap "echo stopping; read line; exit 3" TERM; echo began; while :; do sleep 0.05; done';
  const { child, ended } = startLock(registry.url, ['signalled', '--', 'sh', '-c', script]);
  await once(child.stdout as NodeJS.ReadableStream, 'data');
  child.kill('SIGTERM');
  await once(child.stdout as NodeJS.ReadableStream, 'data');
  expect(await client.locks({ name: 'signalled' })).toHaveLength(1);
  child.stdin?.end('\n');
  expect(await ended).toMatchObject({ code: 3 });
  expect(await client.locks({ name: 'signalled' })).toEqual([]);
});

test('the command can read from the terminal, and gets Ctrl+C', async () => {
  const inTerminal = `
import os, pty, sys
pid, terminal = pty.fork()
if pid == 0: os.execv(sys.argv[1], sys.argv[1:])
def until(text, seen=b''):
    while text not in seen: seen += os.read(terminal, 100)
until(b'name?'); os.write(terminal, b'Ada\\n')
until(b'hello Ada'); os.write(terminal, b'\\x03')
print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))`;
  const script = 'trap "exit 9" INT; echo name?; read name < /dev/tty; echo hello $name; while :; do sleep 0.05; done';
  const lock = [process.execPath, fastProgram(), 'lock', 'terminal', '--url', registry.url, '--', 'sh', '-c', script];
  expect((await promisify(execFile)('python3', ['-c', inTerminal, ...lock], { timeout: 60_000 })).stdout).toBe('9\n');
});

/** Runs `lock` or another verb as a job of a terminal, after the Python statement `redirect`. `act` runs when the command is ready. */
async function asJob(name: string, redirect: string, act: string, verb = ['lock']): Promise<string> {
  const driver = `
import os, pty, signal, sys
reading, writing = os.pipe()
pid, terminal = pty.fork()
if pid == 0:
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0); os.dup2(writing, 1); ${redirect}
    os.execv(sys.argv[1], sys.argv[1:])
os.close(writing)
lines = os.fdopen(reading)
lines.readline(); ${act}
os.kill(pid, signal.SIGTERM)
print(lines.read().split(), os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))`;
  const command = `
for (const name of ['SIGINT', 'SIGHUP']) process.on(name, () => console.log(name));
process.on('SIGTERM', () => setImmediate(() => process.exit(9)));
console.log('ready');
setInterval(() => {}, 1000);`;
  const lock = [fastProgram(), ...verb, name, '--url', registry.url, '--', process.execPath, '-e', command];
  return (await promisify(execFile)('python3', ['-c', driver, process.execPath, ...lock], { timeout: 60_000 })).stdout;
}

test('Ctrl+C reaches the command once if standard input is no terminal', async () => {
  // `lock` is frozen until the command has seen the first signal, because two pending signals would merge.
  const act =
    "os.kill(pid, signal.SIGSTOP); os.write(terminal, b'\\x03'); lines.readline(); os.kill(pid, signal.SIGCONT)";
  expect(await asJob('piped', 'pass', act)).toBe('[] 9\n');
  const register = ['register', '--version', '1.0.0', '--interface', 'CLI=piped', '--keep-alive'];
  expect(await asJob('piped', 'pass', act, register)).toBe('[] 9\n');
});

test('a hangup does not reach a command whose streams are redirected as by nohup', async () => {
  expect(await asJob('nohup', 'os.dup2(1, 2)', 'os.killpg(pid, signal.SIGHUP)')).toBe('[] 9\n');
});

type Fault = (holder: LockProcess, proxy: PausableProxy, name: string) => unknown;

test.for<[string, Fault, number | null]>([
  ['revoked', (_holder, _proxy, name) => client.revokeLock(name), 8],
  ['cut-off', (_holder, proxy) => proxy.pause(), 8],
  ['frozen', ({ child }) => child.kill('SIGSTOP'), 8],
  ['killed', ({ child }) => child.kill('SIGKILL'), null],
])('all processes of a holder that is %s end before the next command begins', async ([name, fault, code]) => {
  const writers = new LockedWriters(name, '2s');
  const proxy = new PausableProxy(Number(new URL(registry.url).port));
  onTestFinished(() => proxy.close());
  const holder = writers.start(`http://127.0.0.1:${await proxy.listen()}`);
  await writers.untilWritten(1);
  writers.start(registry.url);
  const isQueued = async () => (await client.locks({ name }))[0]?.waiting === 1 || undefined;
  await waitFor(isQueued, { what: 'the second claim' });
  await fault(holder, proxy, name);
  await writers.untilWritten(2);
  expect(writers.turns).toEqual(inOrder(writers.turns));
  proxy.resume();
  holder.child.kill('SIGCONT');
  expect(await holder.ended).toMatchObject({ code, err: expect.stringContaining(code === null ? '' : 'was lost') });
});
