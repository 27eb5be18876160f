import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { memberPath } from '../../consensus/storage/member-file.ts';
import type { Invitation } from '../../server/api/api-options.ts';
import { secretFileIn } from '../../server/config/secret-files.ts';
import { createSecretFile, writeSecretFile } from '../../server/config/secret-writing.ts';
import type { InvitationList } from '../../shared/model/access/invitations.ts';
import { memberOptionsFrom } from '../options/member-flags.ts';
import type { JoinFlags } from '../serve/invited-member.ts';
import { lostData, planFileIn } from '../serve/lost-data.ts';
import { checkPorts, portsOf } from '../serve/ports.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { usageError } from '../terminal/exit-codes.ts';
import { InstalledMember } from './installed-member.ts';
import { invitationFileNote } from './invitation-note.ts';
import { moveMember } from './move-member.ts';
import { commandLine } from './service.ts';

/** What a repetition needs to know. Its file is written first, and marks the data directory as that of a founder. */
interface Plan {
  readonly members: number;
  /** The ids of the invitations that the last run has printed. */
  readonly invitations: readonly string[];
}

const invitationsPath = '/v1/cluster/invitations';

/**
 * Sets up the first member of a secured cluster, and prints a command for each missing member. On the machine of an
 * existing member, it applies a new address.
 * @throws CommandError
 */
export async function foundCluster(flags: JoinFlags, members: number | undefined, io: CommandIo): Promise<void> {
  const member = new InstalledMember();
  const { dataDir, backupDir, config, service } = member;
  const planFile = planFileIn(dataDir);
  const savePlan = (plan: Plan) => {
    writeSecretFile(planFile, [JSON.stringify(plan)]);
    service.own(planFile);
  };
  const earlier = existsSync(planFile) ? (JSON.parse(readFileSync(planFile, 'utf8')) as Plan) : null;
  const plan = { members: members ?? earlier?.members ?? 3, invitations: earlier?.invitations ?? [] };
  if (!earlier && member.canMove && members === undefined) return moveJoinedMember(member, flags, io);
  if (!earlier) member.refuseData();
  if (member.canMove) {
    await moveMember(member, flags, io);
    savePlan(plan);
  } else if (flags.peerAddress) {
    throw usageError('--peer-address is only for an invited member', 'use --host or --peer-host');
  } else if (earlier && existsSync(config)) {
    member.store(flags, existsSync(join(dataDir, memberPath)));
    savePlan(plan);
  } else {
    if (member.wasSetUp) throw lostData(config, dataDir);
    const all = { secure: 'true', dataDir, backupDir, ...flags };
    const options = memberOptionsFrom(all);
    await checkPorts(portsOf(options), options.host);
    service.makePrivateDirectory(dataDir);
    savePlan(plan);
    createSecretFile(secretFileIn(dataDir));
    member.store(all, false);
  }

  const status = await member.start('start', flags, io);
  if (!status) return io.writeError('\nThen repeat this "setup" command, which prints the next step.\n');
  io.writeError(`${status.node} serves at ${member.options.restAddress}.\n`);
  io.writeError(`Keep a copy of ${secretFileIn(dataDir)} outside the cluster, because backups do not contain it.\n`);
  await revokeUnused(member, plan, io);
  const invitations: Invitation[] = [];
  while (status.members.length + invitations.length < plan.members) {
    invitations.push(await member.call({ method: 'POST', path: invitationsPath, body: { valid_seconds: 3_600 } }));
    savePlan({ ...plan, invitations: invitations.flatMap(({ id }) => id ?? []) });
  }
  if (invitations.length > 0) {
    io.writeError('On the machine of each further member, run one of these commands as root:\n\n');
    io.protectOutput?.();
    for (const { address, token } of invitations) io.write(commandLine(['chora-manifest', 'setup', address, token]));
    io.writeError('\nKeep them secret. Each works once, for an hour. To get new ones, repeat this command.\n');
    io.writeError(invitationFileNote);
  }
  io.writeError(member.webUiSteps);
  io.writeError(member.nextStep);
}

async function moveJoinedMember(member: InstalledMember, flags: JoinFlags, io: CommandIo): Promise<void> {
  await moveMember(member, flags, io);
  const status = await member.start('start', flags, io);
  if (status)
    io.writeError(`${status.node} serves at ${member.options.restAddress}, in the cluster that it joined earlier.\n`);
}

/** Each open invitation gives away the cluster secret, so no more of them stay open than members are missing. */
async function revokeUnused(member: InstalledMember, plan: Plan, io: CommandIo): Promise<void> {
  const { invitations } = await member.call<InvitationList>({ method: 'GET', path: invitationsPath });
  const unused = invitations.filter(({ id }) => plan.invitations.includes(id));
  for (const { id } of unused) await member.call({ method: 'DELETE', path: `${invitationsPath}/${id}` });
  if (unused.length > 0) io.writeError('The unused invitations of the last run no longer work.\n');
}
