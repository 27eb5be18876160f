import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { Cluster, defaultLeases, fastProgram, freePorts } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';

/** Runs the commands and the example programs of docs/languages.md. */

const page = readFileSync(join(projectDirectory, 'docs/languages.md'), 'utf8');
const steps = [...page.matchAll(/^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?/gms)];
const settingsOfSpring = /```yaml\n(.*?)```/s.exec(page)?.[1] ?? '';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, env: defaultLeases });
});
afterAll(() => cluster?.stop());

const instancesOf = async (name: string) => (await call(cluster.url(0), 'GET', `/v1/services/${name}/instances`)).body;

const instanceThatIsUp = (name: string) =>
  waitFor(async () => (await instancesOf(name)).find(({ status }: { status: string }) => status === 'up'), {
    timeoutMs: 180_000,
    everyMs: 200,
    what: `an instance of ${name}`,
  });

async function run(code: string): Promise<string> {
  const script = code.replaceAll('npx chora-manifest', `node '${fastProgram()}'`);
  const env = { ...process.env, MANIFEST_URL: cluster.url(0) };
  return (await promisify(execFile)('bash', ['-ec', `exec 2>&1\n${script}`], { env })).stdout.trim();
}

// Both examples must be compiled first, so only the long checks run them.
for (const tool of ['java', 'go']) {
  test.runIf(isLongRun && toolPath(tool) !== '')(
    `the example registers, returns and deregisters (needs ${tool})`,
    async () => {
      const [port, closedPort] = await freePorts(2);
      const stepWith = (part: string) =>
        (steps.find(([, code]) => code?.includes(part)) ?? []).map((text = '') =>
          text.replaceAll('9003', String(port)),
        );
      const [, start = ''] = stepWith(tool === 'go' ? 'go build' : 'java examples');
      // With `exec`, the signal reaches the program and not its shell.
      const command = start.replace(/PORT=\d+/, '$& exec').replaceAll('/tmp/', `${cluster.directory}/`);
      const env = { ...process.env, MANIFEST_URL: `http://127.0.0.1:${closedPort},${cluster.url(0)}` };
      const service = spawn('bash', ['-c', command], { cwd: projectDirectory, env, stdio: 'inherit' });
      const exited = once(service, 'exit');
      onTestFinished(() => void service.kill('SIGKILL'));

      const { id } = await instanceThatIsUp('greeter');
      const [, greet = '', shown = ''] = stepWith('greet/Ada');
      expect(await run(greet)).toBe(shown.trim());

      expect((await call(cluster.url(0), 'DELETE', `/v1/services/greeter/${id}`)).status).toBe(204);
      expect(await instanceThatIsUp('greeter')).toMatchObject({ id });

      service.kill('SIGTERM');
      await exited;
      expect((await call(cluster.url(0), 'GET', `/v1/services/greeter/${id}`)).status).not.toBe(200);
    },
  );
}

test('the page shows the settings of the example for Spring', () => {
  expect(settingsOfSpring).toBe(
    readFileSync(join(projectDirectory, 'examples/spring/src/main/resources/application.yml'), 'utf8'),
  );
});

test('a member serves the requests that follow from the settings for Spring', async () => {
  const { application, cloud } = parse(settingsOfSpring).spring;
  const { discovery } = cloud.consul;
  const [port] = await freePorts(1);
  const actuator = createServer(({ url }, response) => {
    response.writeHead(url === discovery['health-check-path'] ? 200 : 404).end();
  });
  await once(actuator.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void actuator.close());

  const id = `${application.name}-${port}`;
  const registered = await call(cluster.url(0), 'PUT', '/v1/agent/service/register?token=', {
    ID: id,
    Name: application.name,
    Tags: [],
    Address: '127.0.0.1',
    Port: port,
    Meta: { ...discovery.metadata, secure: 'false' },
    Check: {
      HTTP: `http://127.0.0.1:${port}${discovery['health-check-path']}`,
      Header: {},
      Interval: discovery['health-check-interval'],
      DeregisterCriticalServiceAfter: discovery['health-check-critical-timeout'],
    },
  });
  expect(registered.status).toBe(200);
  expect(await instanceThatIsUp(application.name)).toMatchObject({ version: discovery.metadata.version });
  const passing = await call(cluster.url(0), 'GET', `/v1/health/service/${application.name}?passing&token=`);
  expect(passing.body).toMatchObject([{ Service: { ID: id, Address: '127.0.0.1', Port: port } }]);
  expect((await call(cluster.url(0), 'PUT', `/v1/agent/service/deregister/${id}`)).status).toBe(200);
});
