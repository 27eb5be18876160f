import type { Member } from '../member/member.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import type { OperatorService } from './api/api-options.ts';
import { isEveryInterface } from './config/addresses.ts';
import type { MemberOptions } from './config/options.ts';
import type { Inviter } from './inviter.ts';
import { explainNoMajority } from './no-majority.ts';

/**
 * What operators can ask of one member.
 * @param setListed adds this member to the instances of the service `manifest`, or removes it
 */
export function createOperations(
  member: Member,
  options: MemberOptions,
  inviter: Inviter,
  setListed: (isListed: boolean) => Promise<void>,
): OperatorService {
  const { nodeId } = options;
  const withMajority = <T>(what: string, work: Promise<T>) =>
    work.catch(async (error: unknown) => {
      throw explainNoMajority(error, what, await member.cluster.status(), options);
    });
  return {
    listensOnOneAddress: !isEveryInterface(options.host),
    get clusterSecrets() {
      return inviter.clusterSecrets;
    },
    backUp: () => withMajority('A backup', member.backUp()),
    removeMember: (remove) => withMajority('A removal', member.removeMember(remove)),
    moveLeadership: (lead) => withMajority('A change of the leader', member.transferLeader(lead)),
    invite: (request, creator) =>
      withMajority(request.replaces ? 'A replacement' : 'An invitation', inviter.invite(request, creator)),
    invitations: () => inviter.issued.list(),
    revokeInvitation: async (id) => inviter.issued.revoke(id),
    async drainMember(id, isDrained) {
      if (id !== nodeId) {
        throw new RegistryError('not_found', `This member is ${nodeId}. Send the request to ${id} itself.`);
      }
      await member.drain(isDrained);
      await setListed(!member.cluster.drained);
    },
  };
}
