import { Option } from 'commander';
import { privateUmask } from '../../../consensus/storage/make-directory.ts';
import { devDirectory } from '../../../server/config/secret-files.ts';
import { version } from '../../../shared/base/runtime/version.ts';
import { shellWord } from '../../../shared/base/text/shell-word.ts';
import { withAccess } from '../../dev/dev-access.ts';
import { DevCluster } from '../../dev/dev-cluster.ts';
import { prepareData } from '../../dev/dev-data.ts';
import { withDns } from '../../dev/dev-dns.ts';
import { DevFollowers } from '../../dev/dev-followers.ts';
import type { JournalLine } from '../../dev/dev-journal.ts';
import { hasTerminal, listenForKeys } from '../../dev/dev-keys.ts';
import {
  environmentOfMembers,
  type PlannedMember,
  parseBasePort,
  parseMemberCount,
  restUrlOf,
} from '../../dev/dev-plan.ts';
import type { DevMember } from '../../dev/dev-process.ts';
import {
  type PlannedRegion,
  parseRegionCount,
  planRegions,
  portsAboveFor,
  refuseSecuredRegions,
  renderFailoverSteps,
} from '../../dev/dev-regions.ts';
import { memberOptionsFrom } from '../../options/member-flags.ts';
import { checkPorts } from '../../serve/ports.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Colour, paint, printable, renderTable } from '../../terminal/output.ts';
import { watchStopSignals } from '../../terminal/stop-signals.ts';

interface DevFlags {
  readonly nodes: string;
  readonly regions: string;
  readonly basePort: string;
  readonly data: string;
  readonly fresh?: boolean;
}

const colours: Readonly<Record<JournalLine['kind'], Colour | null>> = { good: 'green', bad: 'red', plain: null };

/**
 * Users may guess `--members` for `--nodes`. This hidden option names the right flag, because Commander would suggest a
 * wrong flag.
 */
const notNodes = new Option('--members <COUNT>').hideHelp().argParser((count) => {
  throw usageError(`--members does not exist. Use --nodes ${count}`);
});

/** Users may guess that `dev` has the `--secure` of `serve`. */
const notSecure = new Option('--secure [VALUE]')
  .hideHelp()
  .preset('true')
  .argParser(() => {
    const hint = 'set MANIFEST_SECURE=true instead, which works for one cluster but not with --regions';
    throw usageError('dev has no option --secure', hint);
  });

export function addDevCommand(program: CommandWithHelp, io: CommandIo): void {
  program
    .command('dev')
    .description('Starts a registry with three members on this machine and shows what happens in the cluster.')
    .option('--nodes <COUNT>', 'number of members: 1, 3, 5 or 7', '3')
    .addOption(notNodes)
    .addOption(notSecure)
    .option('--regions <COUNT>', 'number of clusters, which copy the instances of each other: 1, 2 or 3', '1')
    .option(
      '--base-port <PORT>',
      'REST port of the first member; the next members use PORT+10, PORT+20 and so on',
      '8500',
    )
    .option('--data <DIR>', 'directory for data and logs', devDirectory)
    .option('--fresh', 'delete the data of earlier runs first')
    .addExamples(`
  $ chora-manifest dev
  $ chora-manifest dev --nodes 1 --fresh
  $ chora-manifest dev --regions 2

  Find failed services faster than in production:
  $ MANIFEST_HEARTBEAT_INTERVAL=1 MANIFEST_UNHEALTHY_AFTER=3 chora-manifest dev

Keys, in a terminal:
  k       kill the leader: another member takes over, and the killed member restarts
  q       stop the cluster and keep its data (also Ctrl+C); press it again to stop at once

The gRPC port of each member is its REST port + 2, and its DNS port is its REST port + 100.
The regions are named eu, us and asia, and their ports are 1000 apart. They cannot use TLS or tokens.
Only this machine can connect: MANIFEST_HOST has no effect here.
`)
    .action((flags: DevFlags) => dev(flags, io));
}

/** Checks the flags and the ports, and only then prepares the data directory of each region. */
async function prepareRegions(flags: DevFlags, io: CommandIo): Promise<readonly PlannedRegion[]> {
  const [memberCount, regionCount] = [parseMemberCount(flags.nodes), parseRegionCount(flags.regions)];
  const basePort = parseBasePort(flags.basePort, memberCount, portsAboveFor(regionCount));
  const regions = planRegions(regionCount, memberCount, basePort, flags.data);
  // The options are also read here to print their warnings, which the members write only to their log files.
  const shared = memberOptionsFrom({}, environmentOfMembers(process.env));
  if (regionCount > 1) refuseSecuredRegions(shared);
  const warn = (warning: string) => io.writeError(`warning: ${warning}\n`);
  for (const warning of shared.inputWarnings ?? []) warn(warning);
  const all = regions.flatMap(({ members }) => members);
  const ports = all.flatMap(({ restPort, grpcPort, peerPort }) => [restPort, grpcPort, peerPort]);
  const options = ports.map((port) => ({ port, option: '--base-port' }));
  await checkPorts(options, '127.0.0.1');
  process.umask(privateUmask);
  const prepared: PlannedRegion[] = [];
  for (const { name, directory, members } of regions) {
    const planned = await withDns(members, shared, (warning) => warn(inRegion(name, warning)));
    await prepareData(directory, planned, flags.fresh === true);
    prepared.push({ name, directory, members: withAccess(planned, shared, directory) });
  }
  return prepared;
}

