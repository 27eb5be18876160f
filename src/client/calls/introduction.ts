import type { CallOptions, ClusterStatus } from '../../shared/model/service.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { Reachable } from './member.ts';

/** Who a member says it is. A discovered address gets no token until it has named the expected member and cluster. */
export interface MemberIntroduction {
  readonly node: string | null;
  readonly cluster_identity: string | null;
}

/** A member that needs a token names itself in its 401. @throws the given error if it is not such a 401 */
function parseIntroduction(error: RegistryError): MemberIntroduction {
  if (error.code !== 'unauthorized' || typeof error.details?.node !== 'string') throw error;
  return error.details as unknown as MemberIntroduction;
}

/** @param options must have no token, because the address is not trusted yet */
export function introductionOf(member: Reachable, options: CallOptions): Promise<MemberIntroduction> {
  return member.status(options).catch(parseIntroduction);
}

/** Sends the token only if the member needs one, and is the expected one. */
export function statusOfFound(
  member: Reachable,
  expected: MemberIntroduction,
  timeoutMs: number,
  token: () => Promise<string | undefined>,
): Promise<ClusterStatus> {
  return member.status({ timeoutMs }).catch(async (error: RegistryError) => {
    const { node, cluster_identity } = parseIntroduction(error);
    if (node !== expected.node || cluster_identity !== expected.cluster_identity) throw error;
    return member.status({ timeoutMs, authToken: await token() });
  });
}
