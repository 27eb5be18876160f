import { formatDuration } from '../../../shared/base/text/formats.ts';
import { writeLocally } from '../../../shared/base/text/phrases.ts';
import { namesWith } from '../../../shared/model/advice/advice-text.ts';
import { diskTextOf, problemTextOf, reminderOf } from '../../../shared/model/advice/findings.ts';
import { requiredStep, stepsForUnreachable } from '../../../shared/model/advice/next-step.ts';
import { roleOf } from '../../../shared/model/member-role.ts';
import type { ClusterStatus, MemberStatus } from '../../../shared/model/service.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { SourceRecord } from '../../../shared/replicated/sources/sources.ts';
import { lacksMajority, lastResort } from '../../cluster/checks.ts';
import { currentServices, noServices, type ServicesStatus } from '../../cluster/current-services.ts';
import {
  chooseBestView,
  differenceOf,
  isFromRemovedMember,
  renderTolerance,
  type StatusView,
  survey,
  viewsOf,
} from '../../cluster/member-views.ts';
import { readPreviewNotes } from '../../cluster/preview-notes.ts';
import { environmentOfReport, hiddenEnvironmentsNote } from '../../options/command-environment.ts';
import { addConnectionOptions, type ConnectionFlags } from '../../options/connection-options.ts';
import { once, parseDurationMs } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Colour, type Column, paint, printable, renderData, renderTable } from '../../terminal/output.ts';
import { renderGap, renderOverview, troubleText } from '../../terminal/overview.ts';

export { renderOverview };

interface StatusFlags extends ConnectionFlags {
  readonly environment?: string;
}

function colourOf({ role, reachable }: MemberStatus): Colour | null {
  if (!reachable) return 'red';
  return role === 'leader' ? 'green' : null;
}

const columns: readonly Column<MemberStatus>[] = [
  { title: 'MEMBER', value: ({ id }) => id },
  { title: 'ROLE', value: roleOf, colour: colourOf },
  { title: 'TERM', value: ({ term }) => String(term) },
  { title: 'COMMIT', value: (member) => String(member.commit_index) },
  { title: 'APPLIED', value: (member) => String(member.applied_index) },
  { title: 'LAG', value: ({ lag }) => (lag === null ? '?' : String(lag)) },
  {
    title: 'UPTIME',
    value: (member) => (member.reachable && member.version ? formatDuration(member.uptime_seconds, 'compact') : '?'),
  },
  { title: 'VERSION', value: ({ version }) => version || '?' },
  { title: 'REST', value: (member) => member.rest_address || '?' },
];

const sourceColours = { current: null, behind: 'yellow', stale: 'red' } as const;

const stateColumn: Column<SourceRecord> = {
  title: 'STATE',
  value: ({ state }) => state,
  colour: ({ state }) => sourceColours[state],
};

const instancesColumn: Column<SourceRecord> = {
  title: 'INSTANCES',
  value: ({ instances, omitted }) => (omitted ? `${instances} of ${instances + omitted.count}` : String(instances)),
  colour: ({ omitted }) => (omitted ? 'yellow' : null),
};

const regionColumns: readonly Column<SourceRecord>[] = [
  { title: 'PEER REGION', value: ({ name }) => name },
  { title: 'DISTANCE', value: ({ distance }) => String(distance ?? '?') },
  stateColumn,
  instancesColumn,
  {
    title: 'LAG',
    value: ({ age, synced_at }) => (synced_at === null ? 'never in sync' : formatDuration(age, 'compact')),
  },
  { title: 'FOLLOWER', value: ({ holder }) => holder ?? '-' },
];

const sourceColumns: readonly Column<SourceRecord>[] = [
  { title: 'SOURCE', value: ({ name }) => name },
  { title: 'KIND', value: ({ kind }) => kind },
  stateColumn,
  instancesColumn,
  {
    title: 'IN SYNC',
    value: ({ age, synced_at }) => (synced_at === null ? 'never' : `${formatDuration(age, 'compact')} ago`),
  },
  { title: 'HOLDER', value: ({ holder }) => holder ?? '-' },
];

