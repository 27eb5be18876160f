import { createHash } from 'node:crypto';
import type { NodeId } from '../../../../src/consensus/raft/types.ts';
import { type DiskKind, type Facts, type Input, ids, Member } from './member.ts';
import { Numbering } from './tables.ts';

export interface Transition {
  readonly state: number;
  /** Each message has the position of its receiver in `ids`, and the number of the input that delivers it. */
  readonly sent: readonly { readonly to: number; readonly input: number }[];
  readonly readIndex: number | null;
}

interface MemberState {
  readonly facts: Facts;
  readonly diskKind: DiskKind;
  /** The inputs that bring a new member into this state. A core has closures, so it is replayed instead of copied. */
  readonly path: readonly Input[];
  readonly transitions: Map<number, Transition | null>;
}

/**
 * Numbers the states of single members, and remembers their transitions. Many states of a cluster share the state of a
 * member, so the real code runs only for a small part of the search's steps.
 */
export class Automaton {
  readonly inputs = new Numbering<Input>();
  readonly #states = new Numbering<MemberState>();

  start(id: NodeId, diskKind: DiskKind): number {
    return this.#numberOf(new Member(id, diskKind), diskKind, []);
  }

  facts(state: number | undefined): Facts {
    return this.#states.at(state).facts;
  }

  /** Works like `Member.handle`, with the numbers of a state and of an input. */
  next(state: number | undefined, input: number): Transition | null {
    const from = this.#states.at(state);
    let transition = from.transitions.get(input);
    if (transition === undefined) {
      transition = this.#compute(from, this.inputs.at(input));
      from.transitions.set(input, transition);
    }
    return transition;
  }

  #compute({ facts, diskKind, path }: MemberState, input: Input): Transition | null {
    const member = new Member(facts.id, diskKind);
    for (const earlier of path) member.handle(earlier);
    const output = member.handle(input);
    if (output === null) return null;
    const sent = output.messages.map((message) => ({
      to: ids.indexOf(message.to),
      input: this.inputs.numberOf({ kind: 'receive', message }),
    }));
    return { state: this.#numberOf(member, diskKind, [...path, input]), sent, readIndex: output.readIndex };
  }

  #numberOf(member: Member, diskKind: DiskKind, path: readonly Input[]): number {
    const key = createHash('sha256').update(member.fingerprint()).digest('base64');
    return this.#states.numberOf({ facts: member.facts(), diskKind, path, transitions: new Map() }, key);
  }
}
