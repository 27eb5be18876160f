import type { OperatorService } from '../api/api-options.ts';
import type { Member } from '../node/member.ts';
import { RegistryError } from '../registry/errors.ts';
import type { Inviter } from './inviter.ts';

export interface OperationsHost {
  readonly nodeId: string;
  readonly listensOnOneAddress: boolean;
  readonly member: Member;
  readonly inviter: Inviter;
  clusterSecrets(): readonly string[] | null;
  /** Adds this member to the instances of the service `manifest`, or removes it. */
  setListed(isListed: boolean): Promise<void>;
}

/** What operators can ask of one member. */
export function operationsOf(host: OperationsHost): OperatorService {
  const { nodeId, listensOnOneAddress, member, inviter, clusterSecrets, setListed } = host;
  return {
    listensOnOneAddress,
    get clusterSecrets() {
      return clusterSecrets();
    },
    backUp: () => member.backUp(),
    removeMember: (remove) => member.carryOut({ remove }),
    moveLeadership: (lead) => member.carryOut({ lead }),
    invite: (request) => inviter.invite(request),
    async drainMember(id, isDrained) {
      if (id !== nodeId) {
        throw new RegistryError('not_found', `This member is ${nodeId}. Send the request to ${id} itself.`);
      }
      await member.drain(isDrained);
      await setListed(!member.cluster.drained);
    },
  };
}
