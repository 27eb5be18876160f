/** Finds the member or the host agent of this machine, for a command that was given no address. No request here has a token. */

import { introductionOf } from '../../client/calls/introduction.ts';
import type { CaSource } from '../../client/calls/member.ts';
import { warnFirst } from '../../client/calls/warnings.ts';
import { needsClusterSecret, ownUrlOf } from '../../server/config/security.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import { commandTransport } from './command-transport.ts';
import type { InstalledFiles } from './installed-files.ts';
import { needsToken } from './member-token.ts';

const timeoutMs = 2_000;

/** What a command does. `members` stands for the commands that examine or administer the cluster. */
export type CommandPurpose = 'read' | 'write' | 'members';

export interface RegistrySearch {
  readonly defaultUrl: string;
  readonly ca: CaSource;
  readonly hasToken: boolean;
  readonly purpose: CommandPurpose;
}

/** The configuration file of the member, or the address of the agent. With neither, the command keeps its default. */
export interface FoundRegistry {
  readonly config?: string;
  readonly url?: string;
}

interface LocalMember {
  readonly config: string;
  readonly url: string;
  readonly ca: CaSource;
}

export async function findLocalRegistry(files: InstalledFiles, search: RegistrySearch): Promise<FoundRegistry> {
  const { defaultUrl, ca, hasToken, purpose } = search;
  const atDefault = await clusterAt(defaultUrl, ca);
  if (atDefault) {
    if (hasToken || !files.memberConfig) return {};
    const lacksRights =
      purpose === 'members' || (await needsToken([defaultUrl], purpose === 'write', { timeoutMs, ca }));
    const member = lacksRights ? await readMember(files.memberConfig).catch(() => null) : null;
    // The default address can lead to another cluster, such as that of `dev`, and the command is then meant for that one.
    const own = member && (await clusterAt(member.url, ca ?? member.ca));
    return member && own?.identity && own.identity === atDefault.identity ? { config: member.config } : {};
  }
  let problem: string | null = null;
  try {
    if (files.memberConfig) return { config: (await readMember(files.memberConfig)).config };
  } catch (error) {
    problem = errorText(error).replace(/\s*\n\s*/g, ' ');
  }
  const url = files.agentDirectory && (await agentUrlIn(files.agentDirectory).catch(() => null));
  if (url && (await clusterAt(url, undefined))) return { url };
  if (problem !== null) {
    warnFirst(
      `The member's configuration ${files.memberConfig} is not used: ${problem}. Run the command as root, or give it --url, and for a secured cluster --ca and --token-file.`,
      'ManifestSettingsWarning',
    );
  }
  return {};
}

/**
 * Returns `null` if no registry serves at the address. A slow server counts as a registry of an unknown cluster, so that
 * load cannot send a command to another cluster.
 */
async function clusterAt(url: string, ca: CaSource): Promise<{ readonly identity: string | null } | null> {
  const member = commandTransport.connect(url, ca);
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    return { identity: (await introductionOf(member, { signal })).cluster_identity };
  } catch (error) {
    const isBusy = (error as RegistryError).code === 'rate_limit_exceeded';
    return signal.aborted || isBusy ? { identity: null } : null;
  } finally {
    member.close();
  }
}

/** @throws if the user cannot read the file, or the secrets that it names */
async function readMember(config: string): Promise<LocalMember> {
  const [own] = (await import('./member-flags.ts')).optionsOfMembers({ config });
  const secrets = own.clusterSecrets;
  if (!secrets && needsClusterSecret(own)) throw new Error(`no cluster secret can be read in ${own.dataDir}`);
  const ca = secrets ? (await import('./authorities.ts')).authoritiesWith(secrets) : undefined;
  return { config, url: ownUrlOf(own), ca };
}

/** @throws ConfigError */
async function agentUrlIn(directory: string): Promise<string | null> {
  const { readConfiguration } = await import('../../agent/config/read-configuration.ts');
  const { localUrlOf } = await import('../../agent/listening.ts');
  const { httpAddresses, httpPort } = await readConfiguration({ directories: [directory], skipsHttps: true });
  return httpPort === null ? null : localUrlOf(httpAddresses, httpPort);
}
