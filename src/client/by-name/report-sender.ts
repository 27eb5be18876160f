import type { CallFailure, CallReport, InstanceCalls } from '../../shared/model/causes/call-reports.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

/** What 0.5.0 has reported in place of the kinds that it lacks. The status 500 was no failure. */
const olderKinds: Partial<Record<CallFailure, CallFailure | null>> = {
  certificate: 'connection',
  reset: 'connection',
  500: null,
};

/** The steps leave what 0.7.0, 0.6.0 and 0.5.0 know. Each returns the same object if it can. */
const downgrades: readonly ((counts: InstanceCalls) => InstanceCalls)[] = [
  withoutFirstAttempts,
  withoutShortage,
  withOlderKind,
];

/** An older member or gateway refuses a whole report for one thing that it does not know. So it gets an older form. */
export class CompatibleSender {
  readonly #send: (report: CallReport) => Promise<unknown>;
  readonly #retryMs: number;
  /** Each downgrade applies from the start until its time. */
  readonly #untilMs = downgrades.map(() => Number.NEGATIVE_INFINITY);

  /** @param retryMs the time after which a refused form is tried again, because the members may have been upgraded */
  constructor(send: (report: CallReport) => Promise<unknown>, retryMs: number) {
    this.#send = send;
    this.#retryMs = retryMs;
  }

  async send({ caller, instances: given }: CallReport, nowMs: number): Promise<void> {
    let instances = given;
    for (const [step, downgrade] of downgrades.entries()) {
      const older = instances.map(downgrade);
      if (older.every((each, at) => each === instances[at])) continue;
      if (nowMs >= (this.#untilMs[step] as number)) {
        if (await this.#isAccepted({ caller, instances })) return;
        this.#untilMs[step] = nowMs + this.#retryMs;
      }
      instances = older.filter(({ calls, unsent }) => calls > 0 || unsent);
      if (!instances.some(({ failures, unsent }) => failures > 0 || unsent)) return;
    }
    await this.#send({ caller, instances });
  }

  async #isAccepted(report: CallReport): Promise<boolean> {
    try {
      await this.#send(report);
      return true;
    } catch (error) {
      if (error instanceof RegistryError && error.code === 'validation_error') return false;
      throw error;
    }
  }
}

function withoutFirstAttempts(given: InstanceCalls): InstanceCalls {
  const { first_attempts, first_failures: _failures, mixed_failures: _mixed, ...counts } = given;
  return first_attempts === undefined ? given : counts;
}

function withoutShortage(given: InstanceCalls): InstanceCalls {
  const { unsent, shortage: _, ...counts } = given;
  return unsent ? counts : given;
}

function withOlderKind(given: InstanceCalls): InstanceCalls {
  const { failure, ...counts } = given;
  if (!failure || !(failure in olderKinds)) return given;
  const older = olderKinds[failure];
  return older ? { ...counts, failure: older } : { ...counts, failures: 0 };
}
