import { type Command, Option } from 'commander';
import { collect, once } from '../options/flag-values.ts';
import type { AgentFlags } from '../serve/run-agent.ts';
import type { CommandIo } from '../terminal/command-io.ts';

const logLevels = ['debug', 'info', 'warn', 'error', 'silent'] as const;

/**
 * The agent has its own connection options, and no `--config`: with the configuration of a member, every program on the
 * host would get the admin token.
 */
export function addAgentCommand(program: Command, io: CommandIo): void {
  const options = [
    new Option('--url <URL,…>', 'addresses of the members, separated by commas').env('MANIFEST_URL'),
    new Option('--ca <FILE>', 'CA of the members, if they use TLS').env('MANIFEST_CA_FILE'),
    new Option('--token-file <FILE>', 'token for the agent, and for every request that has none').env(
      'MANIFEST_AUTH_TOKEN_FILE',
    ),
    new Option('--config-dir <DIRECTORY>', "directory with Consul's .hcl and .json files; repeatable").argParser(
      collect,
    ),
    new Option('--config-file <FILE>', 'one such file; repeatable').argParser(collect),
    new Option('--data-dir <DIRECTORY>', 'where the agent keeps its services and remembered answers')
      .env('MANIFEST_AGENT_DATA_DIR')
      .default('.manifest/agent'),
    new Option('--node <NAME>', 'name of this node, in place of node_name or the host name')
      .env('MANIFEST_AGENT_NODE')
      .argParser<string>(once),
    new Option('--allowed-hosts <NAME,…>', 'other host names under which programs reach the agent')
      .env('MANIFEST_ALLOWED_HOSTS')
      .default('', 'localhost and IP addresses'),
    new Option('--containers <SOCKET>', 'register the labelled containers of Docker or Podman at this socket')
      .env('MANIFEST_AGENT_CONTAINERS')
      .argParser<string>(once),
    new Option('--container-variables', "also read registrator's variables, such as SERVICE_NAME"),
    new Option(
      '--serve-containers <ADDRESS>',
      "let containers look up services at their bridge's address, such as 172.17.0.1",
    ),
    new Option('--log-level <LEVEL>', 'least severe level to log').choices(logLevels).default('info'),
    new Option('--dry-run', 'show what the files and containers define and what would not work, and start nothing'),
    // The systemd unit runs this before a reload. Unlike a dry run, it accepts settings that the agent only warns about.
    new Option('--check-restart-of <PID>', 'fail if the running agent could not start again').hideHelp(),
  ];
  const command = program
    .command('agent')
    .description(
      'Runs the host agent, which serves HTTP on 127.0.0.1:8500 and DNS on 127.0.0.1:8600 for the programs of this machine. It keeps their services registered, runs their checks, and forwards all other requests to the members. The settings client_addr and ports in the files choose other addresses. MANIFEST_ENVIRONMENT puts the services and the lookups of the host into an environment. SIGHUP reads the files again, and SIGTERM deregisters nothing.',
    );
  for (const option of options) command.addOption(option);
  command
    .addHelpText(
      'after',
      `
Examples:
  $ chora-manifest agent --config-dir /etc/consul.d --dry-run
  $ chora-manifest agent --config-dir /etc/consul.d --url http://10.0.0.1:8500,http://10.0.0.2:8500
  $ chora-manifest agent --url https://10.0.0.1:8500 --ca ca.pem --token-file token
  $ chora-manifest agent --containers /var/run/docker.sock --dry-run

Exit codes:
  0 stopped   1 could not start, or a dry run found something unsupported
  2 invalid options or files`,
    )
    .action(async (flags: AgentFlags) => {
      // The heap is tuned before the agent's modules are loaded, because loading them would grow it.
      if (io.signals === process) (await import('../../agent/small-heap.ts')).tuneHeapForAgent();
      await (await import('../serve/run-agent.ts')).runAgent(flags, io);
    });
}
