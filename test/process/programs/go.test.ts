import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, test } from 'vitest';
import { projectDirectory } from '../python.ts';
import { toolPath } from '../tools.ts';
import { expectToFollowBilling, Greeter, prefixesIn, Registry, run, until } from './greeter.ts';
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

test("Consul's package for Go registers, follows a service, and shares a lock and a semaphore", options, async () => {
  const program = await build('examples/go-consul', '.');
  const registry = await Registry.start();
  const env = {
    CONSUL_HTTP_ADDR: (await startLocalProxy(registry.cluster.urls)).url,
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
});

test('the Go example without a library follows a service over REST', options, async () => {
  const program = await build('examples', 'greeter.go');
  const registry = await Registry.start();
  const env = { MANIFEST_URL: registry.cluster.urls.join(','), MANIFEST_AUTH_TOKEN: await registry.tokenOfGreeter() };
  const greeter = await Greeter.start(registry, program, [], env);
  await expectToFollowBilling(registry, greeter);
  await greeter.stop();
});
