/** Runs a member, host agents and programs for Consul as real processes on loopback. */

import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { Cluster, defaultLeases, fastProgram, freePorts } from '../../../harness/cluster.ts';
import { call } from '../../../harness/rest.ts';
import { startProgram } from '../../programs/program.ts';
import { until } from '../site.ts';

const programFile = fileURLToPath(new URL('program.mjs', import.meta.url));

/** This `systemctl` passes its arguments to the test, and ends when the test has responded. */
const systemctl = `#!${process.execPath}
fetch(process.env.SYSTEMCTL_URL + process.argv.slice(2).join('/')).then(({ ok }) => process.exit(ok ? 0 : 1));
`;

export async function startMember(): Promise<Cluster> {
  const cluster = await Cluster.start({ env: defaultLeases, nodes: 1 });
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** A machine with a host agent. Its units are that agent and the programs. */
export class LoopbackHost {
  readonly name: string;
  readonly directory: string;
  readonly url: string;
  /** The next start of the agent uses these values. */
  agent: { program: string; memberUrl: string; options: readonly string[] };
  readonly address: string;
  readonly #agentPort: number;
  readonly #starts = new Map<string, () => Promise<void>>();
  readonly #running = new Map<string, ChildProcess>();

  private constructor(cluster: Cluster, number: number, agentPort: number) {
    this.name = `host-${number}`;
    this.directory = join(cluster.directory, this.name);
    this.url = `http://127.0.0.1:${agentPort}`;
    this.agent = { program: fastProgram(), memberUrl: cluster.url(0), options: [] };
    this.address = `127.0.0.${10 + number}`;
    this.#agentPort = agentPort;
  }

  static async start(cluster: Cluster, number: number, agent: Partial<LoopbackHost['agent']> = {}) {
    const [agentPort = 0] = await freePorts(1);
    const host = new LoopbackHost(cluster, number, agentPort);
    host.agent = { ...host.agent, ...agent };
    for (const folder of ['consul.d', 'bin']) mkdirSync(join(host.directory, folder), { recursive: true });
    const settings = { node_name: host.name, advertise_addr: host.address, ports: { http: agentPort, dns: -1 } };
    host.write('consul.d/agent.json', JSON.stringify(settings));
    host.write('bin/systemctl', systemctl);
    host.write('bin/chora-manifest', `#!/bin/sh\nexec "${process.execPath}" "${fastProgram()}" "$@"\n`);
    host.#starts.set('chora-manifest-agent', () => host.#startAgent());
    await host.#startAgent();
    return host;
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.directory, file), text, { mode: 0o755 });
  }

  /** `systemctl restart` then calls the function. */
  addUnit(unit: string, restart: () => Promise<void>): void {
    this.#starts.set(unit, restart);
  }

  async #startAgent(): Promise<void> {
    const { program, memberUrl, options } = this.agent;
    const args = [program, 'agent', '--config-dir', 'consul.d', '--data-dir', 'agent', ...options];
    const env = { PATH: process.env.PATH, MANIFEST_URL: memberUrl };
    this.#running.set('chora-manifest-agent', startProgram(process.execPath, args, { cwd: this.directory, env }));
    const isListed = async () => Boolean((await call(this.url, 'GET', `/v1/catalog/node/${this.name}`)).body?.Node);
    await until(`the agent of ${this.name} to serve`, isListed);
  }

  /** Starts a program, and returns its URL when it has registered. */
  async run(name: string, needs?: string): Promise<string> {
    const [port] = await freePorts(1);
    const settings = JSON.stringify({ name, needs, port, address: this.address, agentPort: this.#agentPort });
    this.#starts.set(name, async () => {
      const child = startProgram(process.execPath, [programFile, settings], { env: {} });
      this.#running.set(name, child);
      await once(child.stdout ?? child, 'data');
    });
    await this.restart(name);
    return `http://${this.address}:${port}`;
  }

  async stop(unit: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const child = this.#running.get(unit);
    if (child?.kill(signal)) await once(child, 'exit');
  }

  async restart(unit: string): Promise<void> {
    const start = this.#starts.get(unit);
    if (!start) throw new Error(`${this.name} has no unit ${unit}.`);
    await this.stop(unit);
    await start();
  }

  /** Runs a command line as an operator on this host would. The output has both streams. */
  async shell(line: string): Promise<{ readonly code: number; readonly output: string }> {
    const units = createServer(async ({ url = '' }, response) => {
      const unit = /^\/restart\/(.+)/.exec(url)?.[1] ?? url;
      response.statusCode = await this.restart(unit).then(
        () => 200,
        () => 500,
      );
      response.end();
    });
    await once(units.listen(0, '127.0.0.1'), 'listening');
    const env = {
      PATH: `${join(this.directory, 'bin')}:${process.env.PATH}`,
      MANIFEST_URL: this.url,
      SYSTEMCTL_URL: `http://127.0.0.1:${(units.address() as AddressInfo).port}/`,
    };
    return new Promise((resolve) => {
      const child = execFile('sh', ['-c', `exec 2>&1; ${line}`], { cwd: this.directory, env }, (error, output) => {
        units.close();
        resolve({ code: error ? Number(error.code ?? -1) : 0, output });
      });
      onTestFinished(() => void child.kill());
    });
  }

  /** Returns the ids that a caller on this host gets with `?passing`. */
  async passing(service: string): Promise<string[]> {
    const { body } = await call(this.url, 'GET', `/v1/health/service/${service}?passing`);
    return body.map(({ Service }: { Service: { ID: string } }) => Service.ID);
  }
}
