import { useState } from 'preact/hooks';
import { writeBlockers } from '../../../shared/model/advice/commit-ability.ts';
import { nextStep } from '../../../shared/model/advice/next-step.ts';
import {
  isPartOfSilence,
  type NodeProblem,
  nodeProblemAdvice,
  nodeProblemText,
} from '../../../shared/model/nodes/node-problems.ts';
import type { FailedRegion, Overview, Problem } from '../../../shared/model/overview.ts';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { nowMs } from '../../live/clock.ts';
import { environment, into } from '../../live/environment.ts';
import { hasLeader, isLost, leaderlessSinceMs } from '../../live/freshness.ts';
import { replacedClusters } from '../../live/use-view.ts';
import { hasProblem } from '../../parts/cluster/cluster-attention.tsx';
import { isElecting } from '../../parts/cluster/election.ts';
import { Icon } from '../../parts/icon.tsx';
import { useHeldOrder } from '../../parts/lists/held-order.ts';
import { Skippable } from '../../parts/lists/skippable.tsx';
import type { ServingStep } from '../../parts/marked-steps.ts';
import { NoteText } from '../../parts/report-text.tsx';
import { Links } from '../../parts/short-name.tsx';
import { isOutage, shownVerdict } from '../../parts/shown-verdict.ts';
import { clockOffsetMs, clockTime, exactTime, inSeconds, Since, secondsUntil } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import { breaksDependents, impactOf, summaryOf } from '../problem-summary.ts';
import { ActionCommands, actionFor } from './overview-action.tsx';
import { ProblemFacts } from './overview-facts.tsx';
import { SilenceText } from './overview-silence.tsx';
import { Unreported } from './overview-unreported.tsx';
import { isToldBySilence, servingSentence } from './overview-words.ts';
import type { RowNames } from './row-facts.ts';

const maxShown = 12;
const historyMs = 30 * 60_000;

/** A later removal is nothing to act on. The instances of a silent node, for example, stay for days. */
const announcedSeconds = 24 * 3_600;

interface ProblemsProps {
  readonly status: ClusterStatus;
  readonly overview: Overview;
}

/** Lists what needs attention, with the worst problem first. */
export function ProblemList({ status, overview }: ProblemsProps) {
  const { problems, problems_total: total, instances_unknown: unknown, node_problems: nodes = [] } = overview;
  const silent = status.members.filter(({ reachable }) => !reachable).map(({ id }) => id);
  const hasClusterProblem = hasProblem(status) || silent.length > 0;
  const causes = [
    ...(hasClusterProblem && !isLost.value ? [<Advice key="cluster" status={status} />] : []),
    ...(replacedClusters.value > 0 ? [<NewCluster key="new cluster" />] : []),
    ...(unknown > 0 ? [<Unreported key="unreported" total={unknown} />] : []),
    ...overview.failed_regions.map((failed) => <FailedRegionText key={`region ${failed.region}`} failed={failed} />),
    ...(overview.silences ?? []).map((each, i) => (
      <SilenceText key={`silence ${i}`} silence={each} problems={problems} />
    )),
    ...nodes
      .filter((each) => !isPartOfSilence(each, overview.silences))
      .map((each) => <NodeText key={`node ${each.node} ${each.kind} ${each.claimed_from}`} problem={each} />),
  ];
  const listed = problems.filter((problem) => !isToldBySilence(problem, overview));
  const more = total - problems.length + listed.length - maxShown;
  const named: RowNames = {
    services: new Set(listed.slice(0, maxShown).map(({ service }) => service)),
    nodes: new Set(nodes.map(({ node }) => node)),
  };
  const services = listed.map((problem) => <ProblemText key={problem.service} problem={problem} rows={named} />);
  const [rows, events, removed] = useHeldOrder([...causes, ...services], ({ key }) => String(key));
  // Rows of resolved problems keep their places, but must not hide new problems, so one more row is shown for each.
  // Resolved problems that were not visible stay hidden.
  const ended = rows.slice(0, causes.length + maxShown).filter((row) => removed.has(row)).length;
  const next = rows.slice(causes.length + maxShown).filter((row) => !removed.has(row));
  const added = next.slice(0, ended);
  const shown = rows.filter((row, i) => i < causes.length + maxShown || causes.includes(row) || added.includes(row));
  return (
    <section class="problems">
      <div class="heading">
        <h2>Needs attention</h2>
        {problems.length > 0 && (
          <>
            <span class="soft history">Serving, last 30 min</span>
            <span class="soft since">Since</span>
          </>
        )}
      </div>
      {/* Screen readers announce only this summary. The list and the headline change too often. */}
      <p class="spoken" role="status">
        {hasProblem(status) && 'The cluster needs attention. '}
        {replacedClusters.value > 0 && 'A new cluster has begun. '}
        {silent.length > 0 && `Not reachable: ${silent.join(', ')}. `}
        {nodes.length > 0 && `Nodes with problems: ${overview.node_problems_total}. `}
        {total > 0
          ? `Services with problems: ${count(total)}. Worst: ${problems[0]?.service}.`
          : 'No service has a problem.'}
      </p>
      <Skippable what="problems">
        <ul {...events}>
          {shown.map((row) => (
            <li key={row.key} class={removed.has(row) ? 'removed unlisted' : ''}>
              {row}
              {removed.has(row) && <p class="ended soft">No longer needs attention.</p>}
            </li>
          ))}
          {overview.vanished_services?.map((note) => (
            <li key={`${note.service} ${note.environment}`}>
              <Icon name="deregistered" isNamed={false} />
              <p class="links">
                <NoteText note={note} />
              </p>
            </li>
          ))}
          {total === 0 && unknown === 0 && nodes.length === 0 && !overview.vanished_services && (
            <li>
              <Icon name="up" isNamed={false} />
              <p>{servingSentence(overview, hasLeader.value && writeBlockers(status).length === 0)}</p>
            </li>
          )}
        </ul>
      </Skippable>
      {more > 0 && (
        <p class="more">
          <a class="action" href={linkTo('services', null, { status: 'attention' })}>
            {count(more)} more
          </a>
        </p>
      )}
      {overview.failures_known_since && <Forgotten before={overview.failures_known_since} />}
    </section>
  );
}

