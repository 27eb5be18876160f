/** Lists a service that is not ready yet. An instance does not serve, and counts for no minimum, until its probed checks pass. */

import { type Address, formatAddress } from '../../../consensus/transport/address.ts';
import { maxThreshold } from '../../../shared/replicated/checks/checks.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { RegistrationBody } from '../../../shared/replicated/records.ts';

/**
 * Returns the registration with a check of its port, in the order in which to try the targets. Members that may not probe
 * the address may still probe the machine that sends the registration, which `localhost` stands for.
 */
export function startingForms(registration: RegistrationBody, { host, port }: Address): RegistrationBody[] {
  return [...new Set([host, 'localhost'])].map((each) => ({
    ...registration,
    checks: [
      // The command ends the start itself, because the members may see another port than the service's own machine does.
      { type: 'tcp', target: formatAddress({ host: each, port }), success_before_passing: maxThreshold },
      // This check lets the instance expire if the command is killed.
      { type: 'ttl' },
    ],
  }));
}

/** Returns whether the registry has refused the checks of a registration, as it does for a target that it may not probe. */
export function isRefusedCheck(error: unknown): boolean {
  return error instanceof RegistryError && error.field?.startsWith('checks') === true;
}
