/** Promise 6: a call finds a working instance. */

import type { Service } from '../day.ts';
import type { Story } from '../story.ts';
import { deaths, type Truth } from '../truth.ts';
import { mostErrors } from './errors-bounded.ts';

/** docs/calls-reference.md states these limits. */
const maxAttempts = 3;
const maxAttemptsWithUnseen = 10;
const maxFailedRetries = 10;
const retriesPerSuccess = 0.1;

interface Attempt {
  readonly address: string;
  /** The label of the service whose program has got the request, if any has. */
  readonly arrivesAt: string | undefined;
  readonly status: number | undefined;
}

type Result = 'worked' | 'error' | 'failed' | 'unseen';

function resultOf({ arrivesAt, status }: Attempt): Result {
  if (!arrivesAt) return 'unseen';
  if (status === 200) return 'worked';
  return status === 500 ? 'error' : 'failed';
}

interface JudgedCall {
  readonly method: string;
  readonly atMs: number;
  /** The result of the caller's latest attempt at each address, when the call began. */
  readonly known: ReadonlyMap<string, Result>;
  readonly attempts: Attempt[];
}

interface JudgedCaller {
  readonly name: string;
  readonly service: Service;
  readonly host: string;
  readonly callsAtOnce: number;
}

/** Judges the calls of one process. */
export class CallsSucceed {
  readonly #truth: Truth;
  readonly #story: Story;
  readonly #caller: JudgedCaller;
  /** The address of each registration in the caller's view. */
  #registered: readonly string[] = [];
  /** Since when the caller may try each address. */
  #allowedSinceMs: ReadonlyMap<string, number> = new Map();
  readonly #latest = new Map<string, Result>();
  readonly #everFailed = new Set<string>();
  readonly #everAnswered500 = new Set<string>();
  /** The errors in a row at the only instance that fails. */
  #errors: { readonly address: string; readonly sinceMs: number; count: number } | undefined;
  #retriesLeft = maxFailedRetries;

  constructor(truth: Truth, story: Story, caller: JudgedCaller) {
    this.#truth = truth;
    this.#story = story;
    this.#caller = caller;
  }

  /** An address may have a new registration now, about which the caller knows nothing. */
  instancesChanged(registered: readonly string[]): void {
    this.#registered = registered;
    this.#latest.clear();
    this.#errors = undefined;
  }

  allow(addresses: readonly string[]): void {
    const sinceMsOf = (address: string) => this.#allowedSinceMs.get(address) ?? this.#truth.nowMs;
    this.#allowedSinceMs = new Map(addresses.map((address) => [address, sinceMsOf(address)]));
  }

