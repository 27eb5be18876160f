/**
 * After a crash, another service can get the same address. So `serve` marks its registration with the service and the
 * environment, a caller by name copies that mark into a header, and `serve` refuses a request with another mark.
 *
 * A request without the header is never refused, so a process keeps the calls of its other registrations. The caller
 * copies the mark and does not derive it, so an operator's change of the instance's environment refuses no call.
 */

import type { Environment } from '../replicated/records.ts';

/** The header of a request that has the mark. `serve` removes it, so that a program cannot pass it on. */
export const serviceHeader = 'manifest-service';

/** A refusal has this status, and repeats the refused mark in this header. */
export const refusalStatus = 421;
export const refusalHeader = 'manifest-refused';

/** Returns a mark such as `billing/production`, or `billing` without an environment. */
export function servedAs(name: string, environment: Environment | undefined): string {
  return environment ? `${name}/${environment}` : name;
}
