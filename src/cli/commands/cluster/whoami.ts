import { bearerToken } from '../../../client/calls/token.ts';
import { type IdentityRecord, identityText } from '../../../shared/model/tokens.ts';
import {
  addConnectionOptions,
  type ConnectionFlags,
  membersIn,
  readCa,
  tokenOf,
} from '../../options/connection-options.ts';
import { parseDurationMs } from '../../options/flag-values.ts';
import { identityAt } from '../../options/member-token.ts';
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
    .summary('show the name and the rights of your token')
    .description('Shows the name under which the registry knows your token, its rights, and when it expires.')
    .addExamples(
      `\n  $ chora-manifest whoami\n  $ chora-manifest whoami --url https://10.0.0.1:8500 --ca ca.pem --token-file token\n`,
    )
    .action(async (flags: ConnectionFlags) => {
      const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
      const options = { timeoutMs, ca: readCa(flags), authToken: await bearerToken(await tokenOf(flags)) };
      const asking = [...membersIn(flags).keys()].map((address) => identityAt(address, options));
      const identity = await Promise.any(asking).catch(({ errors }: AggregateError) => {
        throw errors.find(({ retryable }) => !retryable) ?? errors[0];
      });
      const table = () => `${renderTable(columns, [identity], io.colour)}\n`;
      io.write((await renderData(identity, flags.output)) ?? table());
    });
}