/** Shows a problem of the cluster itself. It comes first, because it can stop all services from finding each other. */
function Advice({ status }: { readonly status: ClusterStatus }) {
  const isStopped =
    status.leader === null
      ? !isElecting(status, (nowMs.value - leaderlessSinceMs.value) / 1_000)
      : writeBlockers(status).length > 0;
  // The time shown is that of the latest loss of a member. The API has no start time for other problems of the cluster.
  const silentMs = status.members.flatMap(({ reachable, last_contact_ms: ms }) => (reachable ? [] : (ms ?? [])));
  return (
    <>
      <Icon name={isStopped ? 'missing' : 'unhealthy'} isNamed={false} />
      <div>
        <p>
          <a href={linkTo('cluster')}>
            <b>Cluster</b>
          </a>
        </p>
        <p>{nextStep(status)}</p>
      </div>
      {silentMs.length > 0 && (
        <>
          <span class="history" />
          <div class="since">
            <Since time={new Date(Date.parse(status.at) - Math.min(...silentMs)).toISOString()} />
          </div>
        </>
      )}
    </>
  );
}

/**
 * Warns that a new cluster has replaced the old one. Without it, a loss of all data would look as if all problems had
 * ended.
 */
function NewCluster() {
  return (
    <>
      <Icon name="unhealthy" isNamed={false} />
      <div>
        <p>
          <b>A new cluster has replaced the one that this page showed</b>
        </p>
        <p class="soft">
          Its members began without data, or with a backup. Services that have not registered again can be missing, with
          their problems. Check that all your services are listed. Then reload this page to remove this message.
        </p>
      </div>
    </>
  );
}

/** Shows a failed region, which explains why many services have each lost some of their instances. */
function FailedRegionText({ failed }: { readonly failed: FailedRegion }) {
  const { region, instances, instances_left: left, services, since } = failed;
  return (
    <>
      <Icon name="unhealthy" />
      <div>
        <p>
          <b>Region {region}</b>{' '}
          {left === 0 ? 'no instance up' : `${count(instances)} of ${count(instances + left)} instances failed`}
        </p>
        <p class="soft">Instances of {count(services)} services unhealthy or removed.</p>
      </div>
      <span class="history" />
      <div class="since">
        {since && <Since time={since} />}
        <br />
        <a class="action" href={linkTo('timeline', null, { region })} aria-label={`Changes in region ${region}`}>
          Changes
        </a>
      </div>
    </>
  );
}

/** Shows a node that needs attention, which explains why its services have each lost an instance. */
function NodeText({ problem }: { readonly problem: NodeProblem }) {
  const { node, address, since } = problem;
  return (
    <>
      <Icon name="unhealthy" />
      <div>
        <p>
          <a href={linkTo('nodes', node)}>
            <b>Node {node}</b>
          </a>{' '}
          at {address}: <bdi>{nodeProblemText(problem) + nodeProblemAdvice(problem)}</bdi>
        </p>
      </div>
      <span class="history" />
      <div class="since">
        <Since time={since} />
      </div>
    </>
  );
}

/**
 * Warns that failures can be missing. A member that received a snapshot does not know which instances were removed
 * earlier.
 */
function Forgotten({ before }: { readonly before: string }) {
  return (
    <p class="warn links more">
      Failures before {clockTime(before)} can be missing here. Check that all your services are listed, or look at the{' '}
      <a href={linkTo('timeline', null, { failures: 'true' })}>timeline</a> of a member that has run for longer.
    </p>
  );
}

