import type { Logger } from 'pino';
import { memberIds } from '../../consensus/raft/membership.ts';
import type { Membership } from '../../consensus/raft/types.ts';
import type { Clock } from '../../shared/base/clock.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import { memberInstance } from '../context/members-service.ts';
import type { LocalRegistry } from '../service/local-registry.ts';

const retryMs = 500;

interface RunningMember {
  readonly registry: Pick<LocalRegistry, 'getInstances' | 'deregister'>;
  status(): { readonly membership: Membership };
}

/**
 * A backup lists the members of the old cluster as instances of the service `manifest`. These instances would expire, and look
 * like failures. This function deregisters them as soon as the cluster has a leader.
 * @returns a function that ends the attempts
 */
export function deregisterFormerMembers(member: RunningMember, clock: Clock, logger: Logger): () => void {
  let isStopped = false;
  let cancelTimer = (): void => {};
  const attempt = (): void => {
    deregister(member).catch((error: unknown) => {
      logger.debug({ err: error }, 'could not check for instances of former members');
      if (!isStopped) cancelTimer = clock.after(retryMs, attempt);
    });
  };
  attempt();
  return () => {
    isStopped = true;
    cancelTimer();
  };
}

async function deregister(member: RunningMember): Promise<void> {
  const read = async () => (await member.registry.getInstances(membersService, {})).value;
  const listed = await read().catch(ifMissing([]));
  // A member joins before it registers. The membership is read after the list, so it contains each new member on the list.
  const current = memberIds(member.status().membership).map((id) => memberInstance(id).id);
  for (const { name, id } of listed) {
    if (!current.includes(id))
      await member.registry.deregister({ name, id }, { isMember: true }).catch(ifMissing(null));
  }
}

function ifMissing<Result>(result: Result): (error: unknown) => Result {
  return (error) => {
    if (error instanceof RegistryError && ['service_not_found', 'service_gone'].includes(error.code)) return result;
    throw error;
  };
}
