import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { PerformanceObserver } from 'node:perf_hooks';
import { parseArgs } from 'node:util';
import { pino } from 'pino';
import { MemoryFiles } from '../../src/consensus/storage/memory-files.ts';
import { createGrpcServer } from '../../src/server/api/grpc/server.ts';
import { PrometheusMetrics } from '../../src/server/api/metrics/metrics.ts';
import { createRestServer } from '../../src/server/api/rest/server.ts';
import { clusterServiceName, registryServiceName, serviceOf } from '../../src/shared/grpc-messages/protocol.ts';
import { LoopWatch } from './loop-watch.ts';
import type { Answered, Asked } from './query-asker.ts';
import { type Fleet, fleets, loneMember, register } from './query-fleet.ts';
import { type Row, readsOf, writesOf } from './query-rows.ts';

const usage = `Sends every kind of request to one member, over sockets and every API, and prints how long the response takes and for how
long the request blocks the member's event loop.

  npm run tool -- bench:queries [--fleet NAME] [--instances N] [--services N] [--batches 3] [--rounds 4] [--limit-ms 10]
                           [--only TEXT] [--assert]

--fleet: what is registered: ${Object.keys(fleets).join(', ')}. Clients can create each of them.
--only: requests whose name contains TEXT.
--assert: exit code 1 if a request blocks the loop for longer than the limit. That depends on the machine, so it is no test.

"blocks" is the processor time of the longest turn of the event loop in a batch of so many rounds, with garbage collection. It
is the median of the batches. "garbage" is the longest garbage collection, in time by the clock.`;

