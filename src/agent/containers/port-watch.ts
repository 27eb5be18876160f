import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import { containerStarting } from '../../shared/replicated/nodes/engine-check.ts';
import type { CheckOutcome } from '../services/check-runner.ts';
import type { PublishedPort } from './addresses.ts';
import { isListening, type PortAccess } from './listening-test.ts';
import { containerRunning } from './states.ts';

const restingMs = 10_000;

/** The pause between tests of a closed port is a fifth of the time for which it has been closed, but at least this. */
const eagerMs = 250;

/** A port that has worked must be closed in two tests this far apart, so that a reload of its program costs no traffic. */
const confirmMs = 1_000;

/** A new container counts as starting for this long. Afterwards, its result names the closed port. */
const startingMs = 5_000;

export interface WatchParts {
  readonly facilities: Facilities;
  readonly ports: PortAccess;
}

/** Tests an unchecked or guessed port during one run of a container, and has the result of that container. */
export class PortWatch {
  readonly port: PublishedPort;
  /** Identifies the container and its start. */
  readonly run: string;
  readonly #closed: CheckOutcome;
  readonly #ending = new AbortController();
  #result: CheckOutcome;
  #hasDirectRoute = true;

  /** @param before the result that this run has had so far, whose effect on traffic lasts until tests contradict it */
  constructor(port: PublishedPort, run: string, before: CheckOutcome) {
    this.port = port;
    this.run = run;
    const output = port.isGuess
      ? `The agent cannot connect to port ${port.inside} from EXPOSE. If the program runs, set manifest.port`
      : `The container accepts no connections on port ${port.inside}`;
    this.#closed = { status: 'critical', output };
    if (before.status !== 'critical') this.#result = containerRunning;
    else this.#result = before.output === this.#closed.output ? this.#closed : containerStarting;
  }

  get result(): CheckOutcome {
    return this.#result;
  }

  /** Runs until `end`, and never rejects. */
  async follow({ facilities, ports }: WatchParts, onChange: (result: CheckOutcome) => void): Promise<void> {
    const { signal } = this.#ending;
    let isReachable = this.#result === this.#closed;
    let closedAtMs: number | undefined;
    while (!signal.aborted) {
      const listens = await this.#listens(ports, isReachable);
      if (signal.aborted) return;
      const [before, nowMs] = [this.#result, facilities.monotonicMs()];
      let pauseMs = restingMs;
      if (listens !== false) {
        isReachable ||= listens === true;
        closedAtMs = undefined;
        this.#result = containerRunning;
      } else if (before === containerRunning && closedAtMs === undefined) {
        closedAtMs = nowMs;
        if (isReachable) pauseMs = confirmMs;
      } else {
        closedAtMs ??= nowMs;
        if (before === containerRunning || nowMs - closedAtMs >= startingMs) this.#result = this.#closed;
        pauseMs = Math.min(Math.max((nowMs - closedAtMs) / 5, eagerMs), restingMs);
      }
      if (this.#result !== before) onChange(this.#result);
      await sleep(facilities, pauseMs, signal);
    }
  }

  /** A working container is tested at its own address if the agent has a route to it, because no proxy stands there. */
  async #listens(ports: PortAccess, isReachable: boolean): Promise<boolean | null> {
    const direct = isReachable && this.#result === containerRunning && this.#hasDirectRoute && this.port.direct;
    if (direct && (await ports.test(direct, false)) === 'open') return true;
    const listens = await isListening(this.port, ports, isReachable);
    // A test without a verdict leaves a guess in traffic only if an earlier test has confirmed the guess.
    if (this.port.isGuess) return listens ?? (isReachable && this.#result === containerRunning);
    if (direct && listens) this.#hasDirectRoute = false;
    return listens;
  }

  end(): void {
    this.#ending.abort();
  }
}
