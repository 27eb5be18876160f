import { type IdentityRecord, identityText } from '../../../shared/model/access/token-service.ts';
import { addConnectionOptions, type ConnectionFlags } from '../../options/connection-options.ts';
import { fetchIdentity } from '../../options/own-identity.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, renderData, renderTable } from '../../terminal/output.ts';

const columns: readonly Column<IdentityRecord>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'KIND', value: ({ kind }) => kind },
  { title: 'RIGHTS', value: identityText },
  { title: 'EXPIRES', value: ({ expires_at }) => expires_at ?? 'never' },
];

export function addWhoAmICommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(program.command('whoami'))
    .description('Shows the name under which the registry knows your token, its rights, and when it expires.')
    .addExamples(
      `\n  $ chora-manifest whoami\n  $ chora-manifest whoami --url https://10.0.0.1:8500 --ca ca.pem --token-file token\n`,
    )
    .action(async (flags: ConnectionFlags) => {
      const identity = await fetchIdentity(flags);
      const table = () => `${renderTable(columns, [identity], io.colour)}\n`;
      io.write((await renderData(identity, flags.output)) ?? table());
    });
}