/** Formats the cluster, the services, the peer regions and the sources. Services in trouble come first. */
function renderStatus(
  status: ClusterStatus,
  { overview, sources, ageMs, refusal }: ServicesStatus,
  colour: boolean,
): string {
  const outside = whyOutside(status);
  if (outside !== null) return `${paint(printable(outside), 'red', colour)}\n\n${printable(status.advice ?? '')}\n`;
  const running = status.members.filter(({ reachable, role }) => reachable && role !== 'waiting').length;
  const total = status.members.length;
  const isWaiting = status.members.some(({ id, role }) => id === status.node && role === 'waiting');
  const voters = status.members.filter(({ voter }) => voter).length;
  const leader =
    status.leader === null
      ? paint(isWaiting ? `${printable(status.node)} is waiting` : 'no leader', 'red', colour)
      : `leader ${paint(printable(status.leader), 'green', colour)}, ${renderTolerance(status.failures_tolerated, voters)}`;
  const heading = `${running} of ${total} ${total === 1 ? 'member' : 'members'}, ${leader}`;
  const problem = problemTextOf(status);
  const advice = problem ? `${paint(printable(renderLost(status) + problem), 'red', colour)}\n\n` : '';
  const services = overview ? `${renderOverview(overview, colour)}${renderGap(overview)}` : '';
  const region =
    status.datacenter && sources.some(({ remote }) => remote) ? `, region ${printable(status.datacenter)}` : '';
  const level = `feature level ${status.feature_level}${region}`;
  // With a leader, the next step includes this text.
  const ofDisk = status.leader === null ? diskTextOf(status) : null;
  const disk = ofDisk === null ? '' : `${paint(printable(ofDisk), 'yellow', colour)}\n`;
  const cluster = `${heading}\n${disk}${level}\n\n${advice}${renderTable(columns, status.members, colour)}\n`;
  const age = renderAge(ageMs, colour);
  // A limited reader gets no findings, and a next step without them could be wrong.
  const rest = refusal ? '' : renderSources(sources, colour) + renderNextStep(status);
  // A problem of the cluster stays first, because it can affect every service.
  const trouble = overview && !problem && troubleText(overview);
  if (trouble) return `${paint(printable(trouble), 'red', colour)}\n${age}${services}\n${cluster}${rest}`;
  return `${cluster}${age}${services && `\n${services}`}${rest}`;
}

/**
 * Returns why the responding member belongs to no cluster, or `null` if it belongs to one. The member list of such a
 * member would be misleading.
 */
function whyOutside(status: ClusterStatus): string | null {
  const { node, members, cluster_identity: identity } = status;
  if (isFromRemovedMember(status)) return `${node} was removed and is no longer a member`;
  return identity === null && !members.some(({ id }) => id === node) ? `${node} is waiting to join a cluster` : null;
}

/**
 * Returns a sentence that names the unreachable members. It is printed before the advice, which can be about something
 * less urgent. It is empty without a leader, because the advice then names these members.
 */
function renderLost({ leader, members }: ClusterStatus): string {
  const ids = members.filter(({ reachable }) => !reachable).map(({ id }) => id);
  return leader === null || ids.length === 0 ? '' : `${namesWith(ids, 'does', 'do')} not respond. `;
}

/** Returns the next step for the operator, without repeating the advice that is printed above it. */
function renderNextStep(status: ClusterStatus): string {
  if (status.leader === null) return '';
  const step = problemTextOf(status) === null ? requiredStep(status) : stepsForUnreachable(status).join(' ');
  return step ? `\nNext step: ${printable(step)}\n` : '';
}

function renderAge(ageMs: number, colour: boolean): string {
  if (ageMs === 0) return '';
  const effect = Number.isFinite(ageMs) ? `can be ${formatDuration(ageMs / 1_000, 'compact')} old` : 'is not shown';
  return `\n${paint(`No member with current data responded, so the state of the services ${effect}.`, 'yellow', colour)}\n`;
}

function renderSources(sources: readonly SourceRecord[], colour: boolean): string {
  const table = (titles: readonly Column<SourceRecord>[], rows: readonly SourceRecord[]) =>
    rows.length === 0 ? '' : `\n${renderTable(titles, rows, colour)}\n`;
  const regions = sources.filter(({ remote }) => remote);
  const others = sources.filter(({ remote }) => !remote);
  return table(regionColumns, regions) + table(sourceColumns, others);
}

/** Returns the fields that JSON and YAML have besides the status of the cluster. They hold what the text shows. */
function dataOf({ overview, sources, ageMs }: ServicesStatus): object {
  if (!overview) return { overview, overview_age_ms: null, sources };
  const notes = (['vanished_services', 'minimum_notes', 'drained_instances', 'service_notes'] as const).map((field) => {
    return { [field]: overview[field] ?? [], [`${field}_total`]: overview[`${field}_total`] ?? 0 };
  });
  return { overview: Object.assign({}, overview, ...notes), overview_age_ms: ageMs, sources };
}

