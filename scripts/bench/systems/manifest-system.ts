import { type ChildProcess, spawn } from 'node:child_process';
import { resolve } from 'node:path';
import { clientAuthorities } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, fastProgram, freePorts } from '../../../test/harness/cluster.ts';
import { InvitedMember } from '../../../test/harness/invited-member.ts';
import { call } from '../../../test/harness/rest.ts';
import { waitFor } from '../../../test/harness/wait-for.ts';
import type { Access } from '../load/load.ts';
import type { NodeBinary } from '../machine.ts';
import { samplesOf, sumOf } from './exposition.ts';
import type { Handled, System } from './system.ts';

const profiler = new URL('../cpu-profiler.mjs', import.meta.url).href;

/** All load comes from one address, which may use only half of a quota. */
const quotas = { MANIFEST_MAX_INSTANCES: '100000000', MANIFEST_MAX_STATE_BYTES: '100000000000' };

const adminToken = adminTokenOf(clusterSecret);

const securities = {
  token: { MANIFEST_ANONYMOUS: 'none' },
  TLS: { MANIFEST_TLS: 'auto', MANIFEST_ALLOW_PLAINTEXT: 'true' },
};

export interface ManifestOptions {
  /** Its loads use a named token, or TLS. */
  readonly security?: keyof typeof securities;
  /** Its REST loads go to a gateway in front of the members. */
  readonly hasGateway?: boolean;
  readonly members?: number;
  /** They follow the log, and get no requests. */
  readonly replicas?: number;
  /** The default is the Node.js that runs the benchmark. */
  readonly node?: NodeBinary;
  /** `bin/chora-manifest.js` of another version. */
  readonly program?: string;
  /** Variables beside the defaults. */
  readonly env?: Readonly<Record<string, string>>;
  /** Where each member leaves a CPU profile of its whole life. */
  readonly cpuProfileDirectory?: string | undefined;
}

/** A cluster of this project's members, from `dist/`. */
export class ManifestSystem implements System {
  readonly name = 'manifest';
  readonly label: string | undefined;
  readonly cluster: Cluster;
  access: Access | undefined;
  readonly #isProfiled: boolean;
  #gateway: { readonly address: string; readonly child: ChildProcess } | null = null;

  private constructor(cluster: Cluster, isProfiled: boolean, label: string | undefined) {
    this.label = label;
    this.cluster = cluster;
    this.#isProfiled = isProfiled;
  }

