import { isLoopback } from '../../base/loopback.ts';
import { type Check, isProbed } from '../../model/checks/checks.ts';
import { endpointOf, endpointsOf, endpointText } from '../../model/endpoints.ts';
import { RegistryError } from '../../model/errors.ts';
import type { Registration } from '../../model/records.ts';
import type { ServedOptions } from '../../model/service.ts';
import { sealed } from '../../model/validation/validation.ts';
import type { MemberContext } from '../context/member-context.ts';
import { isOnOneMachine } from './probers.ts';

/** Of a call that came through no API. */
const ownProcess = { address: '127.0.0.1', isProxy: false, hasToken: false };

/**
 * Adds who registers the checks, so that every member restricts their probes in the same way.
 * @throws RegistryError `validation_error` for a target that no probe may reach
 */
export async function withOrigin(
  { environment, settings }: MemberContext,
  registration: Registration,
  { source = ownProcess }: ServedOptions,
): Promise<Registration> {
  const { isProxy, hasToken } = source;
  // The clients of a proxy must not have its machine probed, which can be that of this member.
  const address = isProxy ? '' : source.address;
  const isLocal = isLoopback(address);
  const checks = (registration.checks ?? []).map((check) => (isLocal || isProxy ? check : aimedAt(address, check)));
  const hosts = hasToken ? [...new Set(endpointsOf(registration.interfaces).map(({ host }) => host))] : undefined;
  const verdicts = await Promise.all(
    checks.map((check) => (isProbed(check) ? environment.probes?.vet(check, { address, hosts, isLocal }) : 'allowed')),
  );
  for (const [position, verdict] of verdicts.entries()) {
    if (!verdict) {
      const message = 'This member cannot verify the targets of the checks now. Retry, or use another member.';
      throw new RegistryError('service_unavailable', message, { retryAfterSeconds: 1 });
    }
    if (typeof verdict === 'string') continue;
    const field = `checks.${position}.target`;
    const advice = isProxy ? ` The request came through the proxy ${source.address}: add it to trusted-proxies.` : '';
    throw new RegistryError('validation_error', `${field} is not allowed. ${verdict.refusal}${advice}`, { field });
  }
  // Members on one machine name the same one, so that a registration is the same through each.
  const own = isOnOneMachine(settings.peerAddress) ? settings.initialVoters[0] : settings.nodeId;
  const member = verdicts.includes('local') ? own : undefined;
  return sealed({ ...registration, checks, origin: { address, member, hosts } });
}

/** For a registrant on another machine, loopback means that machine. */
function aimedAt(address: string, check: Check): Check {
  const endpoint = endpointOf(check.target);
  if (!endpoint || !isLoopback(endpoint.host)) return check;
  const authority = endpointText({ host: address, port: endpoint.port });
  const target = check.target.replace(/^(https?:\/\/)?[^/]*/, `$1${authority}`);
  return { ...check, target: /^https?:\/\//.test(target) ? new URL(target).href : target };
}
