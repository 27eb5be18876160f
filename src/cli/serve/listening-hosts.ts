import { type HostProblem, hostProblem } from '../../shared/base/own-address.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

interface Hosts {
  readonly host?: string | undefined;
  readonly peerHost?: string | undefined;
}

/**
 * Judges the hosts on which a member will listen.
 * @returns a warning for each problem that is not `refused`
 * @throws CommandError
 */
export async function judgeHosts(
  { host, peerHost }: Hosts,
  refused: readonly HostProblem['kind'][],
): Promise<string[]> {
  const warnings: string[] = [];
  for (const each of new Set([host, peerHost])) {
    const problem = each ? await hostProblem(each) : null;
    if (!problem) continue;
    const option = each === host ? 'host' : 'peer-host';
    const isName = problem.kind === 'loopback' || problem.kind === 'unresolved';
    const fix = `set --${option} to a permanent IP address of this machine${isName ? ', or correct the name in /etc/hosts or in DNS' : ''}`;
    if (refused.includes(problem.kind)) throw new CommandError(problem.text, exitCodes.failure, fix);
    warnings.push(`${option}: ${problem.text}; ${fix}`);
  }
  return warnings;
}
