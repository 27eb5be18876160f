/** Promise 6: a call finds a working instance. */

import type { Fleet } from '../fleet.ts';
import { deaths } from '../truth.ts';

/** docs/calls.md states these limits. */
const mostAttempts = 3;
const mostFailedRetries = 10;
const retriesPerSuccess = 0.1;

export interface Attempt {
  readonly address: string;
  readonly outcome: string;
}

interface Start {
  readonly method: string;
  readonly atMs: number;
  /** The addresses that the call may try, each with the outcome of the caller's latest attempt there. */
  readonly allowed: ReadonlyMap<string, string | undefined>;
}

/** Judges the calls of one process. */
export class CallsSucceed {
  readonly #fleet: Fleet;
  readonly #name: string;
  readonly #host: string;
  readonly #latest = new Map<string, string>();
  #retriesLeft = mostFailedRetries;

  constructor(fleet: Fleet, name: string, host: string) {
    this.#host = host;
    this.#fleet = fleet;
    this.#name = name;
  }

  /** An address may have a new registration now, about which the caller knows nothing. */
  instancesChanged(): void {
    this.#latest.clear();
  }

  begin(method: string, addresses: readonly string[]): Start {
    const allowed = new Map(addresses.map((address) => [address, this.#latest.get(address)]));
    return { method, atMs: this.#fleet.truth.nowMs, allowed };
  }

  /** @param previous the attempt of the same call that this one repeats */
  note({ address, outcome }: Attempt, previous: Attempt | undefined): void {
    this.#latest.set(address, outcome);
    if (outcome === 'worked') this.#retriesLeft = Math.min(mostFailedRetries, this.#retriesLeft + retriesPerSuccess);
    if (outcome === 'failed' && previous?.outcome === 'failed') this.#retriesLeft = Math.max(0, this.#retriesLeft - 1);
  }

  judge({ method, atMs, allowed }: Start, attempts: readonly Attempt[]): void {
    const { story } = this.#fleet;
    const told = `a ${method} to ${this.#name} tried ${attempts.map((each) => `${each.address} (${each.outcome})`).join(', ')}`;
    const staysAllowed = attempts.every(({ address }) => allowed.has(address));
    story.expect('6-wrong-instance', staysAllowed, `${told}, but may try only ${[...allowed.keys()]}`);
    if (attempts[0]?.outcome === 'worked') return;

    const arrivals = attempts.filter(({ outcome }) => outcome !== 'unreached').length;
    if (method === 'POST') story.expect('6-sent-twice', arrivals <= 1, told);
    const last = attempts.at(-1)?.outcome;
    const working = [...allowed.keys()].filter((address) => this.#worksSince(address, atMs));
    if (working.length === 0 || (last === 'failed' && method === 'POST')) return;

    // The limit of attempts is no excuse for a caller that knew better.
    const knewBetter =
      working.some((address) => allowed.get(address) === 'worked') &&
      attempts.slice(1).some(({ address }) => allowed.get(address) === 'unreached');
    const hasNoAttempt = new Set(attempts.map(({ address }) => address)).size >= mostAttempts && !knewBetter;
    const hasNoRetry = last === 'failed' && this.#retriesLeft < 1;
    const holds = last === 'worked' || hasNoAttempt || hasNoRetry;
    story.expect('6-call-lost', holds, `${told}, although ${working[0]} answers`);
  }

  #worksSince(address: string, sinceMs: number): boolean {
    const { place, leftMs } = this.#fleet.truth.at(address);
    if (this.#fleet.truth.isWalled(this.#host, sinceMs) || place?.hiddenFaults.some(({ untilMs }) => untilMs > sinceMs))
      return false;
    return leftMs === Infinity && place?.since(sinceMs, deaths).length === 0;
  }
}
