import type { Command } from 'commander';
import type { CaSource } from '../../client/calls/member.ts';
import { warnFirst } from '../../client/calls/warnings.ts';
import type { MemberOptions } from '../../server/config/member-options.ts';
import { ownUrlOf } from '../../server/config/security.ts';
import type { CommandWithHelp } from '../terminal/help.ts';
import { secretOptions } from './connection-flags.ts';
import { installedFiles } from './installed-files.ts';
import type { CommandPurpose } from './local-registry.ts';

export interface MemberFlags {
  readonly config?: string | undefined;
  readonly clusterSecretFile?: string | undefined;
}

/** The CA and the token that a client command takes from the configuration of a cluster member on the same machine. */
export interface MemberCredentials {
  readonly ca: CaSource;
  /**
   * The token is the member's `auth-token` if that is set, because it has fewer rights, and otherwise the admin token.
   */
  readonly token: string | undefined;
  /** Whether the command writes, and so needs a token even if the registry allows anonymous reads. */
  readonly isForWrites: boolean;
}

/**
 * These commands need a token that allows writes. `whoami` changes nothing, but it has to show the identity with which
 * the other commands write.
 */
const writingCommands: readonly string[] = [
  'register',
  'apply',
  'update',
  'drain',
  'deregister',
  'expect',
  'import',
  'lock',
  'whoami',
];

export function addSecretOptions(command: CommandWithHelp): CommandWithHelp {
  for (const option of secretOptions()) command.addOption(option);
  return command.hook('preAction', useInstalledSecret);
}

/** A command that only derives something from the cluster secret uses the member of this machine, if it has no other secret. */
async function useInstalledSecret(command: Command): Promise<void> {
  const flags = command.opts<MemberFlags>();
  if ('url' in flags || flags.config || process.env.MANIFEST_CONFIG) return;
  const { memberConfig } = installedFiles();
  const { optionsOfMembers } = await import('./member-flags.ts');
  if (memberConfig && !optionsOfMembers(flags).some(({ clusterSecrets }) => clusterSecrets))
    command.setOptionValue('config', memberConfig);
}

function isForWrites(command: Command): boolean {
  return writingCommands.includes(command.name()) || (command.name() === 'locks' && command.args[0] === 'revoke');
}

function purposeOf(command: Command): CommandPurpose {
  if (command.getOptionValue('isForOperators') || ['status', 'doctor'].includes(command.name())) return 'members';
  return isForWrites(command) ? 'write' : 'read';
}

/**
 * Directs a command to the member or the agent of this machine. A command with a given address is left alone, so a secret
 * that the user has not named goes only to the member that it belongs to.
 * @returns the configuration file of the member, if the command is to call that member
 */
async function useLocalRegistry(command: Command, givenCa: () => CaSource): Promise<string | undefined> {
  if (command.getOptionValueSource('url') !== 'default') return undefined;
  const files = installedFiles();
  if (!files.memberConfig && !files.agentDirectory) return undefined;
  const { url: defaultUrl, token, tokenFile } = command.opts();
  const hasToken = Boolean(token || tokenFile);
  const { findLocalRegistry } = await import('./local-registry.ts');
  const search = { defaultUrl, ca: givenCa(), hasToken, purpose: purposeOf(command) };
  const { config, url } = await findLocalRegistry(files, search);
  if (url) command.setOptionValueWithSource('url', url, 'config');
  // Admin commands prefer the admin token of `--config`, which must not replace the token of a user who named no file.
  if (config && !hasToken) command.setOptionValue('config', config);
  return config;
}

/**
 * Completes the connection options of a command with the options of a member: its address, the CA from its cluster secret,
 * and a token. What the user has given with `--url`, `--ca`, a token or their variables has priority.
 * @throws CommandError if a file that the user named on the command line cannot be used
 */
export async function useMemberOptions(command: Command, givenCa: () => CaSource): Promise<void> {
  const { config: configFlag, clusterSecretFile } = command.opts<MemberFlags>();
  const named = configFlag ?? process.env.MANIFEST_CONFIG;
  const config = named || (await useLocalRegistry(command, givenCa));
  // Most commands use no member configuration. They start faster if they do not load the code that reads it.
  if (!config && !clusterSecretFile && !mayFindSecret(command.getOptionValue('url'))) return;
  const { optionsOfMembers } = await import('./member-flags.ts');
  let members: readonly MemberOptions[];
  try {
    members = optionsOfMembers({ config, clusterSecretFile });
  } catch (error) {
    if (configFlag || clusterSecretFile) throw error;
    // The error is not fatal if the user named no file on the command line: a client's variables need not be valid
    // options of a member, and the user may not be allowed to read the member's files.
    if (config) warnFirst(`MANIFEST_CONFIG is ignored: ${(error as Error).message}`, 'ManifestSettingsWarning');
    return;
  }
  const [own] = members;
  if (own && config && command.getOptionValueSource('url') === 'default') {
    command.setOptionValueWithSource('url', ownUrlOf(own), 'config');
  }
  const secrets = members.flatMap(({ clusterSecrets }) => clusterSecrets ?? []);
  const credentials: MemberCredentials = {
    ca: secrets.length > 0 ? (await import('./authorities.ts')).authoritiesWith(secrets) : undefined,
    token:
      own?.authTokens?.[0] ??
      (secrets[0] && (await import('../../server/api/access/secrets.ts')).adminTokenOf(secrets[0])),
    isForWrites: isForWrites(command),
  };
  command.setOptionValue('ofMember', credentials);
}

/**
 * Whether to look for a cluster secret although no flag names it. A secret in a data directory below the working
 * directory is used only for an https URL, because the user has not asked for it.
 */
function mayFindSecret(url: string): boolean {
  const { MANIFEST_CLUSTER_SECRET, MANIFEST_CLUSTER_SECRET_FILE } = process.env;
  return Boolean(MANIFEST_CLUSTER_SECRET || MANIFEST_CLUSTER_SECRET_FILE) || /https:/i.test(url);
}
