/**
 * The target of a check follows the interface from which it was derived. A target counts as derived if the interface
 * yields it, unless the registration's origin lists it as explicit.
 */

import { isLoopback } from '../../shared/base/loopback.ts';
import { derivedTarget, possibleBodies, usesInterface } from '../../shared/model/checks/derived-targets.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { type Check, type CheckBody, isProbed } from '../../shared/replicated/checks/checks.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { sealed } from '../../shared/replicated/validation/validation.ts';
import type { MemberContext } from '../context/member-context.ts';
import { aimedAt, senderOf, vetTargets } from './check-origin.ts';

interface Derivation {
  readonly body: CheckBody;
  /** Whether the interface has a loopback host, which the target has replaced by the machine that registered. */
  readonly isAimed: boolean;
}

function derivationOf(check: Check, { interfaces, origin }: Registration): Derivation | undefined {
  for (const body of possibleBodies(check)) {
    const target = derivedTarget(body, interfaces);
    if (target === undefined) return undefined;
    if (target === check.target) return { body, isAimed: false };
    if (aimedAt(origin?.address ?? '', { ...check, target }).target === check.target) return { body, isAimed: true };
  }
  return undefined;
}

/**
 * Notes in the origin of a vetted registration which targets only look as if they were derived.
 * @param bodies the checks as the client has sent them
 */
export function withExplicitTargets(registration: Registration, bodies: readonly CheckBody[]): Registration {
  const { checks = [], origin } = registration;
  // A read shows each target in full, so a check that comes from a read says nothing about this.
  const isExplicit = (body: CheckBody | undefined) => body && !usesInterface(body) && !('since' in body);
  const explicit = checks.flatMap((check, at) =>
    isExplicit(bodies[at]) && derivationOf(check, registration) ? at : [],
  );
  return origin && explicit.length > 0 ? sealed({ ...registration, origin: { ...origin, explicit } }) : registration;
}

/**
 * Completes an update with the new targets. A target stays as it is if its interface is gone.
 * @throws RegistryError `validation_error` for a new target that the sender of the update may not have probed
 */
export async function withFollowingTargets(
  context: MemberContext,
  before: Registration,
  after: Registration,
  options: ServedOptions,
): Promise<Registration> {
  const { checks: stored = [], origin, compat } = before;
  // Consul's API has only explicit targets.
  if (!origin || compat) return after;
  const sender = senderOf(after, options);
  const moved = stored.map((check, at) => {
    const derivation = origin.explicit?.includes(at) ? undefined : derivationOf(check, before);
    const target = derivation && derivedTarget(derivation.body, after.interfaces);
    if (!derivation || target === undefined || target === derivedTarget(derivation.body, before.interfaces))
      return null;
    return aimedAt(derivation.isAimed ? origin.address : sender.address, { ...check, target });
  });
  if (moved.every((check) => check === null)) return after;
  const localMember = await vetTargets(context, moved, sender, options);
  const checks = stored.map((check, at) => moved[at] ?? check);
  const kept = stored.filter((check, at) => !moved[at] && isProbed(check));
  // Without a token, only the sender's address can vouch for a new target. The other targets keep their permission.
  const address = sender.hosts && !isTargeted(sender.address, moved) ? origin.address : sender.address;
  const vouched = [...(origin.hosts ?? []), ...(isLoopback(origin.address) ? [] : [origin.address])];
  const hosts = [...new Set([...(sender.hosts ?? []), ...vouched.filter((host) => isTargeted(host, kept))])];
  const member = (kept.length > 0 ? origin.member : undefined) ?? localMember;
  return sealed({
    ...after,
    checks,
    origin: { ...origin, address, member, hosts: hosts.length > 0 ? hosts : undefined },
  });
}

function isTargeted(host: string, checks: readonly (Check | null)[]): boolean {
  return checks.some((check) => check && endpointOf(check.target)?.host === host);
}
