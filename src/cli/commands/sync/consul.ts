import { serversService } from '../../../shared/consul/members-alias.ts';
import { exampleConsulUrl } from '../../../sync/consul/consul-api.ts';
import { ConsulFollower } from '../../../sync/consul/consul-follower.ts';
import { consulAt, consulVariablesHelp } from '../../consul/connect.ts';
import { copiesInSource, spellingsUnder } from '../../consul/source-copies.ts';
import { collect, parseDurationMs, withoutCommas } from '../../options/flag-values.ts';
import { addSyncOptions, runSync, type SyncFlags } from '../../sync/run-sync.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';

interface ConsulFlags extends SyncFlags {
  readonly service?: readonly string[];
  readonly allowEmpty?: boolean;
}

export function addSyncConsulCommand(sync: CommandWithHelp, io: CommandIo): void {
  const command = sync
    .command('consul')
    .argument('<ADDRESS>', "URL of Consul's HTTP API; set CONSUL_HTTP_TOKEN if Consul needs a token")
    .summary('keep the services of a running Consul in the registry')
    .description(
      'Follows the services of a running Consul, with their health and maintenance, and changes nothing in Consul. An ' +
        'instance that leaves Consul leaves the registry. While Consul cannot be read, nothing is removed.',
    )
    .option('--service <NAME>', 'follow only this service of Consul; can be repeated', collect)
    .option('--allow-empty', 'remove all instances even if the token sees nothing at all in Consul');
  addSyncOptions(command)
    .addExamples(`
  $ chora-manifest sync consul ${exampleConsulUrl} --source consul
  $ chora-manifest sync consul ${exampleConsulUrl} --source consul --service web --service billing

${consulVariablesHelp}
`)
    .action((address: string, flags: ConsulFlags) => {
      const api = consulAt(address, parseDurationMs(flags.timeout, '--timeout'), 'ADDRESS');
      const connection = { ...flags, output: 'json' } as const;
      const settings = {
        source: flags.source,
        services: parseServices(flags),
        allowEmpty: flags.allowEmpty === true,
        readCopies: () => copiesInSource(flags.source, connection),
        readSpellings: (name: string) => spellingsUnder(name, connection),
      };
      return runSync(flags, io, 'consul', () => new ConsulFollower(api, settings));
    });
}

function parseServices({ service }: ConsulFlags): readonly string[] | undefined {
  const names = withoutCommas(service, '--service');
  const wrong = names?.find((name) => ['', '.', '..', serversService].includes(name));
  if (wrong === undefined) return names && [...new Set(names)];
  throw usageError(`--service must name one of your services in Consul, not "${wrong}"`);
}
