import type { Engine } from '../../../src/agent/containers/engine.ts';
import { DnsResolver } from '../../../src/agent/forward/dns-resolver.ts';
import { Failover } from '../../../src/agent/forward/failover.ts';
import {
  MemberConnection,
  NoResponseError,
  type Outgoing,
  type Reply,
} from '../../../src/agent/forward/member-connection.ts';
import { MemberPool } from '../../../src/agent/forward/member-pool.ts';
import { ownLink } from '../../../src/agent/forward/own-link.ts';
import { AnswerMemory } from '../../../src/agent/memory/answer-memory.ts';
import { MemoryKeeper } from '../../../src/agent/memory/memory-keeper.ts';
import type { Probe } from '../../../src/agent/services/check-runner.ts';
import type { HostConfig } from '../../../src/agent/services/host.ts';
import { HostServices } from '../../../src/agent/services/host-services.ts';
import type { Saved, Store } from '../../../src/agent/services/store.ts';
import type { Facilities } from '../../../src/client/calls/facilities.ts';
import type { Host } from '../hosts.ts';
import { never, SimulatedProcess } from '../process.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedWorld } from '../world.ts';
import { serve } from './member-api.ts';
import { simulatedMemoryStore } from './memory-store.ts';

const silent = { info() {}, warn() {}, error() {} };

type Send = (outgoing: Outgoing, signal: AbortSignal) => Promise<Reply>;

class SimulatedConnection extends MemberConnection {
  override readonly send: Send;

  constructor(address: string, facilities: Facilities, send: Send) {
    super(address, undefined, facilities);
    this.send = send;
  }
}

interface RunningAgent {
  readonly process: SimulatedProcess;
  readonly services: HostServices;
  readonly dns: DnsResolver;
}

/**
 * A machine whose agent has the real `HostServices`, the real resolver and the real choice of members. Its connections, its
 * probes and its disk are simulated.
 */
export class AgentMachine {
  /** The packets between the agent and this member are lost. */
  unreachable: Host | null = null;
  /** While this is set, the packets between the agent and all members are lost. */
  isCut = false;
  probe: Probe = async () => ({ status: 'passing', output: 'Connected' });
  findAddress: () => string = () => this.#config.address;
  /** If this is set, the agent registers the containers of the engine. */
  connectToEngine: ((agent: SimulatedProcess) => Engine) | null = null;
  /** A member takes this long for each request other than a heartbeat or a probe, as it does under load. */
  slownessMs = 0;
  /** While this is set, every member refuses the agent's connections. */
  isRefused = false;
  /** Is called with the body of each request that has reached a member, before the member serves it. */
  onArrival: (body: string) => void = () => {};
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #members: readonly Host[];
  readonly #memoryStore = simulatedMemoryStore();
  #config: HostConfig;
  #boot = 0;
  #savedInBoot = 0;
  #savedAtMs = 0;
  #confirmedAtMs = 0;
  #saved: Saved | null = null;
  #running: RunningAgent | null = null;

  constructor(world: SimulatedWorld, random: SimulatedRandom, members: readonly Host[], config: HostConfig) {
    this.#world = world;
    this.#random = random;
    this.#members = members;
    this.#config = config;
  }

