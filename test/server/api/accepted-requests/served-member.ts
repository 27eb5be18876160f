import { Agent, request as httpRequest } from 'node:http';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import type { FastifyInstance } from 'fastify';
import { pino } from 'pino';
import { type MemoryFiles, memoryStorage } from '../../../../src/consensus/storage/memory-files.ts';
import { MemoryNetwork } from '../../../../src/consensus/transport/memory-transport.ts';
import { Member } from '../../../../src/member/member.ts';
import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { readOptions } from '../../../../src/server/config/options.ts';
import { compatOf, settingsOf } from '../../../../src/server/serve-member.ts';
import { systemRandom } from '../../../../src/shared/base/runtime/system-facilities.ts';
import type { Probes } from '../../../../src/shared/model/checks/probes.ts';
import { RegistryState } from '../../../../src/state/registry/registry-state.ts';
import { isKept, memoryUsed } from '../../../garbage.ts';
import { silentMetrics } from '../../../harness/silent-metrics.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import type { HandClock } from '../../../member/hand-clock.ts';
import type { Request } from './random-requests.ts';

export const tickMs = 100;

/** One end of a connection in memory, with what the HTTP server and the API expect of a socket. */
class MemorySocket extends Duplex {
  readonly remoteAddress = '127.0.0.1';
  readonly localAddress = '127.0.0.1';
  peer: MemorySocket | undefined;

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    setImmediate(() => this.peer?.push(chunk));
    done();
  }

  override _final(done: () => void): void {
    setImmediate(() => this.peer?.push(null));
    done();
  }

  setTimeout(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  destroySoon(): void {
    this.end();
  }

  ref(): void {}

  unref(): void {}
}

/** Connects to nothing. Each target passes and fails in turn. */
function scriptedProbes(): Probes {
  let count = 0;
  return {
    probe: async () => ({ status: ++count % 5 < 3 ? 'passing' : 'critical', output: `Probe ${count} 😀` }),
    vet: async () => 'allowed',
    avoid() {},
    close() {},
  };
}

/** A single member with its REST API. Its disk and its connections are in memory, and its clock is the test's. */
export class ServedMember {
  /** The errors that the member has logged, and the one that has stopped it. */
  readonly errors: string[] = [];
  readonly #clock: HandClock;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #sockets: MemorySocket[] = [];
  readonly #inspect = RegistryState.inspect;
  #running: { readonly member: Member; readonly rest: FastifyInstance } | undefined;
  #state: ProjectedState | undefined;
  #weakState: WeakRef<object> | undefined;
  #member: WeakRef<object> | undefined;

  constructor(clock: HandClock) {
    this.#clock = clock;
    this.#agent.createConnection = () => {
      const [client, server] = [new MemorySocket(), new MemorySocket()];
      [client.peer, server.peer] = [server, client];
      this.#sockets.push(client, server);
      this.#running?.rest.server.emit('connection', server);
      return client;
    };
  }

  /** The member's own state machine. It stays available after `stop`. */
  get state(): ProjectedState {
    if (!this.#state) throw new Error('The member has applied no entry.');
    return this.#state;
  }

  async start(files: MemoryFiles): Promise<void> {
    RegistryState.inspect = (state, executor, after) => {
      if (after === 'entry') this.#state = state as ProjectedState;
      this.#inspect?.(state, executor, after);
    };
    const clock = this.#clock;
    const logger = pino({ level: 'error' }, { write: (line) => void this.errors.push(line) });
    const options = readOptions({ flags: { 'tick-ms': String(tickMs) }, environment: {} });
    const settings = { ...settingsOf(options), restAddress: '', grpcAddress: '', snapshotEveryEntries: 150 };
    const transport = new MemoryNetwork((delayMs, deliver) => clock.after(delayMs, deliver)).transport(options.nodeId);
    const facilities = {
      clock,
      random: systemRandom,
      storage: memoryStorage(files),
      transport,
      logger,
      metrics: silentMetrics,
      probes: scriptedProbes(),
    };
    const member = await clock.during(Member.start(settings, facilities), 'The start');
    void member.failed.then((error) => this.errors.push(`The member has failed: ${error.stack}`));
    const { registry, cluster, locks, sources, audit } = member;
    const { tokens, nodeInvitations } = registry;
    const services = {
      registry,
      cluster,
      locks,
      sources,
      audit,
      tokens,
      nodeInvitations,
      compat: compatOf(member, options),
    };
    const rest = createRestServer({ ...services, authToken: null, passTokenOn: false, logger });
    this.#running = { member, rest };
    this.#member = new WeakRef(registry);
    await rest.ready();
    await clock.pass(3_000, tickMs);
  }

  async send({ method, path, body, idempotencyKey }: Request): Promise<{ status: number; text: string }> {
    const headers = {
      ...(body !== undefined && { 'content-type': 'application/json' }),
      ...(idempotencyKey && { 'idempotency-key': idempotencyKey }),
    };
    const responding = new Promise<{ status: number; text: string }>((resolve, reject) => {
      httpRequest({ agent: this.#agent, method, path, headers }, (response) => {
        text(response).then((received) => resolve({ status: response.statusCode ?? 0, text: received }), reject);
      })
        .on('error', reject)
        .end(JSON.stringify(body));
    });
    return this.#clock.during(responding, `${method} ${path}`);
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    for (const socket of this.#sockets.splice(0)) socket.destroy();
    if (running) await this.#clock.during(Promise.all([running.rest.close(), running.member.stop()]), 'The stop');
    RegistryState.inspect = this.#inspect;
    this.#weakState = this.#state && new WeakRef(this.#state);
  }

  /**
   * Measures the memory that only the state of the stopped member keeps, including its buffers and the long texts behind
   * its substrings.
   * The state is gone afterwards.
   */
  async measureState(): Promise<number> {
    const [member, state] = [this.#member, this.#weakState];
    // A real timer of the closed server refers to the member for two seconds.
    await waitFor(() => (member && !isKept(member)) || undefined, { what: 'the end of the member', everyMs: 700 });
    const withState = memoryUsed();
    this.#state = undefined;
    const withoutState = memoryUsed();
    if (state && isKept(state))
      throw new Error('Something still refers to the state, so its memory cannot be measured.');
    return withState - withoutState;
  }
}