const inRegion = (region: string | null, text: string) => (region === null ? text : `${region}: ${text}`);

async function dev(flags: DevFlags, io: CommandIo): Promise<void> {
  const regions = await prepareRegions(flags, io);
  const signals = watchStopSignals(io.signals);
  // A finding can quote text from another system, which must not control the terminal.
  const report = ({ kind, text }: JournalLine) =>
    io.write(`${paint(timeOfDay(), 'dim', io.colour)}  ${paint(printable(text), colours[kind], io.colour)}\n`);
  const hasKeys = hasTerminal();
  const followers = new DevFollowers(regions, report);
  let starting = regions.length;
  const clusters = regions.map((region) => {
    const { name, members } = region;
    const onReady = (leader: DevMember | undefined) => {
      if (name === null) io.write(renderFirstSteps(members, hasKeys ? null : leader?.processId));
      else if (--starting === 0) void followers.start(() => io.write(renderFailoverSteps(regions, hasKeys)));
    };
    const cluster = new DevCluster(members, (line) => report({ ...line, text: inRegion(name, line.text) }), onReady);
    cluster.start();
    io.write(renderHeading(cluster.members, region, io.colour));
    return cluster;
  });
  const releaseKeys = hasKeys
    ? listenForKeys(process.stdin, { k: () => clusters[0]?.killLeader(), q: () => io.signals.emit('SIGINT') })
    : () => {};

  void signals.again.then(() => {
    for (const running of [followers, ...clusters]) running.kill();
  });
  await signals.first;
  report({ kind: 'plain', text: 'stopping; press Ctrl+C again to stop at once' });
  // The syncs stop first, so that they can give up their sources, and the next run takes over at once.
  await followers.stop();
  await Promise.all(clusters.map((cluster) => cluster.stop()));
  releaseKeys();
  report({ kind: 'plain', text: `stopped; the data is kept in ${flags.data}` });
}

function renderHeading(members: readonly DevMember[], { name, directory }: PlannedRegion, colour: boolean): string {
  const columns = [
    { title: 'MEMBER', value: ({ plan }: DevMember) => plan.id },
    { title: 'REST', value: ({ plan }: DevMember) => restUrlOf(plan) },
    { title: 'GRPC', value: ({ plan }: DevMember) => `localhost:${plan.grpcPort}` },
    { title: 'DNS', value: ({ plan }: DevMember) => (plan.dnsPort ? `127.0.0.1:${plan.dnsPort}` : '-') },
    { title: 'PROCESS', value: ({ processId }: DevMember) => String(processId ?? '') },
    { title: 'LOG', value: ({ plan }: DevMember) => plan.logFile },
  ];
  const title = `Manifest ${version}${name === null ? '' : `, region ${name}`}: ${members.length} ${members.length === 1 ? 'member' : 'members'}, data in ${directory}`;
  return `${paint(title, 'bold', colour)}\n\n${renderTable(columns, members, colour)}\n\n`;
}

/**
 * @param leaderProcessId the process id for the suggested `kill` command, or `null` if the user can press `k` instead
 */
export function renderFirstSteps(plan: readonly PlannedMember[], leaderProcessId: number | null | undefined): string {
  const [first] = plan;
  const url = first ? restUrlOf(first) : '';
  const secret = first?.access ? ` --cluster-secret-file ${shellWord(first.access.secretFile)}` : '';
  const at = `${url === 'http://localhost:8500' ? '' : ` --url ${url}`}${secret}`;
  // A secured cluster gets an example with `list`, because curl would need the CA and a token first.
  const list = first?.access ? `npx chora-manifest list${at}` : `curl -s ${url}/v1/services`;
  const kill =
    plan.length > 1 && leaderProcessId
      ? `  kill -9 ${leaderProcessId}      # the leader: another member takes over\n`
      : '';
  const dnsPort = plan.find((member) => member.dnsPort)?.dnsPort;
  const dig = dnsPort ? `  dig @127.0.0.1 -p ${dnsPort} hello.service.manifest SRV\n` : '';
  const killKey = plan.length > 1 ? 'k to kill the leader, ' : '';
  const stop = leaderProcessId === null ? `Press ${killKey}q to stop.` : 'Press Ctrl+C to stop.';
  return `
Open ${url} in a browser, or try in another terminal:
  ${list}
  npx chora-manifest status${at}
  npx chora-manifest register hello --version 1.0.0 --interface REST=http://localhost:9000${at}
${dig}${kill}
${stop} The data is kept.

`;
}

function timeOfDay(): string {
  return new Date().toTimeString().slice(0, 8);
}
