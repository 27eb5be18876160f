import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import { shellWord } from '../../../base/text/shell-word.ts';
import { addressOf, isEveryInterface } from '../../../config/addresses.ts';
import { parseConfig } from '../../../config/config-file.ts';
import { warningsOf } from '../../../config/describe-options.ts';
import { gatherOptions } from '../../../config/given-options.ts';
import { isHostAndPort } from '../../../config/option-schemas.ts';
import { type OptionSpec, optionTable, variableOf } from '../../../config/option-table.ts';
import type { MemberOptions } from '../../../config/options.ts';
import { renderPeers } from '../../../config/peers.ts';
import { readSavedFile } from '../../../config/saved-file.ts';
import { secretFileIn } from '../../../config/secret-files.ts';
import { makeDirectory, privateUmask } from '../../../storage/make-directory.ts';
import { memberPath } from '../../../storage/member-file.ts';
import { isInvitation, redeem } from '../../../transport/tls/invitations.ts';
import { logAfterJoining, showJoining } from '../../cluster/join-progress.ts';
import { flagOf, givenFlags, memberOptionsFrom, type ServeFlags } from '../../options/member-flags.ts';
import type { Admission, JoinRequest } from '../../serve/inviter.ts';
import { movingAway, optionsFileIn } from '../../serve/old-data.ts';
import { checkPorts } from '../../serve/ports.ts';
import { writeSecretFile } from '../../serve/secret-file.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import { serve } from './serve.ts';

/** Options of `serve` that the operator of a new member cannot choose. */
const ofCluster = [
  'cluster-id',
  'peers',
  'join',
  'replaces',
  'role',
  'storage',
  'auth-token',
  'cluster-secret',
  'cluster-secret-file',
];
const specs = (optionTable as readonly OptionSpec[]).filter(({ name }) => !ofCluster.includes(name));
const listenFlags = ['host', 'peer-host', 'peer-port'];
const pathFlags = ['data-dir', 'backup-dir', 'auth-token-file'];
const commonFlags = ['node-id', 'data-dir', 'host', 'rest-port', 'grpc-port', 'peer-port'];

type JoinFlags = ServeFlags & { readonly peerAddress?: string };

export function addJoinCommand(program: Command, io: CommandIo): void {
  const command = program
    .command('join')
    .argument('<ADDRESS>', 'HOST:PORT of the peer port of the member that issued the invitation')
    .argument('<INVITATION>', 'from "chora-manifest member invite" or "chora-manifest member replace"')
    .summary('run a new member of a cluster, with an invitation')
    .description(
      'Joins a cluster and runs the new member until SIGTERM or Ctrl+C. The member gets its name, the cluster secret and the ' +
        'common options from the cluster, and stores them in its data directory. To restart it, run the same command again.',
    )
    .option(
      '--peer-address <HOST:PORT>',
      'where the other members reach this one, if it is behind NAT or has a host name',
    );
  for (const spec of specs) {
    const flag = flagOf({ ...spec, ...defaultsOfJoin[spec.name] });
    command.addOption(flag.hideHelp(!commonFlags.includes(spec.name)));
  }
  command
    .addHelpText(
      'after',
      `
You can also use the other options of "chora-manifest serve", except --config
and those that the invitation decides, such as --peers.

Examples:
  Run the command that "chora-manifest member invite" prints, and add your own options:
  $ chora-manifest join 10.0.0.1:8503 mjt_… --data-dir /var/lib/manifest

  Start the same member later, without the invitation:
  $ chora-manifest serve --config /var/lib/manifest/options.json

Exit codes:
  0 stopped   1 could not join or start, or failed   2 invalid options`,
    )
    .action((address: string, invitation: string, flags: JoinFlags) => joinAndServe(address, invitation, flags, io));
}

const defaultsOfJoin: Readonly<Record<string, Partial<OptionSpec>>> = {
  'node-id': { fallback: 'the next free one, such as node-4' },
  host: { fallback: 'the address from which this machine reaches the cluster' },
};