const { values } = parseArgs({
  options: {
    fleet: { type: 'string', default: 'ordinary' },
    instances: { type: 'string' },
    services: { type: 'string' },
    batches: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '4' },
    'limit-ms': { type: 'string', default: '10' },
    only: { type: 'string', default: '' },
    assert: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  console.log(usage);
  process.exit(0);
}
function refuse(problem: string): never {
  console.error(problem);
  return process.exit(64);
}
const kind: Fleet =
  (fleets as Readonly<Record<string, Fleet>>)[values.fleet] ??
  refuse(`--fleet must be one of ${Object.keys(fleets).join(', ')}. It was "${values.fleet}".`);
const number = (name: 'instances' | 'services' | 'batches' | 'rounds' | 'limit-ms', given = values[name]): number => {
  const value = Number(given);
  if (Number.isSafeInteger(value) && value > 0) return value;
  return refuse(`--${name} must be a whole number above 0. It was "${given}".`);
};
const fleet: Fleet = {
  ...kind,
  instances: number('instances', values.instances ?? String(kind.instances)),
  services: number('services', values.services ?? String(kind.services)),
};
const [batches, rounds, limitMs] = [number('batches'), number('rounds'), number('limit-ms')];

function line(cells: readonly (string | number)[]): string {
  return cells.map((cell, i) => (i === 0 ? String(cell).padEnd(32) : String(cell).padStart(10))).join('');
}

function median(numbers: readonly number[]): number {
  return [...numbers].sort((a, b) => a - b)[numbers.length >> 1] ?? 0;
}

async function ask(asker: ChildProcess, asked: Asked): Promise<Answered> {
  const answered = once(asker, 'message');
  asker.send(asked);
  return (await answered)[0] as Answered;
}

/** Operations of the REST and gRPC APIs that only read and that no row requests. */
async function missingReads(restUrl: string, rows: readonly Row[]): Promise<readonly string[]> {
  const asked = rows.flatMap(({ question }) => question?.(0) ?? []);
  const paths = asked.flatMap((each) => ('path' in each ? each.path.replace(/\?.*/, '') : []));
  const calls = asked.flatMap((each) => (each.face === 'grpc' ? each.method : []));
  const document = (await (await fetch(`${restUrl}/v1/openapi.json`)).json()) as { paths: Record<string, object> };
  const operations = Object.entries(document.paths).filter(([path, methods]) => 'get' in methods && path !== '/docs');
  const isMissing = (path: string) =>
    !paths.some((each) => new RegExp(`^${path.replace(/\{\w+\}/g, '[^/]+')}$`).test(each));
  const methods = Object.keys({ ...serviceOf(registryServiceName), ...serviceOf(clusterServiceName) });
  return [
    ...operations.map(([path]) => path).filter(isMissing),
    ...methods.filter((method) => !calls.includes(method)),
  ];
}

const files = new MemoryFiles();
const member = await loneMember(files);
const metrics = new PrometheusMetrics();
metrics.watchServices(member.cluster);
const unsupported = () => Promise.reject(new Error('The benchmark has one member.'));
const apis = {
  registry: member.registry,
  cluster: member.cluster,
  authToken: null,
  passTokenOn: false,
  operator: {
    clusterSecrets: null,
    backUp: () => member.backUp(),
    removeMember: unsupported,
    invite: unsupported,
    invitations: unsupported,
    revokeInvitation: unsupported,
    drainMember: unsupported,
    moveLeadership: unsupported,
  },
  logger: pino({ level: 'silent' }),
  metrics,
};
const rest = createRestServer(apis);
const restUrl = await rest.listen({ host: '127.0.0.1', port: 0 });
const server = createGrpcServer(apis);
const grpcPort = await server.listen({ host: '127.0.0.1', port: 0 });
const asker = fork(new URL('./query-asker.ts', import.meta.url), [restUrl, `127.0.0.1:${grpcPort}`]);
await once(asker, 'message');

const watch = new LoopWatch();
let longestCollectionMs = 0;
new PerformanceObserver((list) => {
  longestCollectionMs = Math.max(longestCollectionMs, ...list.getEntries().map(({ duration }) => duration));
}).observe({ entryTypes: ['gc'] });

const done = { ms: 0, size: 0, status: 'OK' };

/** One round. */
async function measure({ question, work, times = 1, before }: Row, round: number) {
  await before?.(round);
  longestCollectionMs = 0;
  watch.start();
  const startedMs = performance.now();
  const answered = question ? await ask(asker, { question: question(round), times }) : done;
  await work?.();
  const ms = performance.now() - startedMs;
  return { ...answered, ms: answered.ms || ms, blocksMs: watch.stop(), garbageMs: longestCollectionMs };
}

let blocking = 0;
let failed = 0;

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
async function measureEach(rows: readonly Row[]): Promise<void> {
  for (const row of rows.filter(({ what }) => what.includes(values.only))) {
    const measured: Awaited<ReturnType<typeof measure>>[][] = [];
    const isOnce = row.work !== undefined;
    // The first batch warms up.
    for (let batch = isOnce ? 1 : 0; batch <= (isOnce ? 1 : batches); batch++) {
      const inBatch: (typeof measured)[number] = [];
      for (let i = 0; i < (isOnce ? 1 : rounds); i++) inBatch.push(await measure(row, batch * rounds + i));
      if (batch > 0) measured.push(inBatch);
    }
    const longest = (of: 'blocksMs' | 'garbageMs') =>
      median(measured.map((batch) => Math.max(...batch.map((each) => each[of]))));
    const all = measured.flat();
    const { size, status } = all.at(-1) ?? done;
    const isSuccess = status === 'OK' || status.startsWith('2');
    const isBlocking = longest('blocksMs') > limitMs;
    if (!isSuccess) failed++;
    if (isBlocking) blocking++;
    const times = all.map(({ ms }) => ms);
    const figures = [median(times), Math.max(...times), longest('blocksMs'), longest('garbageMs')];
    const verdict = !isSuccess ? 'FAILS' : isBlocking ? 'BLOCKS' : 'ok';
    console.log(line([row.what, ...figures.map((ms) => ms.toFixed(1)), size, status, verdict]));
  }
}

console.log(`${values.fleet}: ${fleet.instances} instances of ${fleet.services} services; times in milliseconds`);
console.log(line(['request', 'median', 'worst', 'blocks', 'garbage', 'size', 'status', 'verdict']));
await register(member, fleet);
const [reads, writes] = [readsOf(member, fleet), writesOf(member, fleet, files)];
await measureEach(reads);
await measureEach(writes);
const missing = await missingReads(restUrl, [...reads, ...writes]);
if (missing.length > 0) console.log(`Not measured: ${missing.join(', ')}`);
console.log(`${blocking} kinds of request block the loop for more than ${limitMs} ms; ${failed} failed.`);
asker.disconnect();
await Promise.all([rest.close(), server.close()]);
await member.stop();
process.exit(values.assert && blocking + failed > 0 ? 1 : 0);
