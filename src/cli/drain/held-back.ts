import { shortfallText } from '../../shared/model/drains/refusal.ts';
import type { Shortfall } from '../../shared/replicated/drains/guard.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

/** A refusal by the run itself. Its message says more than its details, so a waiting run prints the message. */
export class HeldBack extends RegistryError {
  /** @param why follows the count, which is stated only if it is too low */
  constructor(count: Shortfall, why: string) {
    const message = count.counting_total < count.min_up ? `${shortfallText(count)} ${why}` : why;
    super('too_few_instances', message, { details: { ...count, impossible: false } });
  }
}

export const maxEvidenceMs = 40_000;

/** The next reports or heartbeats will decide this refusal. So even without `--wait`, a run tries again for `maxEvidenceMs`. */
export class TooEarly extends HeldBack {}
