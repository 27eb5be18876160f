import type { NodeId } from '../../consensus/raft/types.ts';
import type { ChecksConfirmed, ConfirmChecks } from '../../consensus/transport/transport.ts';
import { asOutput } from '../../shared/model/checks/probe-results.ts';
import { type CheckResult, checkStatuses } from '../../shared/replicated/checks/checks.ts';
import type { MemberContext } from '../context/member-context.ts';

/** Names a check by its place in the state. Members exchange no targets, so no member can tell another where to connect. */
export interface CheckPlace {
  readonly leaseId: number;
  readonly position: number;
}

/** The time that a question and its response may take in addition to the probe, including their wait for the next tick. */
const travelMs = 2_000;

/** The status in a response without a result. It is part of the protocol between members. */
const noStatus = '';

/**
 * Asks other members to probe a check, and probes for them when they ask. A member asks when a failure needs a confirmation,
 * and when its own probe has no result. Questions and responses are collected, and sent once per tick.
 */
export class Confirmations {
  readonly #context: MemberContext;
  readonly #probe: (place: CheckPlace) => Promise<CheckResult | null>;
  readonly #waiting = new Map<number, { readonly untilMs: number; end(result: CheckResult | null): void }>();
  readonly #questions = new Map<NodeId, ConfirmChecks['checks'][number][]>();
  readonly #results = new Map<NodeId, ChecksConfirmed['results'][number][]>();
  /** The first question sets this to a random start, so that a response to an earlier process of this member matches nothing. */
  #nextId = 0;

  constructor(context: MemberContext, probe: (place: CheckPlace) => Promise<CheckResult | null>) {
    this.#context = context;
    this.#probe = probe;
  }

  /** @returns the status `unknown` if the member has no result, and `null` if it does not respond in time */
  ask(member: NodeId, { leaseId, position }: CheckPlace, timeoutMs: number): Promise<CheckResult | null> {
    this.#nextId ||= this.#context.facilities.random.integer(2 ** 20) * 2 ** 32 + 1;
    const id = this.#nextId++;
    addTo(this.#questions, member, { id, leaseId, position });
    return new Promise((end) => this.#waiting.set(id, { untilMs: this.#context.nowMs() + timeoutMs + travelMs, end }));
  }

  receive(from: NodeId, message: ConfirmChecks | ChecksConfirmed): void {
    if (message.type === 'checks-confirmed') {
      for (const { id, status: sent, output } of message.results) {
        const status = checkStatuses.find((each) => each === sent) ?? 'unknown';
        this.#end(id, { status, output: asOutput(output) });
      }
      return;
    }
    for (const { id, ...place } of message.checks) {
      void this.#probe(place).then((result) => {
        const status = result && result.status !== 'unknown' ? result.status : noStatus;
        addTo(this.#results, from, { id, status, output: result?.output ?? '' });
      });
    }
  }

  tick(): void {
    for (const [to, checks] of this.#questions) this.#context.send(to, { type: 'confirm-checks', checks });
    for (const [to, results] of this.#results) this.#context.send(to, { type: 'checks-confirmed', results });
    this.#questions.clear();
    this.#results.clear();
    const nowMs = this.#context.nowMs();
    for (const [id, { untilMs }] of this.#waiting) if (nowMs >= untilMs) this.#end(id, null);
  }

  #end(id: number, result: CheckResult | null): void {
    this.#waiting.get(id)?.end(result);
    this.#waiting.delete(id);
  }
}

function addTo<T>(lists: Map<NodeId, T[]>, member: NodeId, element: T): void {
  const list = lists.get(member);
  if (list) list.push(element);
  else lists.set(member, [element]);
}
