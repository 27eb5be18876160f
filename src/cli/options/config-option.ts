import type { Command } from 'commander';
import { addressOf, isEveryInterface } from '../../config/addresses.ts';
import { configVariable } from '../../config/option-table.ts';

export function addConfigOption(command: Command): Command {
  return command.option('--config <FILE>', 'options of the member, as in "chora-manifest serve --config"');
}

/** A member that listens on its own address or port does not respond at the default of --url. */
export async function useAddressOfConfig(command: Command): Promise<void> {
  const { config = process.env[configVariable], clusterSecretFile } = command.opts<{
    config?: string;
    clusterSecretFile?: string;
  }>();
  if (!config || command.getOptionValueSource('url') !== 'default') return;
  // Without a file, "status" does not need to load the code of a member.
  const { memberOptionsFrom } = await import('./member-flags.ts');
  const { host, restPort } = memberOptionsFrom({ config, clusterSecretFile });
  const url = `http://${addressOf(isEveryInterface(host) ? 'localhost' : host, restPort)}`;
  command.setOptionValueWithSource('url', url, 'config');
}
