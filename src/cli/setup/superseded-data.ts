import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { decodeMember, memberPath } from '../../consensus/storage/member-file.ts';
import { ReadOnlyFiles } from '../../consensus/storage/read-only-files.ts';
import { parseAddress } from '../../consensus/transport/address.ts';
import { isInvitationOf } from '../../consensus/transport/tls/invitations.ts';
import { identityOf } from '../../member/membership/founding.ts';
import { ownerGuard } from '../../server/config/owner-rights.ts';
import { readClusterSecretFile, secretFileIn } from '../../server/config/secret-files.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import type { GivenInvitation } from './given-invitation.ts';
import type { InstalledMember } from './installed-member.ts';
import { copyAside, emptyDirectory } from './moved-data.ts';
import { lookAt } from './old-members.ts';

/**
 * Makes room for a new member on a machine of a cluster that was restored elsewhere. It leaves all data alone that it
 * cannot prove to be superseded.
 * @throws CommandError
 */
export async function moveSupersededData(
  member: InstalledMember,
  given: GivenInvitation,
  io: CommandIo,
): Promise<void> {
  const { dataDir } = member;
  if (!member.wasSetUp) return;
  const hasRun = existsSync(join(dataDir, memberPath));
  if (hasRun && !(await isSuperseded(member, given).catch(() => false))) return;
  // The unit of a member that has lost its data keeps trying to start, and must not begin with half of the new files.
  await member.stop();
  if (!hasRun) return;
  io.writeError(`The earlier data of this machine is now in ${copyAside(dataDir)}.\n`);
  emptyDirectory(dataDir);
}

async function isSuperseded(member: InstalledMember, { address, invitation }: GivenInvitation): Promise<boolean> {
  const { dataDir, stored } = member;
  if ((await member.look())?.isReady) return false;
  const bytes = await new ReadOnlyFiles(dataDir, ownerGuard).read(memberPath);
  const { identity, founders } = decodeMember(bytes ?? Buffer.alloc(0));
  // A member that has started with an empty disk has belonged to no cluster since.
  if (founders.length === 0) return true;
  const secrets = readClusterSecretFile(String(stored['cluster-secret-file'] ?? secretFileIn(dataDir)));
  if (!secrets.some((secret) => isInvitationOf(invitation, secret, identity.clusterId))) return false;
  // A restored cluster has the old secret and a new identity.
  const { host, port } = parseAddress(address);
  const addresses = [port - 3, Number(stored['rest-port'] ?? 8_500)].map((restPort) =>
    endpointText({ host, port: restPort }),
  );
  const urls = [...new Set(addresses)].flatMap((each) => [`https://${each}`, `http://${each}`]);
  const inviter = (await Promise.all(urls.map(lookAt))).find((each) => each?.isReady);
  return Boolean(inviter) && inviter?.identity !== identityOf(identity.clusterId, founders);
}
