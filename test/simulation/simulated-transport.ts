import type { ClientTransport, RemoteMember } from '../../src/client/calls/member.ts';
import type { Member as RunningMember } from '../../src/member/member.ts';
import type { WatchEvent } from '../../src/shared/model/results.ts';
import type { CallOptions, MemberStatus, WatchOptions, WatchQuery } from '../../src/shared/model/service.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';
import type { Machine } from './cluster.ts';
import type { SimulatedWorld } from './world.ts';

const delayMs = 1;

type Call = <T>(options: CallOptions | undefined, operation: (member: RunningMember) => Promise<T>) => Promise<T>;

/** The real transports send the key in a header. Without it, two attempts of one write could both take effect. */
const keyOf = ({ idempotencyKey }: CallOptions = {}) => ({ idempotencyKey });

/** Returns a member as the client core sees it. `call` carries each request to the running member, and its response back. */
export function memberOver(call: Call, watch: RemoteMember['watch'], client = ''): RemoteMember {
  return {
    register: (input, options) => call(options, ({ registry }) => registry.register(input, keyOf(options))),
    heartbeat: (target, options) => call(options, ({ registry }) => registry.heartbeat(target)),
    heartbeats: (targets, options) => call(options, ({ registry }) => registry.heartbeats(targets)),
    deregister: (target, options) => call(options, ({ registry }) => registry.deregister(target, keyOf(options))),
    getInstances: (name, filter, options) => call(options, async ({ registry }) => registry.getInstances(name, filter)),
    update: (update, options) => call(options, ({ registry }) => registry.update(update, keyOf(options))),
    setMaintenance: (update, options) =>
      call(options, ({ registry }) => registry.setMaintenance(update, keyOf(options))),
    reportCalls: (report, options) => call(options, ({ registry }) => registry.reportCalls(report, { client })),
    expect: (stated, options) => call(options, ({ registry }) => registry.expect(stated, keyOf(options))),
    setNodeMaintenance: (update, options) =>
      call(options, ({ registry }) => registry.setNodeMaintenance(update, keyOf(options))),
    resign: (resignation, options) => call(options, ({ registry }) => registry.resign(resignation, keyOf(options))),
    list: (query, options) => call(options, ({ registry }) => registry.list(query)),
    catalog: (query, options) => call(options, ({ registry }) => registry.catalog(query)),
    history: (query, options) => call(options, ({ registry }) => registry.history(query)),
    why: (query, options) => call(options, ({ registry }) => registry.why(query)),
    search: (query, options) => call(options, ({ registry }) => registry.search(query)),
    capabilities: (query, options) => call(options, ({ registry }) => registry.capabilities(query)),
    dependencies: (options) => call(options, ({ registry }) => registry.dependencies()),
    overview: (options) => call(options, ({ registry }) => registry.overview()),
    status: (options) => call(options, ({ cluster }) => cluster.status()),
    health: (options) => call(options, ({ cluster }) => cluster.health()),
    watchers: (service, options) => call(options, ({ cluster }) => cluster.watchers(service)),
    figures: (options) => call(options, ({ cluster }) => cluster.figures()),
    locks: {
      claim: (request, options) => call(options, ({ locks }) => locks.claim(request)),
      renew: (claim, options) => call(options, ({ locks }) => locks.renew(claim)),
      awaitClaim: (request, options) => call(options, ({ locks }) => locks.awaitClaim(request)),
      release: (claim, options) => call(options, ({ locks }) => locks.release(claim)),
      revoke: (lock, options) => call(options, ({ locks }) => locks.revoke(lock, keyOf(options))),
      list: (query, options) => call(options, ({ locks }) => locks.list(query)),
    },
    sources: {
      open: (request, options) => call(options, ({ sources }) => sources.open(request, keyOf(options))),
      change: (change, options) => call(options, ({ sources }) => sources.change(change, keyOf(options))),
      delete: (source, options) => call(options, ({ sources }) => sources.delete(source, keyOf(options))),
      list: (options) => call(options, ({ sources }) => sources.list()),
    },
    watch,
    close: () => {},
  };
}

/** Connects the client core with simulated members. An address is the name of a machine. */
export class SimulatedTransport implements ClientTransport {
  readonly #world: SimulatedWorld;
  readonly #machineOf: (id: string) => Machine;

  constructor(world: SimulatedWorld, machineOf: (id: string) => Machine) {
    this.#world = world;
    this.#machineOf = machineOf;
  }

  connect(address: string): RemoteMember {
    return memberOver(
      (options, operation) => this.#call(address, options, operation),
      (query, options) => this.#watch(address, query, options),
    );
  }

  addressOf({ id }: MemberStatus): string {
    return id;
  }

  isLocal(): boolean {
    return false;
  }

  isAsSafe(): boolean {
    return true;
  }

  #call<T>(
    id: string,
    { timeoutMs = 10_000, signal }: CallOptions = {},
    operation: (member: RunningMember) => Promise<T>,
  ): Promise<T> {
    const { process, member, stopping } = this.#machineOf(id);
    return new Promise((resolve, reject) => {
      const fail = (problem: string) => reject(new RegistryError('outcome_unknown', `${id} ${problem}.`));
      if (!process || !member || stopping) {
        this.#world.after(delayMs, () => reject(new RegistryError('service_unavailable', `${id} cannot be reached.`)));
        return;
      }
      const cancelTimer = this.#world.after(timeoutMs, () => fail('does not respond'));
      signal?.addEventListener('abort', () => fail('was left'));
      const disconnect = process.whenDead(() => this.#world.after(delayMs, () => fail('died')));
      const respond = (work: () => void) => {
        if (!process.act()) return;
        this.#world.after(delayMs, () => {
          cancelTimer();
          disconnect();
          work();
        });
      };
      this.#world.after(delayMs, () =>
        process.run(() => {
          operation(member).then(
            (value) => respond(() => resolve(value)),
            (error) => respond(() => reject(error)),
          );
        }),
      );
    });
  }

  async *#watch(id: string, query: WatchQuery, { signal }: WatchOptions = {}): AsyncGenerator<WatchEvent, void> {
    const { process, member, stopping } = this.#machineOf(id);
    if (!process || !member || stopping) throw new RegistryError('service_unavailable', `${id} cannot be reached.`);
    const left = new AbortController();
    const events = member.registry.watch(query, { signal: left.signal })[Symbol.asyncIterator]();
    let end = () => {};
    const ended = new Promise<'ended'>((resolve) => {
      end = () => resolve('ended');
    });
    const disconnect = process.whenDead(end);
    signal?.addEventListener('abort', end);
    try {
      for (;;) {
        const next = await Promise.race([events.next(), ended]);
        if (signal?.aborted) return;
        if (next === 'ended') throw new RegistryError('outcome_unknown', `${id} broke the connection.`);
        if (next.done) return;
        yield next.value;
      }
    } finally {
      left.abort();
      disconnect();
      signal?.removeEventListener('abort', end);
    }
  }
}