  static async start({
    members = 3,
    replicas = 0,
    env = {},
    node,
    program,
    security,
    hasGateway,
    cpuProfileDirectory,
  }: ManifestOptions = {}): Promise<ManifestSystem> {
    // With source maps the program is not bundled, so the profile shows the file of each function.
    const profile =
      cpuProfileDirectory === undefined
        ? {}
        : {
            NODE_OPTIONS: `--enable-source-maps --import ${profiler}`,
            BENCH_PROFILE_DIRECTORY: resolve(cpuProfileDirectory),
          };
    const cluster = await Cluster.start({
      nodes: members,
      env: { ...quotas, ...env, ...profile, ...(security && securities[security]) },
      authToken: security && adminToken,
      node: node?.path,
      program,
    });
    const variant =
      security ??
      (hasGateway ? 'gateway' : undefined) ??
      (program ? 'previous' : node && `Node ${Number.parseInt(node.version, 10)}`);
    const system = new ManifestSystem(cluster, cpuProfileDirectory !== undefined, variant && `manifest, ${variant}`);
    try {
      for (let i = 0; i < replicas; i++)
        await (await InvitedMember.start(cluster, 'invite', '--role', 'replica')).joined();
      await system.#listsItself();
      if (hasGateway) await system.#startGateway();
      if (security === 'token')
        system.access = { token: await system.createToken({ name: 'bench', write: ['bench-*'] }) };
      if (security === 'TLS') system.access = { ca: clientAuthorities([clusterSecret]) };
      // What it takes to start is no part of the profile.
      if (system.#isProfiled) for (const pid of system.pids()) process.kill(pid, 'SIGUSR2');
    } catch (error) {
      await system.stop();
      throw error;
    }
    return system;
  }

  get grpcTargets(): string[] {
    return this.cluster.grpcAddresses;
  }

  get restTargets(): string[] {
    return this.cluster.members.map(({ rest }) => this.#gateway?.address ?? `127.0.0.1:${rest}`);
  }

  pids(): number[] {
    return [...this.cluster.members.map(({ child }) => child), ...this.cluster.invited, this.#gateway?.child].flatMap(
      (child) => child?.pid ?? [],
    );
  }

  leader(): Promise<number> {
    return this.cluster.leader();
  }

  async term(): Promise<number> {
    return (await this.cluster.status(0)).term;
  }

  async lastIndex(): Promise<number> {
    return sumOf(samplesOf(await this.metrics(0), 'manifest_raft_last_index'));
  }

  async revision(): Promise<number> {
    const response = await this.cluster.get(0, '/v1/services?limit=1');
    return Number(response.headers.get('x-manifest-index'));
  }

  async handled(): Promise<Handled> {
    // The members count one call for many lookups of a gateway.
    const texts = this.#gateway
      ? [await (await fetch(`http://${this.#gateway.address}/v1/metrics`)).text()]
      : await Promise.all(this.#running().map((i) => this.metrics(i)));
    const http = texts.flatMap((text) => samplesOf(text, 'manifest_http_requests_total'));
    const grpc = texts.flatMap((text) => samplesOf(text, 'manifest_grpc_requests_total'));
    const isOk = ({ labels }: (typeof http)[number]) => labels.code === '0' || /^[23]/.test(labels.status ?? '');
    const all = [...http, ...grpc];
    const ok = sumOf(all.filter(isOk));
    return { ok, failed: sumOf(all) - ok };
  }

  /** The Prometheus text of one member. */
  async metrics(position: number): Promise<string> {
    const response = await this.cluster.get(position, '/v1/metrics');
    return response.text();
  }

  startMember(position: number): void {
    this.cluster.startMember(position);
  }

  async killMember(position: number): Promise<void> {
    await this.cluster.kill(position, 'SIGKILL');
  }

  pauseMember(position: number): void {
    this.cluster.members[position]?.child?.kill('SIGSTOP');
  }

  ready(timeoutMs?: number): Promise<void> {
    return this.cluster.ready(timeoutMs);
  }

  pause(): void {
    for (const pid of this.pids()) process.kill(pid, 'SIGSTOP');
  }

  async resume(): Promise<void> {
    for (const pid of this.pids()) process.kill(pid, 'SIGCONT');
    await this.ready();
    // For a moment, a member refuses writes that may have waited during the pause.
    for (const url of this.cluster.urls) {
      const writes = async () => (await call(url, 'DELETE', '/v1/services/nobody/nobody')).status !== 503 || undefined;
      await waitFor(writes, { timeoutMs: 30_000, what: 'a member to accept writes' });
    }
  }

  dataDirectory(position: number): string {
    return this.cluster.members[position]?.dataDirectory ?? '';
  }

  lastWords(position: number): string {
    return this.cluster.lastWords(position);
  }

  async stop(): Promise<void> {
    for (const pid of this.pids()) process.kill(pid, 'SIGCONT');
    this.#gateway?.child.kill('SIGKILL');
    // Only a member that ends by itself writes its profile.
    if (this.#isProfiled) await Promise.all(this.#running().map((i) => this.cluster.kill(i, 'SIGTERM')));
    await this.cluster.stop();
  }

  /** Members refuse until they know that all of them support tokens. */
  createToken(request: object): Promise<string> {
    const headers = { authorization: `Bearer ${adminToken}` };
    const create = async () => (await call(this.cluster.url(0), 'POST', '/v1/tokens', request, { headers })).body.token;
    return waitFor(create, { timeoutMs: 30_000, what: 'a token' });
  }

  async #startGateway(): Promise<void> {
    const [port] = await freePorts(1);
    const flags = ['--host', '127.0.0.1', '--port', String(port), '--endpoints', this.grpcTargets.join()];
    const child = spawn(process.execPath, [fastProgram(), 'gateway', ...flags], { env: {}, stdio: 'ignore' });
    const address = `127.0.0.1:${port}`;
    this.#gateway = { address, child };
    const serves = async () => (await call(`http://${address}`, 'GET', '/readyz')).status === 200 || undefined;
    await waitFor(serves, { timeoutMs: 30_000, what: 'the gateway to serve' });
  }

  /** From then on, nothing but the load grows the revision. */
  async #listsItself(): Promise<void> {
    const look = async () => {
      const instances = (await (await this.cluster.get(0, '/v1/services/manifest/instances')).json()) as unknown[];
      return instances.length === this.pids().length ? true : undefined;
    };
    await waitFor(look, { timeoutMs: 30_000, what: 'all members to list themselves' });
  }

  #running(): number[] {
    return this.cluster.members.flatMap(({ child }, i) => (child ? [i] : []));
  }
}
