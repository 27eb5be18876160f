import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { memberVariables } from '../../src/shared/base/runtime/member-variables.ts';
import type { ClusterStatus } from '../../src/shared/model/service.ts';
import { v8Flags } from './v8-flags.ts';
import { processPatienceMs, waitFor } from './wait-for.ts';

export const program = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));

/** The same program as users start it: bundled, and with a cache of its compiled code. */
export const fastProgram = () => fileURLToPath(new URL('../../bin/chora-manifest.js', import.meta.url));

/** All test clusters share this secret. */
export const clusterSecret = 'a-secret-of-a-cluster-that-only-tests-know';

export const memberFlags = [
  ...v8Flags,
  // A member sets these flags itself (`process-heap.ts`). If they are set already, it can complete its cache of compiled code.
  '--heap-growing-percent=50',
  '--no-allocation-site-pretenuring',
  '--no-detect-ineffective-gcs-near-heap-limit',
  // Without this flag, Node.js parses its root certificates at each start, although peers trust none of them.
  '--use-openssl-ca',
];

/** Between two attempts to reach members that start or elect a leader. */
const everyMs = 100;

/** On a busy machine, a member can stall for longer than the default limits of a request. An operator's command waits 30 s. */
export const patientRequests = { MANIFEST_REQUEST_TIMEOUT_MS: '25000', MANIFEST_LEADER_WAIT_MS: '25000' };

/** With these variables, such a stall also causes no election. They suit members that a test starts without `Cluster`. */
export const patientRaft = { ...patientRequests, MANIFEST_ELECTION_TIMEOUT_MS: '2000' };

/** Under Vitest, each member of a `Cluster` has these timers. An instance without heartbeats then outlasts a slow test. */
const patientTimers = {
  ...patientRaft,
  MANIFEST_UNHEALTHY_AFTER: '600',
  MANIFEST_REMOVE_AFTER: '1200',
};

/** For a test that shows the default lease times, or waits for them. */
export const defaultLeases = { MANIFEST_UNHEALTHY_AFTER: '30', MANIFEST_REMOVE_AFTER: '60' };

/** For a test that expects a member without a majority to refuse requests. */
export const defaultRequestLimits = { MANIFEST_REQUEST_TIMEOUT_MS: '5000', MANIFEST_LEADER_WAIT_MS: '1500' };

export interface ClusterOptions {
  readonly nodes?: number;
  /** Variables for every member, such as `MANIFEST_UNHEALTHY_AFTER`. */
  readonly env?: Readonly<Record<string, string>>;
  /** Leaves out `patientTimers`, for a test of how the defaults behave in real time. */
  readonly hasDefaultTimers?: boolean;
  /** REST port of the first member; the others follow in steps of ten, gRPC two and peers three above. Random by default. */
  readonly basePort?: number;
  /** Start the processes only when `start(i)` is called. */
  readonly manual?: boolean;
  /** Path of the Node.js binary for the members. */
  readonly node?: string | undefined;
  /** Path of `bin/chora-manifest.js` of another release. */
  readonly program?: string | undefined;
  /** The harness reads with this token if the members allow no read without one. */
  readonly authToken?: string | undefined;
}

interface MemberProcess {
  readonly id: string;
  readonly rest: number;
  readonly grpc: number;
  readonly peer: number;
  readonly dataDirectory: string;
  readonly logFile: string;
  child: ChildProcess | null;
  exited: Promise<number | null>;
}

/** A real cluster: one process a member, real sockets, real disk. */
export class Cluster {
  readonly directory: string;
  readonly members: readonly MemberProcess[];
  /** Processes of `InvitedMember`. */
  readonly invited: ChildProcess[] = [];
  readonly #env: Record<string, string>;
  readonly #node: string;
  readonly #program: string;
  readonly #headers: Record<string, string>;

