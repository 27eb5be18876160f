import type { Member } from '../../../src/member/member.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { HolderCalls } from '../../../src/sync/holder/source-holder.ts';
import type { Host } from '../hosts.ts';
import type { SimulatedProcess } from '../process.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedWorld } from '../world.ts';

const timeoutMs = 700;

export interface HolderSurroundings {
  readonly world: SimulatedWorld;
  readonly random: SimulatedRandom;
  readonly hosts: readonly Host[];
}

/**
 * Sends each call of a holder to a random member. A few responses are lost, and a few requests arrive long after the
 * holder has given up on them, or has died.
 */
export function holderCalls({ world, random, hosts }: HolderSurroundings, caller: SimulatedProcess): HolderCalls {
  const travel = (arrive: () => void) => world.after(random.around(random.chance(0.04) ? 2_000 : 1), arrive);

  const send = <T>(operation: (member: Member) => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      caller.clock.after(timeoutMs, () => reject(new RegistryError('outcome_unknown', 'No response came in time.')));
      travel(() => {
        const { member, process } = random.pick(hosts);
        const respond = (deliver: () => void) => {
          if (process?.isAlive !== false && !random.chance(0.02)) travel(() => caller.run(deliver));
        };
        if (!member || !process)
          return respond(() => reject(new RegistryError('service_unavailable', 'The connection was refused.')));
        process.run(() => {
          operation(member).then(
            (value) => respond(() => resolve(value)),
            (error) => respond(() => reject(error)),
          );
        });
      });
    });

  return {
    list: (query, options) => send(({ registry }) => registry.list(query, { consistency: options?.consistency })),
    sources: {
      open: (request) => send(({ sources }) => sources.open(request, {})),
      change: (change) => send(({ sources }) => sources.change(change, {})),
    },
    facilities: { ...caller.clock, random: () => random.between(0, 1) },
  };
}
