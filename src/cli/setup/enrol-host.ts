import { errorText } from '../../shared/base/text/error-text.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import { allNodes, nodeOfRecord } from '../../shared/model/nodes/node-records.ts';
import { matchesPattern } from '../../shared/replicated/access/tokens.ts';
import { nodeKey } from '../../shared/replicated/nodes/nodes.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import type { GivenInvitation } from './given-invitation.ts';
import { InstalledAgent } from './installed-agent.ts';
import { refuseToStopConsul } from './running-consul.ts';
import { commandLine, run, type Show } from './service.ts';

/** Sets up the host agent. A running Consul is stopped last, when all that can be checked is right. @throws CommandError */
export async function enrolHost(given: GivenInvitation, io: CommandIo, environmentOfShell?: string): Promise<void> {
  const show: Show = (line) => io.writeError(`${line}\n`);
  const agent = new InstalledAgent();
  const { service, url: earlierUrl } = agent;
  agent.refuseEnvironmentOfShell(environmentOfShell);
  agent.prepare();
  const { node, services, report } = agent.dryRun();
  show(report);
  const earlier = agent.isEnrolled ? await findValidIdentity(agent, given) : null;
  if (earlier?.node && earlier.node !== node) throw otherName(agent, earlier.node, node);
  if (earlier) show(`${node} is already enrolled at ${agent.url}, so the invitation is not used.`);
  else await agent.enrol(given, node);

  const hasConsul = service.isManaged && run(['systemctl', 'is-active', 'consul']).ok;
  const identity = earlier ?? (await service.waitFor(() => agent.identity(), show));
  const lack = lackOfRights(identity, services);
  if (lack && hasConsul) {
    const hint = `${lack.fix}\nThen repeat this command. To switch without that right, stop Consul first.`;
    throw new CommandError(`Consul keeps running, because ${lack.problem}`, exitCodes.unauthorized, hint);
  }
  if (hasConsul) await refuseToStopConsul(node, report, show);
  if (lack) show(`warning: ${lack.problem}; ${lack.fix}`);
  if (!service.isManaged) {
    show('The files are ready, but no systemd unit can run the agent here. Stop Consul if it runs, and start this:\n');
    return io.write(commandLine(agent.command));
  }

  try {
    // The unit conflicts with Consul's unit, so systemd stops Consul now.
    service.systemctl(earlier && agent.url === earlierUrl ? 'start' : 'restart');
    await service.waitFor(() => checkRegistered(agent, node), show);
  } catch (error) {
    if (hasConsul) {
      agent.undoStart();
      service.systemctl('start', 'consul');
      show('The agent does not serve, so Consul was started again.');
    }
    throw error;
  }
  service.systemctl('enable');
  if (run(['systemctl', 'is-enabled', 'consul']).ok) {
    service.systemctl('disable', 'consul');
    show('Consul is stopped and disabled.');
  }
  show(`The agent serves, and ${node} is a node of the cluster. To see all nodes, run: chora-manifest nodes`);
}

/** Returns `null` if the cluster has deleted the token, as it does when it removes the node. @throws CommandError */
async function findValidIdentity(agent: InstalledAgent, { address }: GivenInvitation): Promise<IdentityRecord | null> {
  try {
    return await agent.identity().catch(async (error: unknown) => {
      // All members may have been replaced. Only the stored CA can prove that the given address is of the same cluster.
      if (isRejection(error) || !agent.hasCa) throw error;
      const url = new URL(`https://${address.replace(/^https?:\/\//i, '')}`).origin;
      const identity = await agent.identity(url);
      agent.addUrl(url);
      return identity;
    });
  } catch (error) {
    if (isRejection(error)) return null;
    throw new CommandError(
      `this host is already enrolled at ${agent.url}, but cannot check its token: ${errorText(error)}`,
      exitCodes.unavailable,
      `repeat this command when a member runs. To enrol the host in another cluster, delete ${agent.directory} first`,
    );
  }
}

function isRejection(error: unknown): boolean {
  return error instanceof CommandError && error.exitCode === exitCodes.unauthorized;
}

function otherName({ directory, dataDir }: InstalledAgent, enrolled: string, node: string): CommandError {
  return new CommandError(
    `this host is named ${node}, but has the token of the node ${enrolled}`,
    exitCodes.failure,
    [
      'do one of the following, and repeat this command:',
      `If this host is a clone of ${enrolled}, stop its agent, and delete ${directory} and ${dataDir}.`,
      `To rename the node, stop its agent, and run this on a member once the node is silent: chora-manifest nodes remove ${shellWord(enrolled)}`,
      `To keep the node's name, set node_name to "${enrolled}" in /etc/consul.d.`,
    ].join('\n  '),
  );
}

function lackOfRights(
  { name, write }: IdentityRecord,
  services: readonly string[],
): { readonly problem: string; readonly fix: string } | null {
  const missing = services.filter((service) => !write.some((pattern) => matchesPattern(pattern, service)));
  if (missing.length === 0) return null;
  return {
    problem: `the host's token may not write ${missing.join(', ')}`,
    fix: `on a member, run: chora-manifest token update ${shellWord(name)} --add-write ${shellWord(missing.join())}`,
  };
}

async function checkRegistered(agent: InstalledAgent, name: string): Promise<void> {
  const ofNode = { ...allNodes, metadata: { [nodeKey]: name } };
  const nodes = (await (await agent.client()).list(ofNode)).map((record) => nodeOfRecord(record));
  if (nodes.some((node) => node?.name === name && !node.isSilent)) return;
  throw new Error(`the agent has not registered ${name} yet`);
}
