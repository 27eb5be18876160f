import { environmentOfReport } from '../options/command-environment.ts';
import { type AddressFlags, addAddressOptions, lastingClientFor } from '../options/connection-options.ts';
import { type CommandIo, hint } from '../terminal/command-io.ts';
import type { CommandWithHelp } from '../terminal/help.ts';

export function addMcpCommand(program: CommandWithHelp, io: CommandIo): void {
  addAddressOptions(program.command('mcp'))
    .description(
      'Runs an MCP server with which an AI agent finds services by their task. It only reads, and continues at another member when one fails.',
    )
    .addExamples(`
  $ chora-manifest mcp
  $ chora-manifest mcp --url http://10.0.0.1:8500,http://10.0.0.2:8500

In the configuration of an agent:
  {"mcpServers":{"manifest":{"command":"chora-manifest","args":["mcp"]}}}
`)
    .action(async (flags: AddressFlags) => {
      const environment = environmentOfReport(undefined);
      const client = await lastingClientFor(flags);
      const { serveAgent } = await import('../../server/api/mcp/stdio.ts');
      hint(io, 'An agent starts this command: see --help. Press Ctrl+D to end it.\n');
      await serveAgent(client.calls, environment, ({ message }) => io.writeError(`warning: ${message}\n`));
      client.calls.close();
    });
}