export function addStatusCommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(program.command('status'))
    .description(
      'Shows the members of the cluster, its leader, how far each member has replicated the log, the services and nodes that need ' +
        'attention, the size and lag of each peer region, and the size and age of each source. In JSON and YAML, the field "overview" has the services and nodes, and is null if they are unknown. Sends the request to ' +
        'all addresses in --url, shows the response of a member that has a leader, and warns about members that do not respond, ' +
        'report another leader or have a problem of their own. "chora-manifest why NAME" explains why a service is down.',
    )
    .option(
      '--environment <NAME>',
      'show only the services of this environment, and those that it borrows or shares (default: MANIFEST_ENVIRONMENT)',
      once,
    )
    .addExamples(`
  $ chora-manifest status
  $ chora-manifest status --url http://10.0.0.2:8500
  $ chora-manifest status -o json | jq -r .leader
  $ chora-manifest status --json | jq -r '.overview.problems[].service'

The exit code is 4 if no member in --url has a leader.
`)
    .action((flags: StatusFlags) => showStatus(flags, io));
}

async function showStatus(flags: StatusFlags, io: CommandIo): Promise<void> {
  const environment = environmentOfReport(flags.environment);
  const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
  const views = await viewsOf(flags, timeoutMs);
  const status = chooseBestView(views, flags.url);
  const shown = views.find((view) => view.status === status);
  // Without a leader the lease clock stops, so the state of services and the age of sources would be misleading.
  const asked = status.leader === null ? undefined : shown;
  const findAll = async () => (await survey(views, flags, timeoutMs)).verified;
  const services = asked ? await currentServices(asked, findAll, environment) : noServices;
  const isOfPreview = asked && services.overview && environment && isPreview(environment);
  const preview_notes = isOfPreview ? await readPreviewNotes(asked, environment).catch(warnOfPreview(io)) : undefined;
  const data = await renderData(
    { ...status, ...dataOf(services), ...(preview_notes && { preview_notes }) },
    flags.output,
  );
  const notes = preview_notes?.map((note) => `${paint(printable(writeLocally(note)), 'red', io.colour)}\n`).join('');
  io.write(data ?? (notes ? `${notes}\n` : '') + renderStatus(status, services, io.colour));
  if (flags.environment === undefined) io.writeError(hiddenEnvironmentsNote(services.overview, 'problems'));
  if (services.refusal) io.writeError(`note: this shows no problems and no services. ${printable(services.refusal)}\n`);
  const warnings = views.map((view) => differenceOf(view, status) ?? (view.status && reminderOf(view.status)));
  // Several members can have the same reminder, and the reminder of the shown member is already part of its status.
  for (const warning of new Set(warnings)) {
    if (warning !== null && warning !== reminderOf(status)) io.writeError(`warning: ${printable(warning)}\n`);
  }
  for (const { message } of status.xds_omissions ?? []) io.writeError(`warning: ${printable(message)}\n`);
  if (status.leader === null) throw noLeader(status, await findAll());
}

/** The rest of the status stays useful if the reads on a preview fail. */
function warnOfPreview(io: CommandIo): (error: Error) => undefined {
  return ({ message }) =>
    void io.writeError(`warning: the failures of the preview are unknown. ${printable(message)}\n`);
}

/**
 * Returns the error for a member without a leader. It says so if the other members have a leader. An isolated member
 * reports the others as missing, and an operator could otherwise restart or restore a cluster that works.
 */
function noLeader(shown: ClusterStatus, members: readonly StatusView[]): CommandError {
  const { node, cluster_identity: identity } = shown;
  const message = `${printable(node)} has no leader`;
  for (const { address, status } of members) {
    if (!status?.leader || isFromRemovedMember(status)) continue;
    return new CommandError(
      `${message}, but the cluster works without it: its leader is ${printable(status.leader)}`,
      exitCodes.unavailable,
      `to reach the cluster, use --url ${printable(address)}`,
    );
  }
  const isStopped = identity !== null && !isFromRemovedMember(shown) && lacksMajority(shown);
  return new CommandError(
    message,
    exitCodes.unavailable,
    isStopped ? `start the missing members. Only ${lastResort}` : null,
  );
}
