import { type Command, Option } from 'commander';
import { configVariable, optionTable } from '../../../server/config/option-table.ts';
import { flagOf, type ServeFlags, startedByDevFlag } from '../../options/member-flags.ts';
import { runMember } from '../../serve/run-member.ts';
import { exitWithParentFlag } from '../../terminal/stop-signals.ts';

export function addServeCommand(program: Command): void {
  const command = program
    .command('serve')
    .description(
      'Runs one member of a cluster until SIGTERM or Ctrl+C. It writes its log to standard output: readable lines to a terminal, and JSON lines to a pipe or a file.',
    )
    .option('--config <FILE>', `JSON or YAML file with options [${configVariable}]`)
    .addOption(new Option(exitWithParentFlag).hideHelp())
    .addOption(new Option(startedByDevFlag).hideHelp());
  for (const spec of optionTable) command.addOption(flagOf(spec).helpGroup(`${spec.section}:`));
  command
    .addHelpText(
      'after',
      `
Examples:
  A single member, to try it out:
  $ chora-manifest serve

  Create the secret of a cluster once, and copy the file to all members:
  $ chora-manifest secret --file cluster-secret

  The first of three members. Start the other two with their own --node-id and --host:
  $ chora-manifest serve --node-id node-1 --host 10.0.0.1 --data-dir /var/lib/manifest \\
      --cluster-secret-file cluster-secret \\
      --peers node-1=10.0.0.1:8503,node-2=10.0.0.2:8503,node-3=10.0.0.3:8503

  With options from a file, {"node-id": "node-1", "host": "10.0.0.1"}:
  $ chora-manifest serve --config manifest.json

You can set each option on the command line, as a variable (in brackets above) or in the --config file.
The command line has priority over variables, and variables over the file.
A time can have a unit, such as 500ms, 10s, 1m30s or 7d. A number without a unit has the unit shown above.

Exit codes:
  0 stopped   1 could not start, or failed   2 invalid options
  137 killed itself: it did not stop within --shutdown-grace-ms, or received a second signal`,
    )
    .action((flags: ServeFlags) => runMember(flags));
}
