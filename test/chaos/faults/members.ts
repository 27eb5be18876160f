import { InvitedMember, memberCommand } from '../../harness/invited-member.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type ActiveFault, type Fault, fault, nameOf, type Scene } from '../fault.ts';

/*
 * The first members stay, because clients and links know only their addresses. Each fault removes the members that it adds.
 */

async function addVoter({ cluster: { processes }, random }: Scene) {
  const member = await InvitedMember.start(processes, 'invite');
  await member.joined();
  const leads = random.chance(0.5);
  if (leads) await memberCommand(processes, 'transfer-leader', member.id);
  return { member, name: `${member.id}${leads ? ', which led' : ''}` };
}

async function remove({ cluster: { processes, all } }: Scene, member: InvitedMember): Promise<void> {
  const hasLeft = async () => {
    const states = await Promise.all(all.map((each) => processes.status(each, false, 10_000)));
    return states.every(({ members }) => members.every(({ id }) => id !== member.id)) || undefined;
  };
  await memberCommand(processes, 'remove', member.id);
  await waitFor(hasLeft, { timeoutMs: 180_000, everyMs: 200, what: `all members to forget ${member.id}` });
  await member.destroy();
}

/** One of the first members is down while the new one votes, so that the majority depends on it. */
async function addMember(scene: Scene): Promise<ActiveFault> {
  const { cluster, random } = scene;
  const { member, name } = await addVoter(scene);
  const killed = random.pick(cluster.all);
  await cluster.processes.kill(killed, 'SIGKILL');
  return {
    what: `added and removed ${name}; killed ${nameOf(killed)} meanwhile`,
    heal: async () => {
      cluster.startMember(killed);
      await cluster.processes.ready(180_000);
      await remove(scene, member);
    },
  };
}

async function replaceMember(scene: Scene, isLost: boolean): Promise<ActiveFault> {
  const { member: old, name } = await addVoter(scene);
  if (isLost) await old.destroy();
  const member = await InvitedMember.start(scene.cluster.processes, 'replace', old.id);
  await member.replaced(old.id);
  await old.destroy();
  return { what: `${member.id} replaced ${name}`, heal: () => remove(scene, member) };
}

export const memberFaults: readonly Fault[] = [
  fault('add-member', 'process', addMember, { isLong: true }),
  fault('replace-member', 'process', (scene) => replaceMember(scene, false), { isLong: true }),
  fault('replace-lost-member', 'process', (scene) => replaceMember(scene, true), { isLong: true }),
  fault('drain-leader', 'process', async ({ cluster: { processes } }) => {
    const id = nameOf(await processes.leader());
    // The member keeps running, so its drain need not wait until the other faults have healed.
    await memberCommand(processes, 'drain', id, '--force');
    return {
      what: `${id}, which led`,
      heal: async () => {
        await memberCommand(processes, 'drain', id, '--undo');
      },
    };
  }),
];
