import type { Facilities } from '../../client/calls/facilities.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { nodeHeartbeatSeconds } from '../../shared/model/nodes/node-times.ts';
import type { HeartbeatsResult } from '../../shared/model/results.ts';
import type { HeartbeatTarget } from '../../shared/replicated/records.ts';
import { type MemberCalls, RefusalError } from './member-calls.ts';
import type { HostProblems } from './problems.ts';

export interface Lease {
  readonly target: HeartbeatTarget;
  readonly token: string | undefined;
}

export interface HeartbeatEvents {
  leases(): readonly Lease[];
  /** A round of heartbeats begins. */
  onBeat(): void;
  /** The members do not have the instance, or have it with another lease. */
  onLost(target: HeartbeatTarget): void;
  /** The members refuse the token of the instance's heartbeats. */
  onRefused(target: HeartbeatTarget): void;
  /** A member has responded after a time in which none did. */
  onReconnected(): void;
}

/** A batch is sent even if earlier batches of its token have no response yet, but only up to this number. */
const maxPendingBatches = 4;

/** Renews all instances of the host, in one batch for each token. No batch waits for another batch or for other work. */
export class HostHeartbeats {
  readonly #members: MemberCalls;
  readonly #facilities: Facilities;
  readonly #problems: HostProblems;
  readonly #events: HeartbeatEvents;
  readonly #pending = new Map<string | undefined, number>();
  #cancel = () => {};
  #ending = new AbortController();

  constructor(members: MemberCalls, facilities: Facilities, problems: HostProblems, events: HeartbeatEvents) {
    this.#members = members;
    this.#facilities = facilities;
    this.#problems = problems;
    this.#events = events;
  }

  start(): void {
    this.#ending = new AbortController();
    // The first interval is random, so that agents that started together do not stay in step.
    this.#beat(this.#facilities.random());
  }

  stop(): void {
    this.#cancel();
    this.#ending.abort();
  }

  /** Ends the batches that are still trying to reach a member, because they name an instance that is outdated now. */
  recall(): void {
    if (this.#ending.signal.aborted) return;
    this.#ending.abort();
    this.#ending = new AbortController();
    if (this.#pending.size > 0) this.#sendAll();
  }

  #beat(intervals: number): void {
    this.#cancel = this.#facilities.after(intervals * nodeHeartbeatSeconds * 1_000, () => this.#beat(1));
    this.#events.onBeat();
    this.#sendAll();
  }

  #sendAll(): void {
    const batches = new Map<string | undefined, HeartbeatTarget[]>();
    for (const { token, target } of this.#events.leases()) batches.set(token, [...(batches.get(token) ?? []), target]);
    for (const [token, targets] of batches) void this.#send(token, targets);
  }

  async #send(token: string | undefined, instances: readonly HeartbeatTarget[]): Promise<void> {
    if ((this.#pending.get(token) ?? 0) >= maxPendingBatches) return;
    const { signal } = this.#ending;
    const topic = `heartbeats ${token}`;
    const refused = (services: readonly { readonly name: string }[], cause: string) => {
      const fields = { services: [...new Set(services.map(({ name }) => name))], cause };
      this.#problems.begin(topic, 'the members refuse heartbeats, so these services will become critical', fields);
    };
    this.#count(token, 1);
    try {
      const request = { method: 'POST', path: '/v1/heartbeats', token, body: { instances }, signal } as const;
      const { failed } = await this.#members.send<HeartbeatsResult>({ ...request, isUrgent: true });
      if (signal.aborted) return;
      this.#noteContact();
      const others = failed.filter(({ name, id, error }) => {
        const target = instances.find((each) => each.name === name && each.id === id);
        const isLost = ['service_not_found', 'service_gone', 'lease_mismatch'].includes(error);
        if (target && isLost) this.#events.onLost(target);
        if (target && error === 'forbidden') this.#events.onRefused(target);
        return !isLost;
      });
      if (others[0]) refused(others, others[0].message);
      else this.#problems.end(topic, 'the members accept the heartbeats again');
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof RefusalError) {
        this.#noteContact();
        if (error.isOfToken) for (const target of instances) this.#events.onRefused(target);
        return refused(instances, error.message);
      }
      this.#members.isCutOff = true;
      this.#problems.begin('contact', 'no member accepts the heartbeats of this node', { cause: errorText(error) });
    } finally {
      this.#count(token, -1);
    }
  }

  #noteContact(): void {
    if (!this.#members.isCutOff) return;
    this.#members.isCutOff = false;
    this.#problems.end('contact', 'a member responds again');
    this.#events.onReconnected();
  }

  #count(token: string | undefined, change: number): void {
    const count = (this.#pending.get(token) ?? 0) + change;
    if (count === 0) this.#pending.delete(token);
    else this.#pending.set(token, count);
  }
}
