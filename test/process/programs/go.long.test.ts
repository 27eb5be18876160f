import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';
import { toolPath } from '../../harness/tools.ts';
import { expectToFollowBilling, Greeter, prefixesIn, Registry, run, until } from './greeter.ts';
import { startLocalAgent } from './local-agent.ts';
import { haproxy, startLocalProxy } from './local-proxy.ts';
import { isMissing, temporaryDirectory } from './program.ts';

const go = toolPath('go');
const isSkipped = isMissing([go, haproxy], 'Put go and haproxy on the PATH.');
const options = { skip: isSkipped, timeout: 900_000 };

async function build(directory: string, source: string): Promise<string> {
  const program = join(temporaryDirectory(), 'greeter');
  await run(go, ['build', '-o', program, source], { cwd: join(projectDirectory, directory) });
  return program;
}

/** Follows the lines in which the programs report that they begin and end a job. */
class Job {
  readonly workers = new Set<Greeter>();
  mostWorkers = 0;

  constructor(name: string, greeters: readonly Greeter[]) {
    for (const greeter of greeters) {
      const { child } = greeter;
      if (!child.stdout) throw new Error('The program has no output.');
      createInterface(child.stdout).on('line', (line) => {
        if (line === `${name} begins`) this.workers.add(greeter);
        if (line === `${name} ends`) this.workers.delete(greeter);
        this.mostWorkers = Math.max(this.mostWorkers, this.workers.size);
      });
      child.once('exit', () => this.workers.delete(greeter));
    }
  }
}

/** The programs get only another address for each of these. */
const fronts = {
  HAProxy: (registry: Registry) => startLocalProxy(registry.cluster.urls),
  'a host agent': (registry: Registry) => startLocalAgent(registry),
};

test.for(Object.entries(fronts))(
  "Consul's package for Go registers, follows a service, and shares a lock and a semaphore through %s",
  options,
  async ([, startFront]) => {
    const program = await build('examples/go-consul', '.');
    const registry = await Registry.start();
    const env = {
      CONSUL_HTTP_ADDR: (await startFront(registry)).url,
      CONSUL_HTTP_TOKEN: await registry.tokenOfGreeter({
        write_keys: prefixesIn("Go with Consul's package", '--write-keys'),
      }),
    };
    const start = () => Greeter.start(registry, program, [], env);
    const greeters = await Promise.all([start(), start(), start()]);
    const [lock, semaphore] = [new Job('report', greeters), new Job('export', greeters)];
    const allJobsRun = () => until('all jobs to run', () => lock.workers.size === 1 && semaphore.workers.size === 2);
    await allJobsRun();

    await expectToFollowBilling(registry, greeters[0]);
    await allJobsRun();

    // The holder of the lock crashes, and so does a holder of the semaphore, which may be the same program.
    const crashed = [...lock.workers];
    if (!crashed.some((greeter) => semaphore.workers.has(greeter))) crashed.push(...[...semaphore.workers].slice(0, 1));
    for (const greeter of crashed) greeter.child.kill('SIGKILL');
    for (const greeter of crashed) await greeter.becomes('unhealthy');
    const survivors = greeters.filter((greeter) => !crashed.includes(greeter));
    await until('the jobs to move', () => lock.workers.size === 1 && semaphore.workers.size === survivors.length);

    for (const greeter of survivors) await greeter.stop();
    expect([lock.mostWorkers, semaphore.mostWorkers]).toEqual([1, 2]);
    expect((await registry.send('GET', '/v1/kv/jobs/report'))[0].Session).toBeUndefined();
  },
);

test("Consul's package for Go finds its node, and its default session ends with the host agent", options, async () => {
  const program = await build('examples/go-consul', join(import.meta.dirname, 'node-calls.go'));
  const registry = await Registry.start();
  const agent = await startLocalAgent(registry, { write: ['worker'], write_keys: ['jobs/'] });
  const { stdout } = await run(program, [], { env: { CONSUL_HTTP_ADDR: agent.url } });
  expect(JSON.parse(stdout)).toEqual({
    self: agent.node,
    members: expect.arrayContaining([agent.node]),
    nodeOfService: agent.node,
    checksBeforeUpdate: { serfHealth: 'passing', 'service:worker': 'critical' },
    checksAfterUpdate: { serfHealth: 'passing', 'service:worker': 'passing' },
    nodeOfSession: agent.node,
    checksOfSession: ['serfHealth'],
    acquired: true,
  });

  // The session has no TTL, so only the silence of the node can end it.
  const isHeld = async () => (await registry.send('GET', '/v1/kv/jobs/node'))[0].Session !== undefined;
  const passing = async () => (await registry.send('GET', '/v1/health/service/worker?passing')).length;
  expect([await isHeld(), await passing()]).toEqual([true, 1]);
  agent.child.kill('SIGKILL');
  await until('the key and the service to be given up', async () => !(await isHeld()) && (await passing()) === 0);
});

test("Consul's package for Go reads back an external node and its service with a check", options, async () => {
  const program = await build('examples/go-consul', join(import.meta.dirname, 'external-calls.go'));
  const agent = await startLocalAgent(await Registry.start(), { write: ['db'] });
  const database = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void database.close());
  await once(database, 'listening');
  const TCP = `127.0.0.1:${(database.address() as AddressInfo).port}`;
  const { stdout } = await run(program, [TCP], { env: { CONSUL_HTTP_ADDR: agent.url } });
  const [node, Meta] = [{ Node: 'rds', Address: '127.0.0.1' }, { team: 'data' }];
  expect(JSON.parse(stdout)).toMatchObject({
    node: { ...node, Meta },
    services: [{ ...node, NodeMeta: Meta, ServicePort: 5432, ServiceWeights: { Passing: 1, Warning: 1 } }],
    checks: [{ CheckID: 'alive', Definition: { TCP, Interval: '1m30s' } }],
  });
});

test('the Go example without a library follows a service over REST', options, async () => {
  const program = await build('examples', 'greeter.go');
  const registry = await Registry.start();
  const env = { MANIFEST_URL: registry.cluster.urls.join(','), MANIFEST_AUTH_TOKEN: await registry.tokenOfGreeter() };
  const greeter = await Greeter.start(registry, program, [], env);
  await expectToFollowBilling(registry, greeter);
  await greeter.stop();
});
