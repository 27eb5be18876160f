import type { Command } from 'commander';
import { addressOf, isEveryInterface } from '../../config/addresses.ts';
import type { MemberOptions } from '../../config/member-options.ts';
import { configVariable } from '../../config/option-table.ts';
import { schemeOf } from '../../config/security.ts';
import type { AddressFlags } from './connection-options.ts';

export interface MemberFlags {
  readonly config?: string | undefined;
  readonly clusterSecretFile?: string | undefined;
}

export function addSecretOptions(command: Command): Command {
  return command
    .option(
      '--cluster-secret-file <FILE>',
      'the secret of the members, from which the admin token and the CA are derived',
    )
    .option('--config <FILE>', 'options of the member, as in "chora-manifest serve --config"');
}

/**
 * Uses what the options of a member say: its address, because it may not respond at the default of --url, and from its cluster
 * secret the CA and the admin token.
 */
export async function useMemberOptions(command: Command): Promise<void> {
  const { config = process.env[configVariable], clusterSecretFile, url } = command.opts<MemberFlags & AddressFlags>();
  // For a registry without TLS, "status" does not need to load the code of a member.
  if (!config && !clusterSecretFile && !/https:/i.test(url)) return;
  const { memberOptionsFrom } = await import('./member-flags.ts');
  let options: MemberOptions;
  try {
    options = memberOptionsFrom({ ...(config && { config }), clusterSecretFile });
  } catch (error) {
    // The variables of a client need not be valid for a member.
    if (!config && !clusterSecretFile) return;
    throw error;
  }
  if (config && command.getOptionValueSource('url') === 'default') {
    const address = addressOf(isEveryInterface(options.host) ? 'localhost' : options.host, options.restPort);
    command.setOptionValueWithSource('url', `${schemeOf(options)}://${address}`, 'config');
  }
  const [secret] = options.clusterSecrets ?? [];
  if (secret === undefined) return;
  const [{ adminTokenOf }, { authoritiesWith }] = await Promise.all([
    import('../../api/access/secrets.ts'),
    import('./authorities.ts'),
  ]);
  command.setOptionValue('ofSecret', {
    ca: authoritiesWith(options.clusterSecrets ?? []),
    token: adminTokenOf(secret),
  });
}
