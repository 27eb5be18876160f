import { isLoopback } from '../../shared/base/loopback.ts';
import type { Registrant } from '../../shared/model/checks/probes.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { type Check, isProbed } from '../../shared/replicated/checks/checks.ts';
import { nodeOf } from '../../shared/replicated/consul/compat.ts';
import { endpointOf, endpointsOf, endpointText } from '../../shared/replicated/endpoints.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { sealed } from '../../shared/replicated/validation/validation.ts';
import type { MemberContext } from '../context/member-context.ts';
import { unavailable } from '../log/call-errors.ts';
import { isOnOneMachine } from './probers.ts';

/** The source of a registration that code in this process makes directly, without an API. */
const ownProcess = { address: '127.0.0.1', isProxy: false, hasToken: false };

/**
 * Verifies the targets of a registration's checks, and stores who sent the registration as its `origin`. With the origin, every
 * member applies the same target rule to later probes.
 * @throws RegistryError `validation_error` for a target that no probe may reach
 */
export async function withOrigin(
  context: MemberContext,
  registration: Registration,
  options: ServedOptions,
): Promise<Registration> {
  const sender = senderOf(registration, options);
  const { address, hosts } = sender;
  // The check of a node keeps its target. Otherwise its secret headers would go to whoever adds a service to the node.
  const checks = (registration.checks ?? []).map((check, at) =>
    registration.compat?.consul.checks[at]?.ofNode ? check : aimedAt(address, check),
  );
  const member = await vetTargets(context, checks, sender, options);
  return sealed({ ...registration, checks, origin: { address, member, hosts } });
}

/** Returns what the target rule needs to know about the sender of a registration or an update. */
export function senderOf({ interfaces, compat }: Registration, { source = ownProcess }: ServedOptions): Registrant {
  // Behind an untrusted proxy, the client's address is unknown. The proxy's address must not stand in for it: any client could
  // then have the proxy's machine probed, which may be the machine of this member.
  const address = source.isProxy ? '' : source.address;
  const ofNode = compat?.consul.external ? [{ host: nodeOf(compat.consul).address.toLowerCase() }] : [];
  const endpoints = [...endpointsOf(interfaces), ...ofNode];
  const hosts = source.hasToken ? [...new Set(endpoints.map(({ host }) => host))] : undefined;
  return { address, hosts, isLocal: isLoopback(address) };
}

/**
 * @param checks has `null` in place of a check that needs no verification
 * @returns the member on whose machine the targets are, if other machines cannot probe them
 * @throws RegistryError `validation_error` for a target that no probe may reach
 */
export async function vetTargets(
  { facilities, settings }: MemberContext,
  checks: readonly (Check | null)[],
  sender: Registrant,
  { source = ownProcess }: ServedOptions,
): Promise<string | undefined> {
  const verdicts = await Promise.all(
    checks.map((check) => (check && isProbed(check) ? facilities.probes?.vet(check, sender) : 'allowed')),
  );
  for (const [position, verdict] of verdicts.entries()) {
    if (!verdict) {
      const message = 'This member cannot verify the targets of the checks now. Retry, or use another member.';
      throw unavailable(message);
    }
    if (typeof verdict === 'string') continue;
    const field = `checks.${position}.target`;
    const advice = source.isProxy
      ? ` The request came through the proxy ${source.address}: add it to trusted-proxies.`
      : '';
    throw new RegistryError('validation_error', `${field} is not allowed. ${verdict.refusal}${advice}`, { field });
  }
  // Members that share a machine all name the first voter, so that a registration is identical whichever member receives it.
  const own = isOnOneMachine(settings.peerAddress) ? settings.initialVoters[0] : settings.nodeId;
  return verdicts.includes('local') ? own : undefined;
}

/** Replaces a loopback host in the target by the address of a client on another machine, which means its own machine. */
export function aimedAt(address: string, check: Check): Check {
  const endpoint = endpointOf(check.target);
  if (address === '' || isLoopback(address) || !endpoint || !isLoopback(endpoint.host)) return check;
  const authority = endpointText({ host: address, port: endpoint.port });
  const target = check.target.replace(/^(https?:\/\/)?[^/]*/, `$1${authority}`);
  return { ...check, target: /^https?:\/\//.test(target) ? new URL(target).href : target };
}
