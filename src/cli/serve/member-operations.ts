import type { OperatorService } from '../../api/api-options.ts';
import type { MemberOptions } from '../../config/options.ts';
import { RegistryError } from '../../model/errors.ts';
import type { Member } from '../../node/member.ts';
import type { Inviter } from './inviter.ts';
import { explainNoMajority } from './no-majority.ts';

export interface OperationsHost {
  readonly options: MemberOptions;
  readonly listensOnOneAddress: boolean;
  readonly member: Member;
  readonly inviter: Inviter;
  clusterSecrets(): readonly string[] | null;
  /** Adds this member to the instances of the service `manifest`, or removes it. */
  setListed(isListed: boolean): Promise<void>;
}

/** What operators can ask of one member. */
export function operationsOf(host: OperationsHost): OperatorService {
  const { options, listensOnOneAddress, member, inviter, clusterSecrets, setListed } = host;
  const { nodeId } = options;
  const withMajority = <T>(what: string, work: Promise<T>) =>
    work.catch(async (error: unknown) => {
      throw explainNoMajority(error, what, await member.cluster.status(), options);
    });
  return {
    listensOnOneAddress,
    get clusterSecrets() {
      return clusterSecrets();
    },
    backUp: () => withMajority('A backup', member.backUp()),
    removeMember: (remove) => withMajority('A removal', member.removeMember(remove)),
    moveLeadership: (lead) => withMajority('A change of the leader', member.transferLeader(lead)),
    invite: (request) => withMajority(request.replaces ? 'A replacement' : 'An invitation', inviter.invite(request)),
    async drainMember(id, isDrained) {
      if (id !== nodeId) {
        throw new RegistryError('not_found', `This member is ${nodeId}. Send the request to ${id} itself.`);
      }
      await member.drain(isDrained);
      await setListed(!member.cluster.drained);
    },
  };
}