  private constructor(directory: string, members: readonly MemberProcess[], options: ClusterOptions) {
    this.directory = directory;
    this.members = members;
    const isPatient = Boolean(process.env.VITEST) && !options.hasDefaultTimers;
    this.#env = { ...(isPatient && patientTimers), ...options.env };
    this.#node = options.node ?? process.execPath;
    this.#program = options.program ?? fastProgram();
    this.#headers = options.authToken ? { authorization: `Bearer ${options.authToken}` } : {};
  }

  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    if (!existsSync(program)) throw new Error('Build the project first: npm run build');
    const directory = mkdtempSync(join(tmpdir(), 'manifest-cluster-'));
    const count = options.nodes ?? 3;
    const ports =
      options.basePort === undefined
        ? await freePorts(3 * count)
        : Array.from({ length: count }, (_, i) => (options.basePort ?? 0) + 10 * i).flatMap((p) => [p, p + 2, p + 3]);
    const members = Array.from({ length: count }, (_, i): MemberProcess => {
      const id = `node-${i + 1}`;
      return {
        id,
        rest: ports[3 * i] ?? 0,
        grpc: ports[3 * i + 1] ?? 0,
        peer: ports[3 * i + 2] ?? 0,
        dataDirectory: join(directory, id),
        logFile: join(directory, `${id}.log`),
        child: null,
        exited: Promise.resolve(null),
      };
    });
    const cluster = new Cluster(directory, members, options);
    if (options.manual) return cluster;
    for (let i = 0; i < count; i++) cluster.startMember(i);
    try {
      await cluster.ready();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** REST base URLs, in the order of the members. */
  get urls(): string[] {
    return this.members.map((member) => `http://127.0.0.1:${member.rest}`);
  }

  get grpcAddresses(): string[] {
    return this.members.map((member) => `127.0.0.1:${member.grpc}`);
  }

  url(i: number): string {
    return `http://127.0.0.1:${this.#member(i).rest}`;
  }

  #member(i: number): MemberProcess {
    const member = this.members[i];
    if (!member) throw new RangeError(`There is no member ${i}.`);
    return member;
  }

