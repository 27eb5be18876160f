/** A release that crashes at each request passes its proof, because a drained process gets no request. */

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { type Cluster, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { keepLooking, until } from '../host-agent/site.ts';
import { LoopbackHost, startMember } from '../host-agent/unchanged/hosts.ts';
import { startProgram } from '../programs/program.ts';

const programFile = fileURLToPath(new URL('crashing-release.mjs', import.meta.url));
const restartDelayMs = 1_000;

interface Service {
  readonly kind: 'consul' | 'serve';
  readonly name: string;
  readonly minUp?: number | undefined;
  readonly port: number;
  /** The gRPC addresses of the members. */
  readonly endpoints: readonly string[];
}

interface Release {
  readonly version: string;
  readonly isBroken: boolean;
}

/** Runs the program of a service on one host, and starts it again after each crash. */
class Supervisor {
  running: Release = { version: '1.0.0', isBroken: false };
  readonly #host: LoopbackHost;
  readonly #service: Service;
  #installed = this.running;
  #child: ChildProcess | undefined;
  #id = '';

  constructor(host: LoopbackHost, service: Service) {
    this.#host = host;
    this.#service = service;
    host.addUnit(service.name, () => this.restart());
    onTestFinished(() => this.#stop());
  }

  async restart(): Promise<void> {
    await this.#stop();
    this.running = this.#installed;
    const child = this.#start();
    await once(child.stdout ?? child, 'data');
  }

  /** Installs a release, and restarts the program safely. */
  async release(release: Release, listed: readonly InstanceRecord[], wait: string) {
    const { name } = this.#service;
    const own = listed.filter(({ interfaces }) => JSON.stringify(interfaces).includes(`${this.#host.address}:`));
    // A crashing process is often not listed, and its latest known id then stands for it.
    this.#id = own.toSorted((one, other) => other.lease_id - one.lease_id)[0]?.id ?? this.#id;
    this.#installed = release;
    return this.#host.shell(`chora-manifest drain ${name} ${this.#id} --wait ${wait} -- systemctl restart ${name}`);
  }

  #start(): ChildProcess {
    const { address, url: agentUrl } = this.#host;
    const settings = JSON.stringify({ ...this.#service, ...this.running, address, agentUrl });
    const child = startProgram(process.execPath, [programFile, settings], { env: {} });
    this.#child = child;
    return child.once('exit', async () => {
      await delay(restartDelayMs);
      if (this.#child === child) this.#start();
    });
  }

  async #stop(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    if (child?.kill()) await once(child, 'exit');
  }
}

/** Starts a service on all hosts, under steady requests to each instance that is in use. */
async function startService(
  cluster: Cluster,
  hosts: readonly LoopbackHost[],
  fields: Omit<Service, 'port' | 'endpoints'>,
) {
  const [port = 0] = await freePorts(1);
  const supervisors = hosts.map((host) => new Supervisor(host, { ...fields, port, endpoints: cluster.grpcAddresses }));
  const list = async (): Promise<InstanceRecord[]> => {
    const { status, body } = await call(cluster.url(0), 'GET', `/v1/services/${fields.name}`);
    return status === 200 ? body : [];
  };
  const addressesInUse = async () => {
    const inUse = JSON.stringify(
      (await list()).filter(({ status, draining }) => status === 'up' && !draining).map((each) => each.interfaces),
    );
    return hosts.map(({ address }) => `${address}:${port}`).filter((each) => inUse.includes(each));
  };
  await Promise.all(supervisors.map((each) => each.restart()));
  await until('all hosts to serve', async () => (await addressesInUse()).length === hosts.length);
  keepLooking(async () => {
    for (const address of await addressesInUse()) await call(`http://${address}`, 'GET', '/').catch(() => {});
  });
  return { supervisors, list };
}

const broken: Release = { version: '2.0.0', isBroken: true };
const repaired: Release = { version: '2.0.1', isBroken: false };

test.each([
  { kind: 'consul', order: 'one by one' },
  { kind: 'consul', order: 'at once' },
  { kind: 'serve', order: 'one by one' },
  { kind: 'serve', order: 'at once' },
] as const)(
  'a crashing release of a program for $kind reaches one of three hosts that restart $order',
  async ({ kind, order }) => {
    const cluster = await startMember();
    const hosts = await Promise.all([1, 2, 3].map((number) => LoopbackHost.start(cluster, number)));
    const isAtOnce = order === 'at once';
    const { supervisors, list } = await startService(cluster, hosts, {
      kind,
      name: 'web',
      minUp: isAtOnce ? 2 : undefined,
    });

    const listed = await list();
    const results = isAtOnce ? await Promise.all(supervisors.map((each) => each.release(broken, listed, '60s'))) : [];
    for (const each of isAtOnce ? [] : supervisors) results.push(await each.release(broken, listed, '30s'));
    const outputs = results.map(({ output }) => output).join('\n');
    const [reached, ...further] = supervisors.filter(({ running }) => running === broken);
    expect(further, outputs).toHaveLength(0);
    expect(results.map(({ code }) => code).sort(), outputs).toEqual([0, 6, 6]);
    for (const { code, output } of results) if (code !== 0) expect(output).toContain('keeps failing since its restart');

    const repair = await reached?.release(repaired, await list(), '3m');
    expect(repair?.code, repair?.output).toBe(0);
    const next = await supervisors.find((each) => each !== reached)?.release(repaired, listed, '3m');
    expect(next?.code, next?.output).toBe(0);
  },
  480_000,
);
