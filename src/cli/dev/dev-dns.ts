import type { MemberOptions } from '../../server/config/options.ts';
import { anonymousOf } from '../../server/config/security.ts';
import { tryToListen } from '../serve/ports.ts';
import { highestPort, type PlannedMember } from './dev-plan.ts';

/** The DNS port is this far above a member's REST port, so 8500 gives the usual 8600. */
const dnsAbove = 100;

/**
 * Turns DNS on for each member whose DNS port is free. DNS is optional in `dev`, so a problem causes only a warning.
 * @param shared the options that all members get from the environment
 */
export async function withDns(
  plan: readonly PlannedMember[],
  shared: MemberOptions,
  warn: (problem: string) => void,
): Promise<readonly PlannedMember[]> {
  if (anonymousOf(shared) === 'none' && shared.dnsAllow === '') {
    warn('DNS is off, because reads need a token and DNS has none. To turn it on, set MANIFEST_DNS_ALLOW=127.0.0.1');
    return plan;
  }
  const members: PlannedMember[] = [];
  for (const member of plan) {
    const dnsPort = member.restPort + dnsAbove;
    const isFree = dnsPort <= highestPort && (await tryToListen(dnsPort, '127.0.0.1', true)) === null;
    if (!isFree) warn(`${member.id} runs without DNS, because port ${dnsPort} is not available`);
    const serveArguments = [...member.serveArguments, '--dns-port', String(dnsPort)];
    members.push(isFree ? { ...member, dnsPort, serveArguments } : member);
  }
  return members;
}
