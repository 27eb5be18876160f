import { type Check, isProbed } from '../../../shared/replicated/checks/checks.ts';
import { capabilitiesAt, levelFor } from '../../../shared/replicated/feature-levels.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { levelOfCheckField } from '../../../shared/replicated/stored/fields.ts';
import { levelOfCheck } from '../registration-levels.ts';

/**
 * Reduces the checks of a registration to what a cluster at this level can store. Earlier releases accepted the newer options
 * from Consul's clients and ignored them, so those clients must not get an error during an upgrade.
 */
export function withChecksOfLevel(registration: Registration, level: number): Registration {
  // A cluster without checks refuses the registration whatever its checks are.
  const usable = Math.max(level, levelFor.checks);
  if (!registration.checks?.some((check) => levelOfCheck(check) > usable)) return registration;
  const checks = registration.checks.map((check) => {
    const kept = Object.entries(check).filter(([field]) => levelOfCheckField[field as keyof Check] <= usable);
    const isLimited = isProbed(check) && !capabilitiesAt(usable).extendedChecks;
    const timeout = isLimited ? Math.min(check.timeout, check.interval) : check.timeout;
    return { ...Object.fromEntries(kept), timeout } as Check;
  });
  return { ...registration, checks };
}