async function joinAndServe(address: string, invitation: string, flags: JoinFlags, io: CommandIo): Promise<void> {
  for (const each of [address, flags.peerAddress ?? address]) {
    if (!isHostAndPort(each))
      throw new CommandError(`"${each}" must be HOST:PORT, such as 10.0.0.1:8503`, exitCodes.usage);
  }
  if (!isInvitation(invitation)) {
    throw new CommandError('this is not a complete invitation', exitCodes.usage, 'copy the whole command again');
  }
  // `rejoin` needs the peers, which come with the invitation. `acceptInvitation` stores the given value.
  const options = memberOptionsFrom({ ...flags, rejoin: 'false' });
  // The member reads the token from the file that it stores, and must not have both.
  delete process.env[variableOf('auth-token')];
  const config = optionsFileIn(options.dataDir);
  const usedFile = join(options.dataDir, 'invitation.sha256');
  const used = createHash('sha256').update(invitation).digest('hex');
  // Exists until the operator has seen the end of the progress, which can take several starts.
  const joiningFile = join(options.dataDir, 'joining');
  const show = (line: string) => io.writeError(`${line}\n`);
  if (existsSync(usedFile) && readFileSync(usedFile, 'utf8').trim() === used) {
    storeNewDirectory(resolve(options.dataDir), config);
    storeNewAddress(flags, config);
  } else {
    try {
      await prepare(options);
      await acceptInvitation(address, invitation, flags, options, config);
      writeSecretFile(joiningFile, []);
      // Last, so that an interrupted first start never counts as complete.
      writeSecretFile(usedFile, [used]);
    } catch (error) {
      throw error instanceof CommandError ? error : new CommandError((error as Error).message);
    }
    show(
      `The invitation was accepted. To restart this member, repeat this command, or run: chora-manifest serve --config ${shellWord(config)}`,
    );
  }
  let isJoining = existsSync(joiningFile);
  const quietLog = (stored: MemberOptions) => {
    for (const warning of warningsOf(stored)) show(`warning: ${warning}`);
    return logAfterJoining(() => isJoining, show);
  };
  const report: Parameters<typeof serve>[1] = ({ member }, stored) => {
    if (!isJoining) return;
    // The member continues to join without this report.
    showJoining(member, stored, show)
      .then(() => rmSync(joiningFile, { force: true }))
      .catch((error: Error) => show(`Cannot show the progress (${error.message}). See "chora-manifest status".`))
      .finally(() => {
        isJoining = false;
      });
  };
  await serve({ ...flags, config }, report, isJoining && io.isTerminal ? quietLog : undefined);
}

/** An operator can have edited the file. Its problems were reported when it was read as options. */
const storedIn = (config: string) => parseConfig(readSavedFile(config), config, () => {}) as Record<string, unknown>;

/** After the data directory was moved or copied, its options still name the old one, and the token in it. */
function storeNewDirectory(dataDir: string, config: string): void {
  const before = gatherOptions({ flags: {}, environment: {}, configFile: config }, []).get('data-dir')?.text;
  if (before === undefined || before === dataDir) return;
  const stored = storedIn(config);
  if (stored['auth-token-file'] === join(before, 'auth-token')) stored['auth-token-file'] = join(dataDir, 'auth-token');
  writeSecretFile(config, [JSON.stringify({ ...stored, 'data-dir': dataDir }, null, 2)]);
}

/** The invitation is used up, so a wrong address has to be corrected without it. @throws CommandError */
function storeNewAddress(flags: JoinFlags, config: string): void {
  const before = memberOptionsFrom({ config }, {});
  const { nodeId, peers, peerHost, peerPort } = memberOptionsFrom({ ...flags, config });
  const stored = peers.get(nodeId) ?? '';
  // Another address is that of a NAT, or a host name.
  const isDirect = stored === addressOf(before.peerHost, before.peerPort) && !isEveryInterface(peerHost);
  const address = flags.peerAddress ?? (isDirect ? addressOf(peerHost, peerPort) : stored);
  if (address === stored) return;
  const listening = Object.entries(givenFlags(flags)).filter(([name]) => listenFlags.includes(name));
  const changed = {
    ...storedIn(config),
    ...Object.fromEntries(listening),
    peers: renderPeers(new Map([...peers, [nodeId, address]])),
  };
  // Otherwise, a mistake would prevent all later starts.
  memberOptionsFrom({ ...flags, config, peers: changed.peers });
  writeSecretFile(config, [JSON.stringify(changed, null, 2)]);
}

