import type { Command } from 'commander';
import type { CommandIo } from './terminal/command-io.ts';
import type { CommandWithHelp } from './terminal/help.ts';

/**
 * @param trailing the arguments after `--`
 * @param loadAll returns a program with the options of all commands
 */
type AddCommand = (
  program: CommandWithHelp,
  io: CommandIo,
  trailing: readonly string[],
  loadAll: () => Promise<Command>,
) => void;

interface ListedCommand {
  /** The command's line in the main help. */
  readonly summary: string;
  load(): Promise<AddCommand>;
}

/**
 * The commands, grouped as `--help` shows them. Each command is loaded on demand, because the modules of `serve` take longer to
 * load than `list` takes to run.
 */
const groups: Readonly<Record<string, Readonly<Record<string, ListedCommand>>>> = {
  Development: {
    dev: {
      summary: 'start a registry on this machine, for development',
      load: async () => (await import('./commands/cluster/dev.ts')).addDevCommand,
    },
  },
  'Registering services': {
    register: {
      summary: 'register an instance of a service',
      load: async () => (await import('./commands/instances/register.ts')).addRegisterCommand,
    },
    apply: {
      summary: 'register the services in a file, which stay until they are removed',
      load: async () => (await import('./commands/instances/apply.ts')).addApplyCommand,
    },
    update: {
      summary: 'change the tags or other properties of an instance',
      load: async () => (await import('./commands/instances/update.ts')).addUpdateCommand,
    },
    drain: {
      summary: 'let clients use other instances, or restart an instance safely',
      load: async () => (await import('./commands/instances/drain.ts')).addDrainCommand,
    },
    deregister: {
      summary: 'remove an instance from the registry',
      load: async () => (await import('./commands/instances/deregister.ts')).addDeregisterCommand,
    },
    expect: {
      summary: 'state how many instances of a service should serve',
      load: async () => (await import('./commands/instances/expect.ts')).addExpectCommand,
    },
  },
  'Finding services': {
    list: {
      summary: 'list the registered instances',
      load: async () => (await import('./commands/instances/list.ts')).addListCommand,
    },
    services: {
      summary: 'list the services with their versions',
      load: async () => (await import('./commands/instances/services.ts')).addServicesCommand,
    },
    search: {
      summary: 'find the services that can do a task',
      load: async () => (await import('./commands/instances/search.ts')).addSearchCommand,
    },
    get: {
      summary: 'show the instances of one service',
      load: async () => (await import('./commands/instances/get.ts')).addGetCommand,
    },
    watch: {
      summary: 'show changes as they happen',
      load: async () => (await import('./commands/instances/watch.ts')).addWatchCommand,
    },
    history: {
      summary: 'show past changes',
      load: async () => (await import('./commands/instances/history.ts')).addHistoryCommand,
    },
    why: {
      summary: 'explain why a service is down, or was down',
      load: async () => (await import('./commands/instances/why.ts')).addWhyCommand,
    },
    wait: {
      summary: 'wait until services are up',
      load: async () => (await import('./commands/instances/wait.ts')).addWaitCommand,
    },
    graph: {
      summary: 'show which services depend on each other',
      load: async () => (await import('./commands/instances/graph.ts')).addGraphCommand,
    },
    previews: {
      summary: 'list the previews with their own services',
      load: async () => (await import('./commands/instances/previews.ts')).addPreviewsCommand,
    },
  },
  'Connecting other systems': {
    import: {
      summary: 'copy the services, checks and keys of a running Consul',
      load: async () => (await import('./commands/instances/import.ts')).addImportCommand,
    },
    sync: {
      summary: 'keep the services of Kubernetes, Consul or another region in the registry',
      load: async () => (await import('./commands/sync/sync.ts')).addSyncCommand,
    },
    sources: {
      summary: 'list the sources that syncs write, or remove one',
      load: async () => (await import('./commands/sync/sources.ts')).addSourcesCommand,
    },
    regions: {
      summary: 'list this region and the regions that it copies',
      load: async () => (await import('./commands/sync/regions.ts')).addRegionsCommand,
    },
    mcp: {
      summary: 'serve an AI agent over standard input and output',
      load: async () => (await import('./commands/mcp.ts')).addMcpCommand,
    },
    'xds-bootstrap': {
      summary: 'print the file with which gRPC clients find services',
      load: async () => (await import('./commands/xds/xds-bootstrap.ts')).addXdsBootstrapCommand,
    },
  },
  Locks: {
    lock: {
      summary: 'run a command on one machine at a time',
      load: async () => (await import('./commands/locks/lock.ts')).addLockCommand,
    },
    locks: {
      summary: 'list the locks, or take one from its holder',
      load: async () => (await import('./commands/locks/locks.ts')).addLocksCommand,
    },
  },
  'Running servers': {
    setup: {
      summary: 'set up this machine as a member or as a host with an agent',
      load: async () => (await import('./commands/cluster/setup.ts')).addSetupCommand,
    },
    serve: {
      summary: 'run one member of a cluster, for production',
      load: async () => (await import('./commands/cluster/serve.ts')).addServeCommand,
    },
    join: {
      summary: 'run a new member of a cluster, with an invitation',
      load: async () => (await import('./commands/cluster/join.ts')).addJoinCommand,
    },
    agent: {
      summary: "run the host agent, in place of Consul's agent",
      load: async () => (await import('./commands/agent.ts')).addAgentCommand,
    },
    gateway: {
      summary: 'run a REST proxy in front of a cluster',
      load: async () => (await import('./commands/cluster/gateway.ts')).addGatewayCommand,
    },
  },
  Cluster: {
    status: {
      summary: 'show the members of the cluster and the services that need attention',
      load: async () => (await import('./commands/cluster/status.ts')).addStatusCommand,
    },
    nodes: {
      summary: 'list, invite and remove hosts with an agent',
      load: async () => (await import('./commands/cluster/nodes.ts')).addNodesCommand,
    },
    doctor: {
      summary: 'check all members, and name each problem and its fix',
      load: async () => (await import('./commands/cluster/doctor.ts')).addDoctorCommand,
    },
    member: {
      summary: 'add, replace, remove or drain a member, or make it the leader',
      load: async () => (await import('./commands/cluster/member.ts')).addMemberCommand,
    },
    snapshot: {
      summary: 'back up the registry, check a backup, or restore it',
      load: async () => (await import('./commands/cluster/snapshot.ts')).addSnapshotCommand,
    },
    recover: {
      summary: 'begin a new cluster with the data of a remaining member',
      load: async () => (await import('./commands/cluster/snapshot.ts')).addRecoverCommand,
    },
  },
  Access: {
    secret: {
      summary: 'create the shared secret of a cluster',
      load: async () => (await import('./commands/cluster/secret.ts')).addSecretCommand,
    },
    token: {
      summary: 'create, list, update and delete tokens',
      load: async () => (await import('./commands/cluster/token.ts')).addTokenCommand,
    },
    whoami: {
      summary: 'show the name and the rights of your token',
      load: async () => (await import('./commands/cluster/whoami.ts')).addWhoAmICommand,
    },
    audit: {
      summary: 'show who used or tried admin operations',
      load: async () => (await import('./commands/cluster/audit.ts')).addAuditCommand,
    },
    ca: {
      summary: 'print the CA that clients need for TLS',
      load: async () => (await import('./commands/cluster/ca.ts')).addCaCommand,
    },
  },
  Other: {
    completion: {
      summary: 'print a completion script for your shell',
      load: async () => (await import('./commands/completion.ts')).addCompletionCommand,
    },
  },
};

export const commands = new Map(
  Object.entries(groups).flatMap(([group, listed]) =>
    Object.entries(listed).map(([name, command]) => [name, { heading: `${group}:`, ...command }] as const),
  ),
);