  start(): void {
    const clock = { rate: 1, wallOffsetMs: 0, turnMs: 0.1 };
    const process = new SimulatedProcess(
      'agent',
      this.#world,
      clock,
      () => 0,
      () => {},
    );
    const facilities: Facilities = { ...process.clock, random: () => this.#random.fraction() };
    const byUrl = new Map(this.#members.map((member) => [`http://${member.id}`, member]));
    const connect = (url: string) =>
      new SimulatedConnection(url, facilities, (...request) => this.#send(process, byUrl.get(url) as Host, ...request));
    const token = () => undefined;
    const pool = new MemberPool({ urls: [...byUrl.keys()], token, facilities, log: silent, connect });
    const store: Store = {
      origin: () => `boot ${this.#boot}`,
      open: async () =>
        this.#saved && {
          saved: this.#saved,
          isSameBoot: this.#savedInBoot === this.#boot,
          isCopy: false,
          ageMs: this.#world.nowMs - this.#savedAtMs,
          stoppedMs: this.#world.nowMs - this.#confirmedAtMs,
        },
      save: async (saved) => {
        if (!process.isAlive) return;
        this.#saved = saved;
        this.#savedInBoot = this.#boot;
        this.#savedAtMs = this.#world.nowMs;
        store.confirm();
      },
      confirm: () => {
        if (process.isAlive) this.#confirmedAtMs = this.#world.nowMs;
      },
      async close() {},
    };
    const failover = new Failover(pool, facilities);
    const memory = new AnswerMemory(facilities, process.clock.wallMs, silent, token, () => failover.cuts.latest);
    const settings = () => ({ domain: 'consul', recursors: [] });
    const shared = { pool, failover, memory, facilities, log: silent, defaultToken: token };
    const dns = new DnsResolver({ ...shared, settings });
    void new MemoryKeeper({ ...shared, wallMs: process.clock.wallMs, store: this.#memoryStore }).start();
    const services = new HostServices({
      ...{ link: ownLink(failover, token), facilities, log: silent, config: this.#config },
      ...{ store, dataDirectory: '', async onReload() {}, onLeave() {} },
      probe: this.probe,
      ...(this.connectToEngine && { containers: { engine: this.connectToEngine(process) } }),
      findAddress: async () => this.findAddress(),
    });
    this.#world.trace('the agent starts');
    this.#running = { process, services, dns };
    process.clock.after(0, () => void services.start());
  }

  kill(): void {
    this.#world.trace('the agent is killed');
    this.#running?.process.kill();
    this.#running = null;
  }

  /** Stops the agent's process for a time, as SIGSTOP or a stalled disk does. */
  hang(forMs: number): void {
    const process = this.#running?.process;
    process?.pause();
    this.#world.after(forMs, () => process?.resume());
  }

  /** Kills the agent. Its next start belongs to a new boot of the machine. */
  powerOff(): void {
    this.kill();
    this.#boot++;
  }

  /** Changes the agent's files, and reloads the agent if it runs. */
  configure(config: HostConfig): void {
    this.#config = config;
    const running = this.#running;
    running?.process.clock.after(1, () => void running.services.reload(config));
  }

  /** Sends a DNS query of a program on the machine. The result is `null` if the agent does not run. */
  async resolve(query: Buffer): Promise<Buffer | null> {
    return this.#running?.dns.resolve(query, true, false) ?? null;
  }

  /** Sends a request of a program on the machine. Resolves with the status of the response, if the agent runs. */
  async put(target: string, body?: object): Promise<number | undefined> {
    const [path, query] = target.split('?');
    const request = { method: 'PUT', path: `/v1/agent/${path}`, query: new URLSearchParams(query) };
    const response = await this.#running?.services.handle({
      ...request,
      body: Buffer.from(JSON.stringify(body) ?? ''),
    });
    return response?.status;
  }

  #send(agent: SimulatedProcess, host: Host, { method, target, body }: Outgoing, signal: AbortSignal): Promise<Reply> {
    if (!agent.isAlive) return never();
    return new Promise((resolve, reject) => {
      const fail = (cause: string, wasSent: boolean) => agent.run(() => reject(new NoResponseError(cause, wasSent)));
      if (signal.aborted) return fail('aborted', false);
      signal.addEventListener('abort', () => fail('aborted', true));
      if (host === this.unreachable || this.isCut) return;
      const isSlow = target !== '/v1/heartbeats' && target !== '/readyz';
      this.#world.after(this.#random.between(0.1, 2) + (isSlow ? this.slownessMs : 0), () => {
        const { process, member } = host;
        if (!process || !member || this.isRefused) return fail('connection refused', false);
        agent.run(() => this.onArrival(String(body)));
        const disconnect = process.whenDead(() => this.#world.after(1, () => fail('connection reset', true)));
        process.run(() =>
          serve(member, method, target, body && JSON.parse(String(body))).then(
            ({ status, content }) => {
              disconnect();
              const bytes = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content));
              const reply = { status, headers: {}, body: bytes };
              if (process.act()) this.#world.after(1, () => agent.run(() => resolve(reply)));
            },
            (error: Error) => this.#world.violate('client-error', `${host.id} fails ${target} with ${error.stack}`),
          ),
        );
      });
    });
  }
}
