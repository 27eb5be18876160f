import type { CommandIo } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { addSyncConsulCommand } from './consul.ts';
import { addKubernetesSync } from './kubernetes.ts';
import { addRegionSync } from './manifest.ts';

export function addSyncCommand(program: CommandWithHelp, io: CommandIo): void {
  const sync = program
    .command('sync')
    .description(
      'Follows another system, and keeps its instances in a source of the registry. The instances stay when the ' +
        'command stops. A second process with the same --source waits as a standby.',
    )
    .addExamples(`
  $ chora-manifest sync kubernetes --source prod-a
  $ chora-manifest sync consul http://consul.internal:8500 --source consul
  $ chora-manifest sync manifest http://us-1.internal:8500 --source us
`);
  addKubernetesSync(sync, io);
  addSyncConsulCommand(sync, io);
  addRegionSync(sync, io);
}
