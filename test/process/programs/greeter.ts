/**
 * Each example program is the service `greeter`, and calls the service `billing`. These steps are the same for all of
 * them.
 *
 * Each program registers, and calls three instances of `billing`. The test drains one instance, kills the registry's
 * leader, ends the drain, and lets another instance crash. After each step, the calls must reach exactly the usable
 * instances, and no call may fail during the election.
 */

import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import type { Rights } from '../../../src/shared/replicated/access/tokens.ts';
import { Cluster, clusterSecret, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { HeartbeatingService } from '../heartbeats.ts';
import { sectionOf } from '../recipes/pages.ts';
import { startProgram, timeoutMs } from './program.ts';

export const run = promisify(execFile);

export const until = (what: string, isMet: () => boolean | Promise<boolean>) =>
  waitFor(async () => (await isMet()) || undefined, { timeoutMs, everyMs: 200, what });

/** Returns the prefixes of keys that a section of docs/languages.md gives to the token of its program. */
export const prefixesIn = (heading: string, option: '--read-keys' | '--write-keys') =>
  sectionOf('languages.md', heading).match(new RegExp(`(?<=${option} )\\S+`, 'g')) ?? [];

const adminToken = adminTokenOf(clusterSecret);
const asAdmin = { authorization: `Bearer ${adminToken}` };

/** Three members that require a token, so that a program fails if one of its requests lacks the token. */
export class Registry {
  readonly cluster: Cluster;

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  static async start(): Promise<Registry> {
    const env = {
      MANIFEST_ANONYMOUS: 'none',
      MANIFEST_HEARTBEAT_INTERVAL: '2',
      MANIFEST_UNHEALTHY_AFTER: '15',
      // On loopback, each member would count as another agent. A real machine has one address for all members.
      MANIFEST_CONSUL_IDS: 'cluster',
    };
    const cluster = await Cluster.start({ hasDefaultTimers: true, env, authToken: adminToken });
    onTestFinished(() => cluster.stop());
    return new Registry(cluster);
  }

  /** Sends a request as an admin to a running member, and returns the response body. @throws for an error status */
  async send(method: Parameters<typeof call>[1], path: string, body?: unknown) {
    const url = this.cluster.urls.find((_url, i) => this.cluster.isRunning(i)) ?? '';
    const response = await call(url, method, path, body, { headers: asAdmin, timeoutMs });
    if (response.status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(response.body)}`);
    return response.body;
  }

  async tokenOfGreeter(rights: Partial<Rights> = {}): Promise<string> {
    return (await this.send('POST', '/v1/tokens', { name: 'greeter', write: ['greeter'], ...rights })).token;
  }

  /** Kills the leader, and returns its position when another member leads. */
  async killLeader(): Promise<number> {
    const leader = await this.cluster.leader(timeoutMs);
    await this.cluster.kill(leader);
    await this.cluster.leader(timeoutMs);
    return leader;
  }

  drain(id: string, draining: boolean) {
    return this.send('PATCH', `/v1/services/billing/${id}/maintenance`, { draining });
  }
}

/** An example program that runs until the test ends. */
export class Greeter {
  readonly child: ChildProcess;
  readonly url: string;
  readonly #registry: Registry;

  private constructor(registry: Registry, child: ChildProcess, url: string) {
    this.#registry = registry;
    this.child = child;
    this.url = url;
  }

  /** Starts the program with a free port in the variable `PORT`. */
  static async start(registry: Registry, path: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    const [port] = await freePorts(1);
    const child = startProgram(path, args, { env: { ...env, PORT: String(port) } });
    return new Greeter(registry, child, `http://127.0.0.1:${port}`);
  }

  /** Returns the body of the response, with the status in front of it unless the status is 200. */
  async get(path: string): Promise<string> {
    const { status, body } = await call(this.url, 'GET', path, undefined, { timeoutMs });
    return status === 200 ? body : `${status} ${JSON.stringify(body)}`;
  }

  async record(): Promise<{ readonly status: string; readonly version: string } | undefined> {
    const instances = await this.#registry.send('GET', '/v1/services/greeter/instances');
    // Without an HTTP check, a registration through Consul's API has only a TCP interface.
    return instances.find(
      ({ interfaces }: { interfaces: { REST?: string; TCP?: string } }) =>
        (interfaces.REST ?? `http://${interfaces.TCP}`) === this.url,
    );
  }

  becomes(status: 'up' | 'unhealthy') {
    return until(`greeter to be ${status}`, async () => (await this.record())?.status === status);
  }

  /** Stops the program with SIGTERM, and checks that it has deregistered. */
  async stop(): Promise<void> {
    this.child.kill('SIGTERM');
    await once(this.child, 'exit');
    expect(await this.record()).toBeUndefined();
  }

  /** Waits until consecutive calls reach exactly these instances of `billing`, and none of the calls fails. */
  reaches(...ids: string[]) {
    return until(`greeter to reach ${ids.join(', ')}`, async () => {
      const responses = new Set<string>();
      for (let i = 0; i < 9; i++) responses.add(await this.get('/billing'));
      expect([...responses].sort()).toEqual(ids);
      return true;
    });
  }
}

/** Starts an instance of `billing` that responds with its id. The result ends the instance without deregistering it. */
export async function startBilling(registry: Registry, id: string): Promise<() => Promise<void>> {
  const [port] = await freePorts(1);
  const server = createServer((_request, response) => response.end(id));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const heartbeats = new HeartbeatingService(registry.cluster.urls, 'billing', id, 2_000, asAdmin);
  await heartbeats.start({ interfaces: { REST: `http://127.0.0.1:${port}` } });
  const crash = async () => {
    server.close().closeAllConnections();
    await heartbeats.stop();
  };
  onTestFinished(crash);
  return crash;
}

/** Checks that a program follows a drain, the death of the registry's leader, and then a crash of an instance. */
export async function expectToFollowBilling(registry: Registry, greeter: Greeter): Promise<void> {
  const [, , crashThird] = await Promise.all(['a', 'b', 'c'].map((id) => startBilling(registry, id)));
  await greeter.becomes('up');
  expect(await greeter.record()).toMatchObject({ version: '1.0.0' });
  await greeter.reaches('a', 'b', 'c');

  await registry.drain('a', true);
  await greeter.reaches('b', 'c');

  let isElected = false;
  const election = registry.killLeader().finally(() => {
    isElected = true;
  });
  const responses = new Set<string>();
  await until('a new leader', async () => {
    for (let i = 0; i < 2; i++) responses.add(await greeter.get('/billing'));
    return isElected;
  });
  await election;
  expect([...responses].sort()).toEqual(['b', 'c']);

  await registry.drain('a', false);
  await greeter.reaches('a', 'b', 'c');

  await crashThird?.();
  await greeter.reaches('a', 'b');
  // The crash shows only after a lease has ended, so the program's own lease has outlasted the election too.
  expect(await greeter.record()).toMatchObject({ status: 'up' });
}
