import { isLoopback } from '../../../shared/base/loopback.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestRequest } from '../http/route.ts';
import { machineOf } from './requests.ts';

/**
 * Returns the address that the caller's services get if they name none. A caller on loopback shares the machine of this member,
 * and other machines know that machine by the member's host.
 */
export function defaultAddressOf(request: RestRequest, { networkHost }: CompatOptions): string {
  const machine = machineOf(request);
  return isLoopback(machine) ? (networkHost ?? machine) : machine;
}
