import { checkHistoryCommand } from '../test/linearizability/command.ts';

process.exitCode = checkHistoryCommand(process.argv.slice(2));
