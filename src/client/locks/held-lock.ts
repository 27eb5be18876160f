import { errorText } from '../../shared/base/text/error-text.ts';
import { printable } from '../../shared/base/text/printable.ts';
import type { ClaimRecord } from '../../shared/replicated/locks/locks.ts';
import type { Facilities } from '../calls/facilities.ts';
import type { KeptClaim } from './kept-claim.ts';
import { Tenure } from './tenure.ts';

/**
 * A lock that this program has acquired. The client renews it until `release` or the end of an `await using` block. Its
 * timers keep the process alive until then.
 */
export class HeldLock implements AsyncDisposable {
  readonly name: string;
  /** Each grant gets a greater token. Send it with your writes, so that their receiver can refuse a former holder. */
  readonly fencingToken: number;
  /** This function is called when a renewal has been acknowledged. @internal */
  onRenewed: () => void = () => {};
  readonly #claim: KeptClaim;
  readonly #tenure: Tenure;
  readonly #released: () => void;
  #releasing: Promise<boolean> | null = null;

  /** @internal */
  constructor(claim: KeptClaim, record: ClaimRecord, facilities: Facilities, released: () => void) {
    this.name = record.name;
    this.fencingToken = Number(record.fencing_token);
    this.#claim = claim;
    this.#released = released;
    this.#tenure = new Tenure(`The lock "${record.name}"`, record.ttl * 1_000, claim.renewedAtMs, facilities);
    this.#tenure.signal.addEventListener('abort', () => claim.stop());
    claim.onNews = () => this.#takeNews();
  }

  /** This signal is aborted when the lock is lost or released, or the client is closed. Stop your work then. */
  get signal(): AbortSignal {
    return this.#tenure.signal;
  }

  /** Whether the program may still act as the holder. The value is also right directly after a pause of the process. */
  get isHeld(): boolean {
    return this.#tenure.isHeld;
  }

  /** The milliseconds since the last acknowledged renewal was sent. @internal */
  get ageMs(): number {
    return this.#tenure.ageMs;
  }

  /** Why the latest renewal failed, or `null` if it succeeded. @internal */
  get renewalProblem(): string | null {
    return this.#claim.failure ? errorText(this.#claim.failure) : null;
  }

  /**
   * Gives the lock to the next client. Call it after your work has stopped, even if the lock was lost. It never throws,
   * takes at most 3 s, and may be called more than once.
   * @returns false if no member has confirmed the release. The lock is then free when its ttl is over
   */
  release(): Promise<boolean> {
    this.#tenure.end();
    this.#releasing ??= this.#claim.release().finally(this.#released);
    return this.#releasing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  /** Tells the program to stop its work, without releasing the lock yet. @internal */
  lose(why: string): void {
    this.#tenure.lose(why);
  }

  #takeNews(): void {
    const { hasEnded, record, renewedAtMs } = this.#claim;
    const byWhom = record?.revoked_by ? ` by ${printable(record.revoked_by)}` : '';
    if (hasEnded)
      this.lose(record?.state === 'revoked' ? `it was revoked${byWhom}` : 'the registry has ended its lease');
    this.#tenure.renewed(renewedAtMs);
    if (this.isHeld) this.onRenewed();
  }
}
