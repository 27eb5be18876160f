import type { HeartbeatFailure } from '../../shared/model/results.ts';
import { isErrorCode, RegistryError } from '../../shared/replicated/errors.ts';
import type { HeartbeatTarget } from '../../shared/replicated/records.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';

/** The size of a batch stays well below the 5,000 heartbeats that members accept in one request. */
const maxBatch = 1_000;

/**
 * The next batch waits at most this long for the previous one. A member that hangs can take seconds, which short leases
 * do not have.
 */
const maxWaitMs = 250;

interface Beat {
  readonly target: HeartbeatTarget;
  readonly timeoutMs: number;
  resolve(): void;
  reject(error: unknown): void;
}

/**
 * Sends the heartbeats of all instances of one client in few requests. Heartbeats that become due during a request form
 * the next batch.
 */
export class HeartbeatSender {
  readonly #calls: Pick<RegistryCalls, 'heartbeats' | 'facilities'>;
  #waiting: Beat[] = [];
  #isSending = false;

  constructor(calls: Pick<RegistryCalls, 'heartbeats' | 'facilities'>) {
    this.#calls = calls;
  }

  /** @throws RegistryError the registry's own, or `service_unavailable` if no member responded within `timeoutMs` */
  renew(target: HeartbeatTarget, timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ target, timeoutMs, resolve, reject });
      if (!this.#isSending) void this.#send();
    });
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    // Heartbeats that are due at the same moment go together.
    await Promise.resolve();
    while (this.#waiting.length > 0) await this.#responseOrDelay(this.#sendBatch(this.#takeBatch()));
    this.#isSending = false;
  }

  #responseOrDelay(sent: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const cancelTimer = this.#calls.facilities.after(maxWaitMs, resolve);
      void sent.then(() => {
        cancelTimer();
        resolve();
      });
    });
  }

  /** Never rejects. */
  async #sendBatch(batch: readonly Beat[]): Promise<void> {
    try {
      const timeoutMs = Math.min(...batch.map((beat) => beat.timeoutMs));
      const { failed } = await this.#calls.heartbeats(
        batch.map(({ target }) => target),
        { timeoutMs },
      );
      settle(batch, failed);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
  }

  /** A response names instances and not leases, so a batch contains each instance only once. */
  #takeBatch(): readonly Beat[] {
    const batch = new Map<string, Beat>();
    const rest: Beat[] = [];
    for (const beat of this.#waiting) {
      const key = keyOf(beat.target);
      if (batch.size < maxBatch && !batch.has(key)) batch.set(key, beat);
      else rest.push(beat);
    }
    this.#waiting = rest;
    return [...batch.values()];
  }
}

function keyOf({ name, id }: HeartbeatTarget | HeartbeatFailure): string {
  return `${name}/${id}`;
}

function settle(batch: readonly Beat[], failed: readonly HeartbeatFailure[]): void {
  const failures = new Map(failed.map((failure) => [keyOf(failure), failure]));
  for (const { target, resolve, reject } of batch) {
    const failure = failures.get(keyOf(target));
    if (!failure) resolve();
    else reject(new RegistryError(isErrorCode(failure.error) ? failure.error : 'internal_error', failure.message));
  }
}
