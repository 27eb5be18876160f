import type { ClientTransport, RemoteMember } from '../../../src/client/calls/member.ts';
import type { Member as RunningMember } from '../../../src/member/member.ts';
import type { AnyWatchEvent } from '../../../src/shared/model/results.ts';
import type { CallOptions, ClusterWatchQuery, MemberStatus, WatchOptions } from '../../../src/shared/model/service.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { Host } from '../hosts.ts';
import { never, type SimulatedProcess } from '../process.ts';
import { memberOver } from '../simulated-transport.ts';
import type { Link } from './link.ts';

const defaultTimeoutMs = 10_000;

type Running = Pick<Host, 'member' | 'process'>;

/** Connects the client core in one process with the members of one cluster, over a link that can fail. */
export class LinkTransport implements ClientTransport {
  readonly #caller: SimulatedProcess;
  readonly #link: Link;
  readonly #hosts: readonly Host[];
  readonly #heard: (event: AnyWatchEvent) => void;
  #silences = 0;

  /** @param heard is called for each event of a watch that reaches the caller */
  constructor(caller: SimulatedProcess, link: Link, hosts: readonly Host[], heard = (_: AnyWatchEvent) => {}) {
    this.#caller = caller;
    this.#link = link;
    this.#hosts = hosts;
    this.#heard = heard;
  }

  /** The watches that are open now deliver nothing more, as if their connections had died unnoticed. New calls work. */
  silenceWatches(): void {
    this.#silences++;
  }

  connect(address: string): RemoteMember {
    const host = this.#hosts.find(({ id }) => id === address);
    if (!host) throw new Error(`There is no host ${address}.`);
    return memberOver(
      (options, operation) => this.#call(host, options ?? {}, operation),
      (query, options) => this.#watch(host, query, options ?? {}),
      this.#caller.name,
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

  #call<T>(host: Host, options: CallOptions, operation: (member: RunningMember) => Promise<T>): Promise<T> {
    return this.#exchange(host, operation, options.signal, options.timeoutMs ?? defaultTimeoutMs);
  }

  /** The member sends the next event when the caller has asked for it, so the events cannot overtake each other. */
  async *#watch(host: Host, query: ClusterWatchQuery, options: WatchOptions): AsyncGenerator<AnyWatchEvent, void> {
    const { signal, consistency } = options;
    // A connection belongs to one life of the member's process.
    const running: Running = { member: host.member, process: host.process };
    const silences = this.#silences;
    const left = new AbortController();
    const leave = () => this.#link.send('requests', () => running.process?.run(() => left.abort()));
    const disconnect = this.#caller.whenDead(leave);
    let events: AsyncIterator<AnyWatchEvent> | undefined;
    const pull = async ({ registry }: RunningMember) => {
      events ??= registry.watch(query, { consistency, signal: left.signal })[Symbol.asyncIterator]();
      const next = await events.next();
      return silences === this.#silences ? next : never<typeof next>();
    };
    try {
      for (;;) {
        const next = await this.#exchange(running, pull, signal, null, events !== undefined);
        if (next.done) return;
        this.#heard(next.value);
        yield next.value;
      }
    } catch (error) {
      if (!signal?.aborted) throw error;
    } finally {
      disconnect();
      leave();
    }
  }

  /** @param isPushed whether the member responds without a request, as it does on an open stream */
  #exchange<T>(
    running: Running,
    operation: (member: RunningMember) => Promise<T>,
    signal: AbortSignal | undefined,
    timeoutMs: number | null,
    isPushed = false,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const end = (settle: () => void) => {
        cancelTimer?.();
        signal?.removeEventListener('abort', giveUp);
        settle();
      };
      const giveUp = () => end(() => reject(new RegistryError('outcome_unknown', 'No response came in time.')));
      const respond = (settle: () => void) => this.#link.send('responses', () => this.#caller.run(() => end(settle)));
      const arrive = () => {
        const { member, process } = running;
        if (!member || !process?.isAlive)
          return respond(() => reject(new RegistryError('service_unavailable', 'The connection was refused.')));
        const disconnect = process.whenDead(() => respond(giveUp));
        const finish = (settle: () => void) => {
          disconnect();
          if (process.isAlive) respond(settle);
        };
        process.run(() => {
          operation(member).then(
            (value) => finish(() => resolve(value)),
            (error) => finish(() => reject(error)),
          );
        });
      };
      const cancelTimer = timeoutMs === null ? null : this.#caller.clock.after(timeoutMs, giveUp);
      signal?.addEventListener('abort', giveUp);
      if (signal?.aborted) giveUp();
      else if (isPushed) arrive();
      else this.#link.send('requests', arrive);
    });
  }
}
