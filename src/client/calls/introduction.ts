import type { RegistryError } from '../../model/errors.ts';
import type { CallOptions, ClusterStatus } from '../../model/service.ts';
import type { Member } from './member.ts';

/** An address that was found through another member gets no token until it has said that it is this member. */
export interface Introduction {
  readonly node: string | null;
  readonly cluster_identity: string | null;
}

/** A member that needs a token says who it is in its refusal. @throws the error if it is another one */
function introductionIn(error: RegistryError): Introduction {
  if (error.code !== 'unauthorized' || typeof error.details?.node !== 'string') throw error;
  return error.details as unknown as Introduction;
}

/** @param options without a token */
export function introductionOf(member: Member, options: CallOptions): Promise<Introduction> {
  return member.status(options).catch(introductionIn);
}

/** Sends the token only if the member needs one, and is the expected one. */
export function statusOfFound(
  member: Member,
  expected: Introduction,
  timeoutMs: number,
  token: () => Promise<string | undefined>,
): Promise<ClusterStatus> {
  return member.status({ timeoutMs }).catch(async (error: RegistryError) => {
    const { node, cluster_identity } = introductionIn(error);
    if (node !== expected.node || cluster_identity !== expected.cluster_identity) throw error;
    return member.status({ timeoutMs, authToken: await token() });
  });
}
