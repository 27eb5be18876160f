/**
 * The target of a check follows the interface from which it was derived. A target counts as derived if the interface
 * yields it, unless the registration's origin lists it as explicit.
 */

import { isLoopback } from '../../shared/base/loopback.ts';
import { derivedTarget, possibleBodies, usesInterface } from '../../shared/model/checks/derived-targets.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { type Check, type CheckBody, isProbed } from '../../shared/replicated/checks/checks.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import { invalidField } from '../../shared/replicated/errors.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { shownTarget } from '../../shared/replicated/secrets.ts';
import { sealed } from '../../shared/replicated/validation/validation.ts';
import type { MemberContext } from '../context/member-context.ts';
import { aimedAt, senderOf, vetTargets } from './check-origin.ts';

interface Derivation {
  readonly body: CheckBody;
  /** This field says whether the interface has a loopback host, which the target has replaced by the machine that registered. */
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
 * @throws RegistryError `validation_error` for a new target that the sender of the update may not have probed, or that
 * must not get the secrets of its check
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
    const next = aimedAt(derivation.isAimed ? origin.address : sender.address, { ...check, target });
    if (carriesSecrets(check, derivation) && !isSameReceiver(check.target, next.target)) refuseMove(check, at);
    return next;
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

/** Returns whether a moved check would send anything that reads hide. A query that comes from the interface does not move. */
function carriesSecrets({ headers = {}, body, target }: Check, derivation: Derivation): boolean {
  const hasSecretQuery = derivation.body.target !== undefined && shownTarget(target) !== target;
  return Object.keys(headers).length > 0 || Boolean(body) || hasSecretQuery;
}

/** A program can change its port, but secrets stay on their host, and do not lose their encryption. */
function isSameReceiver(before: string, after: string): boolean {
  const [from, to] = [new URL(before), new URL(after)];
  return from.hostname === to.hostname && (from.protocol === 'http:' || to.protocol === 'https:');
}

function refuseMove({ id }: Check, position: number): never {
  throw invalidField(
    `checks.${position}.target`,
    `The check '${id}' has headers, a body or a token, which an update must not send to another host or without TLS. Register the instance again with its new address and its checks, for example with "chora-manifest apply".`,
  );
}

function isTargeted(host: string, checks: readonly (Check | null)[]): boolean {
  return checks.some((check) => check && endpointOf(check.target)?.host === host);
}
