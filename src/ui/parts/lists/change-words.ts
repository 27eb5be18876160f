import type { Difference } from '../../../shared/model/differences.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';

type Presumption = NonNullable<InstanceRecord['presumed']>;

/** These texts say how the registry treats an `unknown` instance after a restart. docs/failures-reference.md has the rules. */
export const presumptionTexts: Readonly<Record<Presumption, string>> = {
  up: 'presumed to run',
  warning: 'presumed to run with a warning',
  unhealthy: 'presumed unhealthy',
};

/** Returns a phrase for a difference whose values would not explain it, or `null` if "before → after" is clear. */
export function phraseOf({ field, before, after }: Difference): string | null {
  if (field === 'maintenance' || field === 'warning') return `${field} ${after === 'true' ? 'began' : 'ended'}`;
  if (field !== 'presumed') return null;
  return after
    ? `now ${presumptionTexts[after as Presumption]}`
    : `no longer ${presumptionTexts[before as Presumption]}`;
}

/** Omits a drain that began or ended with Consul's maintenance mode, because that mode always includes a drain. */
export function withoutImpliedDrain(all: readonly Difference[]): readonly Difference[] {
  const maintenance = all.find(({ field }) => field === 'maintenance');
  return all.filter(({ field, after }) => field !== 'draining' || after !== maintenance?.after);
}
