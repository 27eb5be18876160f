/** A site has the servers of one registry, and machines with that registry's agent. */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { consulProgram } from '../consul/real-consul.ts';
import { isMissing, timeoutMs } from '../programs/program.ts';
import { canMakeHosts, type Daemon, type Host, Network } from './network.ts';
import { agentSettings, type Registry } from './registries.ts';

/** Returns whether a scenario must be skipped, because it cannot make hosts or lacks one of these programs. */
export const cannotRun = (...programs: readonly string[]): boolean =>
  isMissing(
    [canMakeHosts ? consulProgram : '', ...['curl', 'dig', ...programs].map(toolPath)],
    'Run the test as root, with the programs that "The host agent" in docs/internals/testing.md lists.',
  );

export async function until(what: string, isTrue: () => Promise<boolean> | boolean): Promise<void> {
  await waitFor(async () => (await isTrue()) || undefined, { timeoutMs, everyMs: 200, what });
}

/** Returns a function that waits for an event, and returns the seconds from now until that event. */
export function stopwatch(): (event: Promise<unknown>) => Promise<number> {
  const startMs = performance.now();
  return (event) => event.then(() => Math.round((performance.now() - startMs) / 100) / 10);
}

/** Repeats `look` ten times a second, and collects its results until `stop` is called or the test ends. */
export function keepLooking<T>(look: () => Promise<T>) {
  const results: T[] = [];
  let isOver = false;
  const looking = (async () => {
    for (; !isOver; await setTimeout(100)) results.push(await look());
  })();
  const stop = async () => {
    isOver = true;
    await looking;
  };
  onTestFinished(stop);
  /** Waits for this many further results. */
  const more = (count: number) => {
    const wanted = results.length + count;
    return until(`${count} more results`, () => results.length >= wanted);
  };
  return { results, more, stop };
}

/** A host with an agent. Its methods use only the agent's default addresses, as the programs on the host do. */
export class Machine {
  readonly host: Host;
  readonly #start: () => Daemon;
  agent: Daemon;

  constructor(host: Host, start: () => Daemon) {
    this.host = host;
    this.#start = start;
    this.agent = start();
  }

  async restartAgent(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    await this.agent.stop(signal);
    this.agent = this.#start();
    await until(`the agent of ${this.host.name} to listen`, () => this.api('GET', 'agent/services').then(() => true));
  }

  /** Returns the JSON of the response. @throws unless the status is 200 */
  // biome-ignore lint/suspicious/noExplicitAny: tests look into responses of many shapes
  async api(method: 'GET' | 'PUT', path: string, body?: object): Promise<any> {
    const { status, text } = await this.host.request(method, `http://127.0.0.1:8500/v1/${path}`, body);
    if (status !== 200) throw new Error(`${method} ${path} on ${this.host.name} returned ${status}: ${text}`);
    return text ? JSON.parse(text) : undefined;
  }

  /** Returns the sorted records of the response. @throws if no response came */
  async dig(name: string, type = 'A'): Promise<string[]> {
    const output = await this.host.run('dig', '@127.0.0.1', '-p', '8600', '+short', '+tries=1', name, type);
    return output.split('\n').filter(Boolean).sort();
  }

  /** Waits until DNS has exactly the addresses of these machines for a name. */
  resolves(name: string, ...machines: readonly Machine[]): Promise<void> {
    const wanted = machines.map(({ host }) => host.address).sort();
    return until(`${name} to be [${wanted}] on ${this.host.name}`, async () => {
      const found = await this.dig(name);
      if (String(found) !== String(wanted)) throw new Error(`It is [${found}].`);
      return true;
    });
  }

  consul(...args: readonly string[]): Promise<string> {
    return this.host.run(consulProgram, ...args);
  }

  /** Starts an HTTP server that responds with the name of the host. */
  serve(port: number, address = '0.0.0.0'): Daemon {
    const script = `http.createServer((_, response) => response.end(os.hostname())).listen(${port}, '${address}')`;
    return this.host.start([process.execPath, '--eval', script]);
  }
}

export class Site {
  readonly network: Network;
  readonly servers: readonly Host[];
  readonly #registry: Registry;

  private constructor(registry: Registry, network: Network, servers: readonly Host[]) {
    this.#registry = registry;
    this.network = network;
    this.servers = servers;
  }

  static async start(registry: Registry, serverCount = 3): Promise<Site> {
    const network = await Network.open();
    const servers = await Promise.all(
      Array.from({ length: serverCount }, (_, at) => network.addHost(`server-${at + 1}`)),
    );
    const site = new Site(registry, network, servers);
    await site.startServers(servers);
    return site;
  }

  /** Starts these servers, and waits until each of them serves a read that needs a leader. */
  async startServers(servers: readonly Host[]): Promise<void> {
    for (const server of servers) this.#registry.startServer(server, this.servers);
    for (const server of servers) {
      // Consul's servers offer their API only on loopback.
      const address = this.#registry.name === 'Consul' ? '127.0.0.1' : server.address;
      const read = () => server.request('GET', `http://${address}:8500/v1/catalog/nodes?consistent`);
      await until(`${server.name} to serve`, async () => (await read()).status === 200);
    }
  }

  async killServers(servers: readonly Host[]): Promise<void> {
    await Promise.all(servers.flatMap(({ daemons }) => daemons.map((daemon) => daemon.stop('SIGKILL'))));
  }

  eraseServers(): void {
    for (const { directory } of this.servers) rmSync(join(directory, 'data'), { recursive: true });
  }

  /** Adds a machine with these files in `consul.d`, and waits until the registry has its node. */
  async addMachine(name: string, files: Readonly<Record<string, string | object>> = {}): Promise<Machine> {
    const host = await this.network.addHost(name);
    const all = { 'agent.hcl': agentSettings(host, this.servers), ...files };
    for (const [file, content] of Object.entries(all)) host.write(`consul.d/${file}`, content);
    const machine = new Machine(host, () => this.#registry.startAgent(host, this.servers));
    await until(`the node ${name} to be alive`, async () => {
      const checks: { CheckID: string; Status: string }[] = await machine.api('GET', `health/node/${name}`);
      return checks.some(({ CheckID, Status }) => CheckID === 'serfHealth' && Status === 'passing');
    });
    return machine;
  }
}
