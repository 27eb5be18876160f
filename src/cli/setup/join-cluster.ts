import { existsSync, readFileSync } from 'node:fs';
import { sourcesTowards } from '../../shared/base/own-address.ts';
import { summaryOf } from '../cluster/join-progress.ts';
import { InvitedMember, type JoinFlags } from '../serve/invited-member.ts';
import { judgeHosts } from '../serve/listening-hosts.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import type { GivenInvitation } from './given-invitation.ts';
import { InstalledMember } from './installed-member.ts';
import { withOptionsOfMachine } from './machine-options.ts';
import { moveMember } from './move-member.ts';
import { moveSupersededData } from './superseded-data.ts';

/** Sets up a further member, or the replacement of a member. @throws CommandError */
export async function joinCluster(given: GivenInvitation, typed: JoinFlags, io: CommandIo): Promise<void> {
  const { address, invitation } = given;
  const member = new InstalledMember();
  const { dataDir, backupDir, config, service } = member;
  // Only root can create the backup directory that the cluster passes on.
  const invitedWith = (own: JoinFlags) =>
    new InvitedMember({ ...(service.isPersonal && { backupDir }), ...own, dataDir }, member);
  const isNew = !invitedWith(typed).hasAccepted(invitation);
  const flags = isNew ? await withOptionsOfMachine(typed, member.stored) : typed;
  const invited = invitedWith(flags);
  const storedText = () => (existsSync(config) ? readFileSync(config, 'utf8') : '');
  const before = storedText();
  if (isNew) {
    await moveSupersededData(member, given, io);
    member.refuseData();
    service.makePrivateDirectory(dataDir);
    member.keepEarlierConfig();
  }
  if (isNew || invited.isJoining) {
    const [host] = flags.host ? [] : await sourcesTowards(address);
    for (const warning of await judgeHosts({ host }, ['temporary'])) io.writeError(`warning: ${warning}\n`);
    const notes = await invited.accept(address, invitation, host);
    for (const note of notes ?? []) io.writeError(`${note}\n`);
  }
  if (!invited.isJoining && member.canMove) await moveMember(member, flags, io);
  else member.store(flags, !invited.isJoining);

  const status = await member.start(storedText() === before ? 'start' : 'restart', flags, io);
  if (!status) return;
  invited.joined();
  const { replaces } = member.options;
  const voters = status.members.filter(({ voter }) => voter).length;
  io.writeError(`${status.node} has joined the cluster. ${summaryOf(voters)}\n`);
  if (replaces) io.writeError(`${replaces} has left the cluster. If it still runs, stop it for good.\n`);
  else if (voters % 2 === 1) io.writeError(member.nextStep);
}
