import { execFile, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import type { WatcherRecord } from '../../../src/shared/model/overview.ts';
import type { Cluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type Backend, type Behaviour, startBackend } from '../xds/backend.ts';
import { isFailure } from '../xds/callers.ts';
import { bootstrapFile } from '../xds/setting.ts';
import { isMissing, startMembers, startProgram, temporaryDirectory, timeoutMs } from './program.ts';

/** The programs in `examples/xds-go` and `examples/xds-java`, with the file that `xds-bootstrap` prints by default. */

const run = promisify(execFile);
const example = (name: string) => fileURLToPath(new URL(`../../../examples/${name}`, import.meta.url));
const pathOf = (tool: string) => spawnSync('which', [tool], { encoding: 'utf8' }).stdout.trim();

/** The first build downloads and compiles gRPC. */
const withBuild = { timeout: 900_000 };

/** Each build returns the command that starts the program. */
async function buildGo(...files: readonly string[]): Promise<string[]> {
  const program = join(temporaryDirectory(), 'client');
  await run('go', ['build', '-o', program, ...files], { cwd: example('xds-go') });
  return [program];
}

let javaBuild: Promise<unknown> | undefined;

/** @param firstClasses these folders replace classes of the example */
async function buildJava(...firstClasses: readonly string[]): Promise<string[]> {
  javaBuild ??= run('mvn', ['--batch-mode', '--quiet', 'compile', 'dependency:copy-dependencies'], {
    cwd: example('xds-java'),
  });
  await javaBuild;
  const target = join(example('xds-java'), 'target');
  return [
    'java',
    '-XX:TieredStopAtLevel=1',
    '-cp',
    [...firstClasses, `${target}/classes`, `${target}/dependency/*`].join(':'),
    'XdsClient',
  ];
}

async function buildStockJava(): Promise<string[]> {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'AddressList.java'), 'class AddressList { static void register() {} }');
  await run('javac', ['AddressList.java'], { cwd: directory });
  return buildJava(directory);
}

/** This outcome replaces the messages about a deadline, which differ from call to call. */
const timedOut = 'failed: timeout';

const runningMembers = (cluster: Cluster) => [0, 1, 2].filter((member) => cluster.isRunning(member));

/** Starts three members, and a program that calls the service `greeter`, which has the instances `a` and `b`. */
async function startSetting([program = '', ...parameters]: readonly string[]) {
  const cluster = await startMembers();
  const write = (method: 'POST' | 'PATCH', path: string, body: object) => {
    const succeeds = async () => {
      const url = cluster.url(runningMembers(cluster)[0] ?? 0);
      return (await call(url, method, `/v1/services${path}`, body)).status < 300 || undefined;
    };
    return waitFor(succeeds, { timeoutMs, what: `${method} ${path}` });
  };
  const register = ({ id, address }: Backend, metadata: object = {}) =>
    write('POST', '', {
      name: 'greeter',
      id,
      version: '1.0.0',
      interfaces: { gRPC: address },
      permanent: true,
      metadata,
    });
  const add = async (id: string, behaviour?: Behaviour, metadata?: object) => {
    const backend = await startBackend(id, behaviour);
    onTestFinished(backend.kill);
    await register(backend, metadata);
    return backend;
  };
  const drain = (id: string) => write('PATCH', `/greeter/${id}/maintenance`, { draining: true });

  const [a, b] = [await add('a'), await add('b')];
  const knowsAll = async () => (await cluster.status(0)).members.every(({ grpc_address }) => grpc_address) || undefined;
  await waitFor(knowsAll, { timeoutMs, what: 'the addresses of all members' });
  const env = { PATH: process.env.PATH, GRPC_XDS_BOOTSTRAP: await bootstrapFile(cluster, '--url', cluster.url(0)) };
  const { stdout } = startProgram(program, [...parameters, 'xds:///greeter'], { env });
  const outcomes: string[] = [];
  createInterface({ input: stdout as Readable }).on('line', (line) =>
    outcomes.push(/^failed: deadline/i.test(line) ? timedOut : line),
  );

  /** Waits until ten new calls in a row have had these outcomes, and no other outcome. */
  const callsEndIn = (...expected: readonly string[]) => {
    const first = outcomes.length;
    const look = (): true => {
      const sample = outcomes.slice(first).slice(-10);
      expect([sample.length, [...new Set(sample)].sort()]).toEqual([10, expected]);
      return true;
    };
    return waitFor(look, { timeoutMs: 60_000, what: 'the outcomes of the calls' });
  };
  return { cluster, a, b, add, register, drain, outcomes, callsEndIn };
}

async function memberWithStream(cluster: Cluster): Promise<number | undefined> {
  for (const member of runningMembers(cluster)) {
    const watchers = (await (await cluster.get(member, '/v1/services/greeter/watchers')).json()) as WatcherRecord[];
    if (watchers.some(({ kind }) => kind === 'xds')) return member;
  }
  return undefined;
}

const clients = [
  { title: 'grpc-go', tools: ['go'], build: () => buildGo('.'), buildStock: () => buildGo('main.go') },
  { title: 'grpc-java', tools: ['java', 'mvn'], build: () => buildJava(), buildStock: buildStockJava },
];

for (const { title, tools, build, buildStock } of clients) {
  const check = test.skipIf(isMissing(tools.map(pathOf), `Install ${tools.join(' and ')}.`));

  check(`${title} follows a drain, a crash, and the death of the leader and of its own member`, withBuild, async () => {
    const { cluster, b, add, drain, outcomes, callsEndIn } = await startSetting(await build());
    await callsEndIn('a', 'b');
    await drain('a');
    await callsEndIn('b');

    const leader = await cluster.leader();
    await cluster.kill(leader);
    await add('c');
    await callsEndIn('b', 'c');
    cluster.startMember(leader);
    await cluster.ready();

    await cluster.kill(await waitFor(() => memberWithStream(cluster), { timeoutMs, what: "the client's stream" }));
    await add('d');
    await drain('c');
    await callsEndIn('b', 'd');
    expect(outcomes.filter(isFailure)).toEqual([]);

    b.kill();
    await callsEndIn('d');
    // Only the call that was in flight can fail.
    expect(outcomes.filter(isFailure).length).toBeLessThanOrEqual(1);
  });

  check(`${title} takes its retries and its timeout from the service, when they change`, withBuild, async () => {
    const { a, b, add, register, drain, callsEndIn } = await startSetting(await build());
    const flaky = await add('flaky', 'flaky');
    for (const id of ['a', 'b']) await drain(id);
    await callsEndIn(expect.stringContaining('first attempt'));
    // A setting applies only when all instances state it. A drained instance stays drained when it registers again.
    for (const each of [a, b, flaky]) await register(each, { grpc_retries: 1 });
    await callsEndIn('flaky');

    // With the program's own deadline of 30 s, ten calls would not end in time.
    await add('stuck', 'stuck', { grpc_timeout_ms: 200 });
    await drain('flaky');
    for (const each of [a, b, flaky]) await register(each, { grpc_timeout_ms: 200 });
    await callsEndIn(timedOut);
  });

  check(`${title} without the resolver for lists uses the further servers of the file`, withBuild, async () => {
    const { drain, outcomes, callsEndIn } = await startSetting(await buildStock());
    await callsEndIn('a', 'b');
    await drain('a');
    await callsEndIn('b');
    expect(outcomes.filter(isFailure)).toEqual([]);
  });
}