  begin(method: string): JudgedCall {
    return { method, atMs: this.#truth.nowMs, known: new Map(this.#latest), attempts: [] };
  }

  sent(call: JudgedCall, address: string): void {
    const message = `${this.#nameOf(call)} tried ${address}, but may try only ${[...this.#allowedSinceMs.keys()]}`;
    this.#story.expect('6-wrong-instance', this.#allowedSinceMs.has(address), message);
  }

  ended(call: JudgedCall, attempt: Attempt): void {
    const { address, arrivesAt } = attempt;
    const { label, usesServe } = this.#caller.service;
    const [result, previous] = [resultOf(attempt), call.attempts.at(-1)];
    call.attempts.push(attempt);
    this.#latest.set(address, result);
    if (result === 'worked') this.#retriesLeft = Math.min(maxFailedRetries, this.#retriesLeft + retriesPerSuccess);
    else this.#everFailed.add(address);
    if (result === 'error') this.#everAnswered500.add(address);
    if (result === 'failed' && previous && resultOf(previous) === 'failed')
      this.#retriesLeft = Math.max(0, this.#retriesLeft - 1);
    if (usesServe && arrivesAt)
      this.#story.expect('6-wrong-service', arrivesAt === label, `${this.#nameOf(call)} was handled by ${arrivesAt}`);
    this.#judgeErrors(address, result);
  }

  judge(call: JudgedCall): void {
    const { method, atMs, known, attempts } = call;
    const results = attempts.map(resultOf);
    if (results.length === 1 && results[0] === 'worked') return;
    const told = `${this.#nameOf(call)} tried ${attempts.map((each) => `${each.address} (${resultOf(each)})`).join(', ')}`;
    const arrivals = attempts.filter(({ arrivesAt }) => arrivesAt);
    if (method === 'POST') this.#story.expect('6-sent-twice', arrivals.length <= 1, told);

    const working = [...this.#allowedSinceMs]
      .filter(([address, sinceMs]) => sinceMs <= atMs && this.#worksSince(address, atMs))
      .map(([address]) => address);
    if (working.length === 0) return;
    const message = `${told}, although ${working[0]} answers`;
    const last = results.at(-1);
    const isAtLimit = (counted: readonly Attempt[]) =>
      new Set(counted.map(({ address }) => address)).size >= maxAttempts;
    const hasOnlyPaused = isAtLimit(attempts) && working.every((address) => this.#mayBePaused(address));
    const hasNoAttempt = hasOnlyPaused || attempts.length >= maxAttemptsWithUnseen;
    if (results.includes('unseen')) this.#story.expect('6-unseen-lost', last !== 'unseen' || hasNoAttempt, message);
    if (method === 'POST') return;

    // The limit of attempts is no excuse for a caller that knew better.
    const knewBetter =
      working.some((address) => known.get(address) === 'worked' && !this.#mayBePaused(address)) &&
      attempts.slice(1).some(({ address }) => known.get(address) === 'unseen');
    const mayEnd = hasNoAttempt || (isAtLimit(arrivals) && !knewBetter) || this.#retriesLeft < 1;
    this.#story.expect('6-call-lost', last !== 'failed' || mayEnd, message);
  }

  #judgeErrors(address: string, result: Result): void {
    if (result === 'worked' && address !== this.#errors?.address) return;
    const { nowMs } = this.#truth;
    const siblings = [...this.#allowedSinceMs.keys()].filter((each) => each !== address);
    const doSiblingsWork =
      siblings.length > 0 && siblings.every((each) => this.#worksSince(each, nowMs) && !this.#mayBePaused(each));
    // Two registrations at one address look like two instances that fail.
    const isOneInstance = this.#registered.filter((each) => each === address).length === 1;
    if (result !== 'error' || !doSiblingsWork || !isOneInstance) {
      this.#errors = undefined;
      return;
    }
    if (this.#errors?.address !== address) this.#errors = { address, sinceMs: nowMs, count: 0 };
    const count = ++this.#errors.count;
    const withinMs = nowMs - this.#errors.sinceMs;
    const message = `${count} calls to ${this.#caller.name} got 500 from ${address} within ${Math.ceil(withinMs / 1_000)}s, although ${siblings} work`;
    this.#story.expect('6-errors-unbounded', count <= mostErrors(withinMs, this.#caller.callsAtOnce), message);
  }

  /** One success ends a pause, except that of an instance that has answered 500. */
  #mayBePaused(address: string): boolean {
    return (
      this.#everAnswered500.has(address) || (this.#everFailed.has(address) && this.#latest.get(address) !== 'worked')
    );
  }

  #worksSince(address: string, sinceMs: number): boolean {
    const { place, leftMs } = this.#truth.at(address);
    const faults = [
      ...this.#truth.faultsOf(this.#caller.host, this.#caller.service, sinceMs),
      ...(place?.hiddenFaults ?? []),
    ];
    if (faults.some(({ untilMs }) => untilMs > sinceMs)) return false;
    return leftMs === Infinity && place?.since(sinceMs, deaths).length === 0;
  }

  #nameOf({ method }: JudgedCall): string {
    return `a ${method} to ${this.#caller.name}`;
  }
}