  startMember(
    i: number,
    env: Readonly<Record<string, string | undefined>> = {},
    release = this.#program,
  ): ChildProcess {
    const member = this.#member(i);
    if (member.child) throw new Error(`${member.id} is already running.`);
    // Benchmarks, and tests that limit the heap, need the defaults of V8.
    const isTuned = process.env.VITEST && !{ ...this.#env, ...env }.NODE_OPTIONS?.includes('-space-size');
    const child = spawn(this.#node, [...(isTuned ? memberFlags : []), release, 'serve'], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: {
        ...memberVariables,
        PATH: process.env.PATH ?? '',
        MANIFEST_NODE_ID: member.id,
        MANIFEST_CLUSTER_ID: 'test',
        MANIFEST_DATA_DIR: member.dataDirectory,
        MANIFEST_REST_PORT: String(member.rest),
        MANIFEST_GRPC_PORT: String(member.grpc),
        MANIFEST_PEER_PORT: String(member.peer),
        MANIFEST_CLUSTER_SECRET: clusterSecret,
        MANIFEST_PEERS: this.members.map(({ id, peer }) => `${id}=127.0.0.1:${peer}`).join(','),
        ...this.#env,
        ...env,
      },
    });
    const log = openSync(member.logFile, 'a');
    for (const output of [child.stdout, child.stderr]) output.on('data', (bytes) => appendFileSync(log, bytes));
    member.child = child;
    member.exited = new Promise((resolve) => {
      // At the event `exit`, the member's last lines can still be in the pipes.
      child.once('close', (code) => {
        member.child = null;
        closeSync(log);
        resolve(code);
      });
    });
    return child;
  }

  /** Sends a signal; for SIGKILL and SIGTERM, resolves when the process is gone, with its exit code. */
  async kill(i: number, signal: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT' = 'SIGKILL'): Promise<number | null> {
    const member = this.#member(i);
    member.child?.kill(signal);
    return signal === 'SIGKILL' || signal === 'SIGTERM' ? member.exited : null;
  }

  /** The exit code, once the process has ended by itself and its log is complete. */
  exited(i: number): Promise<number | null> {
    return this.#member(i).exited;
  }

  /** The end of a member's log. */
  lastWords(i: number): string {
    return readFileSync(this.#member(i).logFile, 'utf8').split('\n').slice(-15).join('\n');
  }

  isRunning(i: number): boolean {
    return this.#member(i).child !== null;
  }

  get(i: number, path: string, timeoutMs = processPatienceMs): Promise<Response> {
    return fetch(`${this.url(i)}${path}`, { headers: this.#headers, signal: AbortSignal.timeout(timeoutMs) });
  }

  async status(i: number, hash = false, timeoutMs = processPatienceMs): Promise<ClusterStatus> {
    const response = await this.get(i, `/v1/cluster${hash ? '?hash=true' : ''}`, timeoutMs);
    return (await response.json()) as ClusterStatus;
  }

  /** Position of the member that itself says it leads, and that a majority confirms by reading through it. */
  async leader(timeoutMs = processPatienceMs): Promise<number> {
    return waitFor(
      async () => {
        for (const [i, member] of this.members.entries()) {
          if (!member.child) continue;
          // A frozen member must not hold up the search.
          const status = await this.status(i, false, 2_000).catch(() => null);
          const own = status?.members.find(({ id }) => id === member.id);
          if (own?.role !== 'leader') continue;
          const read = await this.get(i, '/v1/services', 2_000);
          if (read.ok) return i;
        }
        return undefined;
      },
      { timeoutMs, everyMs, what: 'a leader that serves' },
    );
  }

  /** Every running member answers a linearizable read. */
  async ready(timeoutMs = 90_000): Promise<void> {
    for (const [i, member] of this.members.entries()) {
      await waitFor(
        async () => {
          // Without one of them, a new cluster never begins.
          const ended = this.members.findIndex(({ child }) => !child);
          if (ended >= 0) {
            throw new AssertionFailure(`${this.#member(ended).id} ended by itself:\n${this.lastWords(ended)}`);
          }
          const response = await this.get(i, '/v1/services', 2_000);
          return response.ok ? true : undefined;
        },
        { timeoutMs, everyMs, what: `${member.id} to answer a read` },
      );
    }
  }

  /** Waits until all running members have applied the same index and hash to the same state, and returns the hash. */
  async sameState(timeoutMs = processPatienceMs): Promise<string> {
    return waitFor(
      async () => {
        const running = this.members.flatMap((member, i) => (member.child ? [i] : []));
        const states = await Promise.all(running.map(async (i) => (await this.status(i, true)).state));
        const [first] = states;
        if (!first?.hash) return undefined;
        if (states.some(({ applied_index }) => applied_index !== first.applied_index)) return undefined;
        if (states.some(({ hash }) => hash !== first.hash)) {
          throw new AssertionFailure(`members disagree at the same index: ${JSON.stringify(states)}`);
        }
        return first.hash;
      },
      { timeoutMs, what: 'all members at one index' },
    );
  }

  /** Ends every process and removes the data. */
  async stop(): Promise<void> {
    for (const child of this.invited) if (child.kill('SIGKILL')) await once(child, 'exit');
    for (const [i, member] of this.members.entries()) {
      if (!member.child) continue;
      member.child.kill('SIGCONT');
      await this.kill(i, 'SIGKILL');
    }
    const logs = this.members.flatMap(({ logFile }) => (existsSync(logFile) ? readFileSync(logFile, 'utf8') : []));
    rmSync(this.directory, { recursive: true, force: true });
    // A member survives an error in a report or a snapshot, and only logs it.
    const bug = logs.flatMap((log) => log.split('\n')).find((line) => line.includes('please report this bug'));
    if (bug) throw new AssertionFailure(`A member has logged a bug: ${bug}`);
  }
}

/** Ends a wait at once: no later look can make it right. */
export class AssertionFailure extends Error {
  override readonly name = 'AssertionFailure';
}

export function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  return Cluster.start(options);
}

const portsPerRange = 500;
const ranges = 24;
let ownRange: Promise<number> | null = null;
let ownBlock: Promise<number> | null = null;
let portsGiven = 0;

/**
 * Free ports, all different. They are below the range of outgoing connections, so that no connection takes the port of a
 * member that is down for a moment.
 */
export async function freePorts(count: number): Promise<number[]> {
  ownRange ??= claimRange(20_000, portsPerRange);
  const first = await ownRange;
  const ports: number[] = [];
  while (ports.length < count) {
    // One after the other: a member that is down for a moment must find its port free.
    const port = first + 1 + (portsGiven++ % (portsPerRange - 1));
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

/**
 * The first of 200 consecutive ports that no other test uses meanwhile, for the commands of a guide. It is a multiple of
 * 100, so the guide's ports keep their last two digits.
 */
export async function portBlock(): Promise<number> {
  ownBlock ??= claimRange(10_000, 300);
  return (await ownBlock) + 100;
}

/**
 * Each process has a range of its own, so that tests that run side by side never choose the same port. The first port of
 * the range stays in use until the process ends: nothing is left over that keeps others out.
 */
async function claimRange(lowest: number, size: number): Promise<number> {
  const start = Math.floor(Math.random() * ranges);
  for (let i = 0; i < ranges; i++) {
    const first = lowest + ((start + i) % ranges) * size;
    const server = await listen(first);
    if (server) return first;
  }
  throw new Error(`All ${ranges} ranges of ports for tests are in use.`);
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server) await new Promise((resolve) => server.close(resolve));
  return server !== null;
}

/** `null` if the port is in use. */
function listen(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer().unref();
    server.once('error', () => resolve(null));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}
