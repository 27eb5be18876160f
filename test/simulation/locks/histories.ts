import type { ClaimRecord } from '../../../src/shared/replicated/locks/locks.ts';
import { claimTtl } from '../../../src/shared/replicated/locks/locks.ts';
import { checkHistory } from '../../linearizability/checker.ts';
import type { Model } from '../../linearizability/model.ts';
import { type LockInput, type LockOutput, locksModel } from '../../linearizability/models/locks.ts';
import { type RegisterInput, type RegisterOutput, registerModel } from '../../linearizability/models/register.ts';
import { HistoryRecorder } from '../../linearizability/recorder.ts';
import { describeResult } from '../../linearizability/timeline.ts';
import { type ClientSurroundings, isFailure, type Reply } from './surroundings.ts';

/** After this many operations or unknown outcomes, the clients turn to a new name, which keeps each search short. */
const most = { operations: 60, unknowns: 3 };

/** The operations on one kind of object. All clients use the same object at a time, so that their requests conflict. */
export class SharedHistory<State, Input, Output> {
  readonly recorder: HistoryRecorder<Input, Output>;
  readonly model: Model<State, Input, Output>;
  responses = 0;
  #current = { number: 0, operations: 0, unknowns: 0 };

  constructor(model: Model<State, Input, Output>, nowMs: () => number) {
    this.model = model;
    this.recorder = new HistoryRecorder(nowMs);
  }

  /** The name of the object to use next. */
  take(): string {
    const { number, operations, unknowns } = this.#current;
    if (operations >= most.operations || unknowns >= most.unknowns)
      this.#current = { number: number + 1, operations: 0, unknowns: 0 };
    this.#current.operations++;
    return `shared-${this.#current.number}`;
  }

  async record<T>(client: string, input: Input, send: () => Reply<T>, outputOf: (value: T) => Output): Reply<T> {
    const current = this.#current;
    const call = this.recorder.call(client, input);
    const reply = await send();
    if (!isFailure(reply)) {
      this.responses++;
      call.returned(outputOf(reply));
    } else if (reply === 'rejected') call.failed();
    else {
      if (!this.model.isRead(input)) current.unknowns++;
      call.unknown();
    }
    return reply;
  }

  check(violate: ClientSurroundings['violate']): void {
    const result = checkHistory(this.recorder.history(), this.model);
    if (result.verdict !== 'linearizable') violate('linearizability', describeResult(result, this.model));
  }
}

/**
 * Sends random operations on keys and locks, and records them for the history checker. Every write of a key has a value
 * of its own. So a key is a register, and a `cas` with the index of a value is a compare-and-set from that value.
 */
export class Histories {
  readonly keys: SharedHistory<string | number | boolean | null, RegisterInput, RegisterOutput>;
  readonly locks: SharedHistory<ReturnType<typeof locksModel.initial>, LockInput, LockOutput>;
  readonly #surroundings: ClientSurroundings;
  /** What each client has read last. */
  readonly #seen = new Map<string, { readonly key: string; readonly value: string | null; readonly index: number }>();
  #values = 0;

  constructor(surroundings: ClientSurroundings) {
    this.#surroundings = surroundings;
    this.keys = new SharedHistory(registerModel, surroundings.nowMs);
    this.locks = new SharedHistory(locksModel, surroundings.nowMs);
  }

  check(): void {
    for (const history of [this.keys, this.locks]) history.check(this.#surroundings.violate);
  }

  async useKey(client: string): Promise<void> {
    const { calls, random } = this.#surroundings;
    const { keys } = this;
    const key = keys.take();
    const value = `value-${this.#values++}`;
    const outputOf = (isDone: boolean): RegisterOutput => ({ type: isDone ? 'ok' : 'other' });
    const verb = random.pick(['get', 'get', 'get', 'set', 'cas', 'cas', 'delete'] as const);
    if (verb === 'set')
      await keys.record(client, { type: 'write', key, value }, () => calls.setKey(key, value), outputOf);
    else if (verb === 'delete')
      await keys.record(client, { type: 'write', key, value: null }, () => calls.deleteKey(key), outputOf);
    else if (verb === 'cas') {
      const seen = this.#seen.get(client);
      const { value: from, index } = seen?.key === key ? seen : { value: null, index: 0 };
      const input = { type: 'compare-and-set', key, from, to: value } as const;
      await keys.record(client, input, () => calls.setKey(key, value, index), outputOf);
    } else {
      const found = await keys.record(
        client,
        { type: 'read', key },
        () => calls.readKey(key),
        (entry) => ({ type: 'value', value: entry?.value ?? null }),
      );
      if (!isFailure(found)) this.#seen.set(client, { key, value: null, index: 0, ...found });
    }
  }

  /** The claims have the longest TTL, so none expires while its lock is in use. */
  async useLock(client: string): Promise<void> {
    const { calls, random } = this.#surroundings;
    const { locks } = this;
    const lock = locks.take();
    const claim = `${client}-of-${lock}`.padEnd(16, '_');
    const verb = random.pick(['claim', 'claim', 'try', 'read', 'renew', 'release', 'release'] as const);
    if (verb === 'claim' || verb === 'try') {
      const queue = verb === 'claim';
      const send = () => calls.claim(lock, claim, claimTtl.max, queue);
      await locks.record(client, { type: 'claim', lock, claim, queue }, send, outputOfClaim);
    } else if (verb === 'release') {
      const outputOf = (isReleased: boolean): LockOutput => ({ type: isReleased ? 'released' : 'absent' });
      await locks.record(client, { type: 'release', lock, claim }, () => calls.releaseClaim(lock, claim), outputOf);
    } else {
      const send = () => (verb === 'read' ? calls.readClaim(lock, claim) : calls.renewClaim(lock, claim));
      await locks.record(client, { type: 'look', lock, claim }, send, outputOfClaim);
    }
  }
}

/** Nobody revokes these locks, so the state `revoked` becomes an output that the model rejects. */
function outputOfClaim(record: ClaimRecord | null): LockOutput {
  if (!record) return { type: 'absent' };
  if (record.state === 'waiting') return { type: 'waiting', ahead: record.ahead };
  return record.state === 'refused' ? { type: 'refused' } : { type: 'held', token: record.fencing_token ?? 0 };
}
