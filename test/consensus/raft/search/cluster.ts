import type { NodeId } from '../../../../src/consensus/raft/types.ts';
import { Automaton } from './automaton.ts';
import { type Action, type DiskKind, ids } from './member.ts';
import { checkDisks, type History, noHistory, observe } from './observer.ts';
import { Numbering, Queues } from './tables.ts';

/** With `miss`, a member loses a message that was sent to it. With `report`, it tells a peer how far it has the log. */
type Kind = Action | 'miss' | 'report';

export interface Budget {
  /** The disks that are not `fast`. */
  readonly disks: Readonly<Record<NodeId, DiskKind>>;
  /** How often each kind of event may happen in total. Deliveries of messages and ends of writes have no limit. */
  readonly events: Readonly<Partial<Record<Kind, number>> & { read?: 1 }>;
  /** The kinds of events that happen only at some members. */
  readonly onlyAt?: Readonly<Partial<Record<Kind, readonly NodeId[]>>>;
}

export interface ClusterEvent {
  /** Describes the event, before it happens. */
  describe(): string;
  /**
   * Changes the cluster's state. Returns false, and changes nothing, if the event is impossible.
   * @throws Error if the event breaks a rule
   */
  happen(): boolean;
}

const members = [...ids.keys()];
const peersOf = (member: number): number[] => members.filter((peer) => peer !== member);
const linkAt = (from: number, to: number): number => ids.length + from * (ids.length - 1) + (to > from ? to - 1 : to);
const historyAt = ids.length ** 2;
const budgetAt = historyAt + 1;

/** Three members, with links that keep the order of messages. At first, `a` leads term 1, and nothing is under way. */
export class Cluster {
  /** The whole state: a number for each member, for each link and for the history, and then the rest of the budget. */
  readonly state: Int32Array;
  readonly events: readonly ClusterEvent[];
  readonly #automaton = new Automaton();
  readonly #queues = new Queues();
  readonly #histories = new Numbering<History>();
  readonly #read = this.#automaton.inputs.numberOf({ kind: 'read' });

  constructor({ disks, events, onlyAt = {} }: Budget) {
    const kinds = Object.keys(events) as Kind[];
    this.state = new Int32Array(budgetAt + kinds.length);
    this.state.set(ids.map((id) => this.#automaton.start(id, disks[id] ?? 'fast')));
    this.state[historyAt] = this.#histories.numberOf(noHistory);
    this.state.set(Object.values(events), budgetAt);
    // Writes come first, so that no disk lags in the first election. A failure in that election would have no trace.
    const unlimited = [
      ...members.map((member) => this.#action(member, 'store')),
      ...members.flatMap((member) => peersOf(member).map((peer) => this.#arrival(peer, member, 'receive'))),
    ];
    const limited = kinds.flatMap((kind, row) =>
      (onlyAt[kind] ?? ids)
        .flatMap((id) => this.#eventsOf(ids.indexOf(id), kind))
        .map((event) => this.#limit(event, row)),
    );
    this.events = [...unlimited, ...limited];
    let isBusy = this.#action(0, 'timeout').happen();
    while (isBusy) isBusy = unlimited.some((event) => event.happen());
  }

  get isBudgetSpent(): boolean {
    return this.state.every((left, at) => at < budgetAt || left === 0);
  }

  #eventsOf(member: number, kind: Kind): readonly ClusterEvent[] {
    if (kind === 'miss') return peersOf(member).map((peer) => this.#arrival(peer, member, kind));
    if (kind === 'report') return peersOf(member).map((peer) => this.#report(member, peer));
    return [this.#action(member, kind)];
  }

  #limit({ describe, happen }: ClusterEvent, row: number): ClusterEvent {
    return {
      describe,
      happen: () => {
        const left = this.state[budgetAt + row];
        if (!left || !happen()) return false;
        this.state[budgetAt + row] = left - 1;
        return true;
      },
    };
  }

  #action(member: number, kind: Action | 'store'): ClusterEvent {
    const input = this.#automaton.inputs.numberOf({ kind });
    return { describe: () => `${ids[member]}: ${kind}`, happen: () => this.#step(member, input) };
  }

  #arrival(from: number, to: number, kind: 'receive' | 'miss'): ClusterEvent {
    const link = linkAt(from, to);
    return {
      describe: () => {
        const input = this.#automaton.inputs.at(this.#queues.first(this.state[link]));
        if (input.kind !== 'receive') throw new Error(`A link holds the input "${input.kind}" instead of a message.`);
        const { message } = input;
        const mark = 'unsynced' in message && message.unsynced ? 'unsynced ' : '';
        return `${message.to}: ${kind} ${mark}${message.type} of ${message.from} in term ${message.term}`;
      },
      happen: () => {
        const input = this.#queues.first(this.state[link]);
        if (input === undefined) return false;
        this.state[link] = this.#queues.withoutFirst(this.state[link]);
        return kind === 'miss' || this.#step(to, input);
      },
    };
  }

  #report(from: number, to: number): ClusterEvent {
    const inputs: number[] = [];
    return {
      describe: () => `${ids[from]}: report to ${ids[to]}`,
      happen: () => {
        const { id, reportedIndex: index } = this.#automaton.facts(this.state[from]);
        inputs[index] ??= this.#automaton.inputs.numberOf({ kind: 'report', from: id, index });
        return this.#step(to, inputs[index]);
      },
    };
  }

  #step(member: number, input: number): boolean {
    const { state } = this;
    const transition = this.#automaton.next(state[member], input);
    if (transition === null) return false;
    const { stored } = this.#automaton.facts(state[member]);
    state[member] = transition.state;
    for (const sent of transition.sent) {
      const link = linkAt(member, sent.to);
      state[link] = this.#queues.with(state[link], sent.input);
    }
    const facts = this.#automaton.facts(transition.state);
    const before = this.#histories.at(state[historyAt]);
    const begun = input === this.#read ? { ...before, appliedBeforeRead: before.applied.length } : before;
    const history = observe(begun, facts, transition.readIndex);
    if (history !== before) state[historyAt] = this.#histories.numberOf(history);
    if (history !== before || facts.stored !== stored)
      checkDisks(
        history,
        members.map((each) => this.#automaton.facts(state[each])),
      );
    return true;
  }
}
