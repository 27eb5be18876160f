/** The rules that both requests of a host agent follow when they write the results of its checks. */

import type { CheckResult } from '../../replicated/checks/checks.ts';
import { asOutput } from '../checks/probe-results.ts';
import type { HostedCheckResult } from './confirmations.ts';

/** Failures are written first, so that an instance never looks healthier than before or after the request. */
export const worstFirst = ['critical', 'warning', 'passing'] as const;

/** Whether the members already have the result that an agent has sent. */
export function isStored({ status, output }: HostedCheckResult, stored: CheckResult | undefined): boolean {
  return stored?.status === status && (stored.output === output || stored.output === asOutput(output));
}

/** The check `serfHealth` has this result for a moment if the agent restarts while a safe restart has drained the instance. */
export const agentResumed = { status: 'warning', output: 'The host agent has restarted' } as const;
