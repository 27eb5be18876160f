import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, startCluster } from '../../harness/cluster.ts';
import { projectDirectory, runPython, startPython } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

const file = 'test/process/quick-reference/run.py';

/** The document is not part of the project. A path that is given must exist. */
const given = process.env.QUICK_REFERENCE;
const env = { QUICK_REFERENCE: resolve(projectDirectory, given || '../shared/seed/registry-quick-reference.md') };
const hasDocument = Boolean(given) || existsSync(env.QUICK_REFERENCE);
const needs = hasDocument ? '' : ' (needs the path of the document in QUICK_REFERENCE)';

/** The programs are listed as in the runner. Each takes its text from the document and runs it unchanged. */
const programs = [
  'client library API',
  'SAP-043: several interfaces',
  'complete example, ended by Ctrl+C',
  'complete example, ended by SIGTERM',
  'dependencies',
  'discovery pattern 1: direct lookup',
  'discovery pattern 2: list with filtering',
  'discovery pattern 3: dependency resolution',
  'discovery pattern 4: caching',
  'workflow 4: health check before calling',
  'pattern 1: service factory',
  'pattern 2: heartbeat manager',
  'pattern 3: dependency resolver',
  'pattern 4: service proxy',
  'pitfall 1: heartbeat after registration',
  'pitfall 2: heartbeat failures',
  'pitfall 3: discovered addresses',
  'pitfall 4: deregistering on shutdown',
  'pitfall 5: cached lookups',
  'pitfall 6: discovery with retries',
  'quick start',
  'troubleshooting: service not found',
  'troubleshooting: unhealthy',
] as const;

let cluster: Cluster | undefined;
let runner: ReturnType<typeof startPython> | undefined;
let lines: AsyncIterator<string>;
beforeAll(async () => {
  // The document's own port, a second member to look at what programs did, and short leases for the services that turn
  // unhealthy on purpose.
  cluster = await startCluster({
    nodes: 2,
    ...(hasDocument && { basePort: 8500 }),
    env: { MANIFEST_TTL_MIN: '0.5' },
  });
  if (!hasDocument) return;
  runner = startPython([file, 'each', ...cluster.urls], env);
  runner.stderr.pipe(process.stderr);
  // If the runner has ended, its output says why.
  runner.stdin.on('error', () => {});
  lines = createInterface(runner.stdout)[Symbol.asyncIterator]();
});
afterAll(async () => {
  runner?.stdin.end();
  await cluster?.stop();
});

/** The lines that a program printed, and one with its status. */
async function outputOf(program: string, label: string, variable: string): Promise<string[]> {
  runner?.stdin.write(`${JSON.stringify([program, label, variable])}\n`);
  const output: string[] = [];
  while (!output.at(-1)?.startsWith('ended with status ')) {
    const { value, done } = await lines.next();
    if (done) break;
    output.push(value);
  }
  return output;
}

test.each(['SIGINT', 'SIGTERM'] as const)(
  'a service with the calls of the complete example ends at %s',
  async (signal) => {
    const [first = '', second = ''] = cluster?.urls ?? [];
    const listed = async (name: string) => (await call(second, 'GET', `/v1/services?service=${name}`)).body;
    await waitFor(async () => (await listed('manifest'))[0], { what: 'the members' });
    const service = startPython(['test/process/clients/plain-service.py', first], { PYTHONPATH: 'clients/python/src' });
    service.stderr.pipe(process.stderr);
    const ended = once(service, 'exit');
    onTestFinished(() => void service.kill('SIGKILL'));
    const { value: line } = await createInterface(service.stdout)[Symbol.asyncIterator]().next();
    const ports = [first, second].map((url) => new URL(url).port).join('|');
    expect(line).toMatch(new RegExp(`^plain-service-[0-9a-f]{8} http://\\S+:(${ports})$`));

    const [record] = await listed('plain-service');
    expect(record).toMatchObject({ id: line?.split(' ')[0], status: 'up', metadata: { dependencies: ['manifest'] } });
    const isRenewed = async () =>
      (await listed('plain-service'))[0].last_heartbeat > record.last_heartbeat || undefined;
    await waitFor(isRenewed, { what: 'a heartbeat' });
    service.kill(signal);
    expect(await ended).toEqual([0, null]);
    expect(await listed('plain-service')).toEqual([]);
  },
);

test.runIf(hasDocument)(`every Python program of the quick reference is run here${needs}`, async () => {
  expect((await runPython([file, 'list'], env)).trimEnd().split('\n')).toEqual(programs);
});

/** These programs look up a service that the test has registered. */
const callers = programs.filter((program) =>
  /^(client library API|discovery pattern [14]|workflow 4|pattern [34]|pitfall [356]|quick start)/.test(program),
);

/** The label is that of the services around the program, and the variable is the program's `MANIFEST_ENVIRONMENT`. */
describe.each([
  ['without environments', '', '', programs],
  ['with all services in development', 'development', 'development', programs],
  ['with all services in staging', 'staging', 'staging', programs],
  ['without an environment, among services in development', 'development', '', callers],
  ['without an environment, among services in staging', 'staging', '', callers],
])('%s', (_title, label, variable, chosen) => {
  test.runIf(hasDocument).each(chosen)(`the quick reference runs as printed: %s${needs}`, async (program) => {
    const output = await outputOf(program, label, variable);
    expect(output.at(-1), output.join('\n')).toBe('ended with status 0');
  });
});