function ProblemText({ problem, rows }: { readonly problem: Problem; readonly rows: RowNames }) {
  const { service, since } = problem;
  const { verdict } = problem;
  const { icon, text } = shownVerdict(verdict);
  const [isOpen, setOpen] = useState(false);
  // The instances and the changes of a borrowed service are in another environment.
  const own = into(verdict);
  return (
    <>
      <Icon name={icon} label={text} />
      <div>
        <p>
          <a href={linkTo('services', service, own)}>
            <b>{service}</b>
          </a>{' '}
          <span class={isOutage(problem) ? 'bad' : ''}>{summaryOf(problem, environment.value)}</span>
        </p>
        {service !== 'manifest' && <ProblemFacts problem={problem} rows={rows} />}
        <p class="soft links">
          {service === 'manifest' ? (
            // Members stay in the cluster even when their instances are removed, so this text links to the cluster
            // page.
            <>
              The members of this registry. See <a href={linkTo('cluster')}>Cluster</a>.
            </>
          ) : (
            <>
              <Impact problem={problem} /> <Outlook problem={problem} />{' '}
              <a href={linkTo('services', service, own)}>
                Find out why<span class="spoken">: {service}</span>
              </a>
              {problem.dependents_total > 0 && [
                ' · ',
                <a key="impact" href={linkTo('graph', service)}>
                  Show impact
                </a>,
              ]}
            </>
          )}
        </p>
      </div>
      <div class="history">
        <UpHistory problem={problem} />
        <a class="action" href={linkTo('timeline', null, { service, ...own })} aria-label={`Changes of ${service}`}>
          Changes
        </a>
      </div>
      <div class="since">
        {since && <Since time={since} />}
        <br />
        {service !== 'manifest' && (
          <button type="button" class="action" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            {actionFor(problem).title}
            <span class="spoken">: {service}</span>
          </button>
        )}
      </div>
      {isOpen && <ActionCommands problem={problem} />}
    </>
  );
}

/** Lists the services that depend on the failing service. */
function Impact({ problem }: { readonly problem: Problem }) {
  const { dependents, dependents_total: total } = problem;
  const { broken, atRisk } = impactOf(problem);
  if (total + broken.length + atRisk.length === 0) return <>No service declares that it needs it.</>;
  const others = total - dependents.length;
  return (
    <>
      {broken.length > 0 && 'Breaks '}
      <Links page="services" names={broken} />
      {atRisk.length > 0 && `${broken.length > 0 ? '. ' : ''}At risk: `}
      <Links page="services" names={atRisk} />
      {others > 0 &&
        (atRisk.length === 0 && problem.verdict.failing_calls
          ? `. At risk: ${count(others)} more`
          : ` and ${count(others)} more`)}
      .
    </>
  );
}

function Outlook({ problem }: { readonly problem: Problem }) {
  const { kind, affected, affected_total: total, removal_at: removalAt, last_seen: lastSeen } = problem;
  const failure = problem.verdict.failure;
  const labelOf = (id: string | undefined) => (failure?.instance === id && failure?.label) || id;
  if (lastSeen) {
    return (
      <>
        Last seen: {lastSeen.label ?? lastSeen.id}
        {statedVersion(lastSeen.version) && `, version ${lastSeen.version}`}.
      </>
    );
  }
  if (removalAt === null || secondsUntil(removalAt) > announcedSeconds) return null;
  // For the kind `expired`, `affected` names instances that are already gone, so it cannot name the next to be removed.
  const one = total === 1 && kind !== 'expired' ? labelOf(affected[0]) : 'The next one';
  // Without a connection to the registry, the page cannot know whether the instance was removed.
  if (isLost.value) return <>{`${one} was to be removed at ${clockTime(removalAt)}.`}</>;
  if (!hasLeader.value) return <>Not removed without a cluster leader.</>;
  return (
    <span class="warn">
      {one} is removed{' '}
      <time dateTime={removalAt} title={exactTime(removalAt)}>
        {inSeconds(secondsUntil(removalAt))}
      </time>
      .
    </span>
  );
}

/** Plots how many instances served in the last 30 minutes. Only the part since the problem began is coloured. */
function UpHistory({ problem }: { readonly problem: Problem }) {
  const { up_history, since, instances } = problem;
  const history = up_history.map(({ at, up }) => ({ atMs: Date.parse(at), serving: up }));
  const width = 112;
  const height = 16;
  const highest = Math.max(1, instances, ...history.map(({ serving }) => serving));
  const begin = nowMs.value + clockOffsetMs.value - historyMs;
  const x = (atMs: number) => Math.round(Math.max(0, ((atMs - begin) / historyMs) * width));
  const y = (up: number) => Math.round((1 - up / highest) * height) + 1;
  const [first, ...changes] = history;
  if (!first) return <br />;
  const lineOf = (part: readonly ServingStep[]) =>
    part.map(({ atMs, serving }) => `H${x(atMs)}V${y(serving)}`).join('');
  const beganMs = since ? Date.parse(since) : first.atMs;
  const earlier = changes.filter(({ atMs }) => atMs < beganMs);
  const beginX = x(beganMs);
  return (
    <svg
      class={`history ${breaksDependents(problem) ? 'bad' : 'warn'}`}
      width={width}
      height={height + 2}
      aria-hidden="true"
    >
      <path class="earlier" d={`M${Math.min(x(first.atMs), beginX)} ${y(first.serving)}${lineOf(earlier)}H${beginX}`} />
      <path d={`M${beginX} ${y((earlier.at(-1) ?? first).serving)}${lineOf(changes.slice(earlier.length))}H${width}`} />
    </svg>
  );
}
