import type { ClusterStatus, MemberStatus } from '../../../shared/model/service.ts';
import { cliProgram } from '../cli-program.ts';

/**
 * Maps the name of a tab to the arguments of `chora-manifest member`, and to a sentence that describes their effect.
 */
type Steps = Record<string, readonly [command: string, effect: string]>;

/**
 * Returns the commands that change a member, one for each tab, the most likely first. The UI cannot run them itself:
 * they need the cluster secret, which a browser must never get.
 */
export function memberCommands(
  url: string,
  { members, leader }: Pick<ClusterStatus, 'members' | 'leader'>,
  id: string,
): Readonly<Record<string, string>> {
  const member = members.find((each) => each.id === id);
  const isOnlyVoter = members.every((each) => each.voter === (each === member));
  const serving = members.filter(
    ({ reachable, role, rest_address }) => reachable && role !== 'waiting' && rest_address,
  );
  // A member that waits to join serves this page but refuses all commands. `url` could be that member under another
  // host name, so use the address of a serving member while any member waits.
  const first = (members.some(({ role }) => role === 'waiting') && serving[0]?.rest_address) || url;
  // A member cannot confirm its own removal, so that command needs the addresses of the others.
  const others = serving.filter((each) => each !== member).map(({ rest_address }) => rest_address);
  const urls = [...new Set([first, ...others])].join();
  const add: Steps = { Add: ['invite', 'Prints the command that adds a member on a new machine.'] };
  const own = member ? stepsFor(member, id === leader, isOnlyVoter) : {};
  return Object.fromEntries(
    Object.entries(isOnlyVoter ? { ...add, ...own } : { ...own, ...add }).map(([name, [command, effect]]) => [
      name,
      `# ${effect}\n${cliProgram(name === 'Remove' ? urls : first, [`member ${command}`])}`,
    ]),
  );
}

function stepsFor({ id, reachable, voter, role, drained }: MemberStatus, leads: boolean, isOnlyVoter: boolean): Steps {
  const runs = reachable && role !== 'waiting' && !isOnlyVoter && !drained;
  return {
    ...(drained && { 'Undo drain': [`drain ${id} --undo`, `Ends the maintenance of ${id}.`] }),
    ...(runs && { Drain: [`drain ${id}`, `Prepares ${id} for maintenance. --undo ends this.`] }),
    ...(runs && voter && !leads && { Lead: [`transfer-leader ${id}`, `Makes ${id} the leader.`] }),
    Replace: [`replace ${id}`, `Prints the command that replaces ${id} on a new machine.`],
    ...(!isOnlyVoter && { Remove: [`remove ${id}`, `Removes ${id} for ever. --dry-run shows the effect.`] }),
  };
}