/** Finds mistakes before the invitation is used up. @throws CommandError, Error */
async function prepare({ dataDir, host, peerHost, restPort, grpcPort, peerPort }: MemberOptions): Promise<void> {
  if (existsSync(dataDir) && readdirSync(dataDir).some((name) => name !== 'lost+found')) {
    const config = optionsFileIn(dataDir);
    const restart = existsSync(config)
      ? `. To start its member, run: chora-manifest serve --config ${shellWord(config)}`
      : '';
    // Other directories can have files that belong to something else.
    const move = existsSync(join(dataDir, memberPath))
      ? `\nIf its member has left the cluster, or the cluster was restored, stop that member. Then run this, and repeat "join":\n  ${movingAway(dataDir).command}`
      : '';
    throw new CommandError(
      `the data directory ${dataDir} is not empty`,
      exitCodes.failure,
      `a new member needs an empty --data-dir${restart}${move}`,
    );
  }
  process.umask(privateUmask);
  await makeDirectory(dataDir);
  // Only a write finds a full disk.
  const probe = join(dataDir, 'probe');
  try {
    writeSecretFile(probe, []);
    rmSync(probe);
  } catch (error) {
    throw new CommandError(
      `cannot write to the data directory ${dataDir}: ${(error as Error).message}`,
      exitCodes.failure,
      'check its free space and its permissions, and run this command again',
    );
  }
  const ports = [
    { port: restPort, option: '--rest-port' },
    { port: grpcPort, option: '--grpc-port' },
    { port: peerPort, option: '--peer-port', host: peerHost },
  ];
  await checkPorts(ports, host);
}

/** Uses the invitation, and stores all that `serve` needs. */
async function acceptInvitation(
  address: string,
  invitation: string,
  flags: JoinFlags,
  options: MemberOptions,
  config: string,
) {
  const given = gatherOptions({ flags: givenFlags(flags), environment: process.env }, []);
  const isHostGiven = given.has('host') || given.has('peer-host');
  let ownHost = options.peerHost;
  let ownAddress = '';
  const admission = (await redeem(address, invitation, (localAddress): JoinRequest => {
    if (!isHostGiven || isEveryInterface(ownHost)) ownHost = localAddress;
    ownAddress = flags.peerAddress ?? addressOf(ownHost, options.peerPort);
    return { nodeId: given.get('node-id')?.text, address: ownAddress };
  })) as Admission;
  const { nodeId, inviter, clusterSecrets } = admission;
  const authTokens = options.authTokens ?? admission.authTokens;
  const tokenFile = resolve(options.dataDir, 'auth-token');
  const own = [...given].filter(([name]) => specs.some((spec) => spec.name === name));
  const stored: Record<string, string | number | boolean | null> = {
    ...admission.options,
    // A cluster that keeps its client ports on loopback must not get a member that opens them.
    ...(isHostGiven ? {} : { [admission.isPublic ? 'host' : 'peer-host']: ownHost }),
    ...(isEveryInterface(options.host) && {
      'rest-address': `http://${addressOf(ownHost, options.restPort)}`,
      'grpc-address': addressOf(ownHost, options.grpcPort),
    }),
    ...(!given.has('auth-token-file') && authTokens && { 'auth-token-file': tokenFile }),
    ...Object.fromEntries(own.map(([name, { text }]) => [name, text])),
    'node-id': nodeId,
    'data-dir': options.dataDir,
    join: true,
    peers: renderPeers(new Map(Object.entries({ ...admission.peers, [inviter]: address, [nodeId]: ownAddress }))),
  };
  // Later starts can have another working directory.
  for (const name of pathFlags) if (stored[name]) stored[name] = resolve(String(stored[name]));
  writeSecretFile(secretFileIn(options.dataDir), clusterSecrets);
  if (!given.has('auth-token-file') && authTokens) writeSecretFile(tokenFile, authTokens);
  writeSecretFile(config, [JSON.stringify(stored, null, 2)]);
}
