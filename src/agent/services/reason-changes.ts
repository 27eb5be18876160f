import { withoutResponse } from '../../shared/probes/http-probe.ts';
import type { OwnedCheck } from './definitions.ts';

/** After this many changes, a reason is sent early only when it has stayed the same for `steadyMs`. */
const maxChanges = 3;
const steadyMs = 60_000;

/** Matches dates, times, fractions and long numbers, but neither a status code nor an exit code. */
const volatileNumbers = /\d+(?:[-:./]\d+)+|\d{4,}/g;

/** Every reader of the registry sees this output, so the response of a local page stays on the host. */
export function publicOutputOf({ kind }: OwnedCheck, output: string): string {
  return kind === 'http' ? withoutResponse(output) : output;
}

/** Decides which outputs of a check that stays critical are worth a write. Some outputs differ at every probe. */
export class ReasonChanges {
  #changesLeft = maxChanges;
  #changedAtMs = 0;
  #isUnsent = false;

  /** Takes two successive outputs, and returns whether the members should get the later one now. */
  add(check: OwnedCheck, earlier: string, later: string, nowMs: number): boolean {
    const reasonIn = (output: string): string => publicOutputOf(check, output).replace(volatileNumbers, '');
    if (reasonIn(earlier) !== reasonIn(later)) {
      this.#isUnsent = true;
      this.#changedAtMs = nowMs;
    } else if (nowMs - this.#changedAtMs >= steadyMs) this.#changesLeft = maxChanges;
    if (!this.#isUnsent || this.#changesLeft === 0) return false;
    this.#isUnsent = false;
    this.#changesLeft--;
    return true;
  }
}
