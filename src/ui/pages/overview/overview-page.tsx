import { useLayoutEffect, useRef } from 'preact/hooks';
import { writeBlockers } from '../../../shared/model/advice/commit-ability.ts';
import { roleOf } from '../../../shared/model/member-role.ts';
import type { Overview as OverviewValue } from '../../../shared/model/overview.ts';
import type { ClusterStatus } from '../../../shared/model/service.ts';
import { type TroubleClause, troubleClauses } from '../../../shared/model/trouble.ts';
import { inEnvironment, useCatalog, useHistory, useOverview } from '../../live/environment.ts';
import { hasLeader, isLost } from '../../live/freshness.ts';
import { replacedClusters, useView } from '../../live/use-view.ts';
import { ClusterAttention, hasAdvice, hasProblem } from '../../parts/cluster/cluster-attention.tsx';
import { lastContactOf, MemberName } from '../../parts/cluster/member-name.tsx';
import { NoLeader } from '../../parts/cluster/no-leader.tsx';
import { WritesFail } from '../../parts/cluster/writes-fail.tsx';
import { countedServices, notCheckedHeadline } from '../../parts/counted-services.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { LostSince } from '../../parts/frame/lost-bar.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { ChangeList } from '../../parts/lists/change-list.tsx';
import { onDemand } from '../../parts/on-demand.tsx';
import { NeedAttention } from '../../parts/outages.tsx';
import { classOfName, MemberNames } from '../../parts/short-name.tsx';
import { isOutage } from '../../parts/shown-verdict.ts';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { ProblemList } from './overview-problems.tsx';
import { maxServicesInStrip, Strip } from './overview-strip.tsx';
import './overview.css';

const Empty = onDemand(async () => (await import('./overview-empty.tsx')).Empty, <Loading />);
const Notes = onDemand(async () => (await import('./overview-notes.tsx')).Notes);

/** The page lists this many recent changes, which is about what fits on one screen. */
const changesShown = 24;

const Overview: PageComponent = () => {
  const { value: status } = useView('status', []);
  const { value: overview } = useOverview();
  const isLarge = (overview?.services ?? 0) > maxServicesInStrip;
  const { value: catalog } = useCatalog({ limit: isLarge ? 2 : maxServicesInStrip });
  const changes = useHistory({ grouped: true });
  if (!status || !overview || !catalog) return <Loading />;
  // The registry is empty if it lists only its own members. If all other services have failed, the page shows their
  // problems.
  const hasNoFailures = overview.problems_total === 0 && !overview.failures_known_since && !overview.vanished_services;
  const isEmpty = hasNoFailures && !overview.environments && catalog.services.every(({ name }) => name === 'manifest');
  // The page waits for the history, which decides between the empty page and the normal overview.
  if (isEmpty && canRegister(status) && !changes.value && !changes.error) return <Loading />;
  if (isEmpty && canRegister(status) && changes.value?.changes.every(({ record }) => record.name === 'manifest')) {
    return <Empty beganAt={changes.value.next === null ? changes.value.begins_at : null} />;
  }
  return (
    <>
      <Headline status={status} overview={overview} />
      <Strip overview={overview} services={catalog.services} />
      <div class="overview">
        <div class="findings">
          <ProblemList status={status} overview={overview} />
          {mayHaveNotes(overview) && <Notes overview={overview} />}
        </div>
        <div class="changes">
          <ChangeList view={changes} limit={changesShown}>
            <a class="action" href={linkTo('timeline')}>
              Timeline
            </a>
          </ChangeList>
        </div>
        {/* The members appear after the changes have loaded. On a phone, the changes would push them down. */}
        {(changes.value || changes.error || isLost.value) && <Members status={status} />}
      </div>
    </>
  );
};
export default Overview;

function mayHaveNotes(overview: OverviewValue): boolean {
  const { drained_nodes, drained_instances, service_notes, not_checked, previews_total } = overview;
  return [drained_nodes, drained_instances, service_notes, not_checked, previews_total].some(Boolean);
}

/**
 * Returns whether the cluster is healthy enough to invite the user to register a service. If not, its problems are
 * shown.
 */
function canRegister(status: ClusterStatus): boolean {
  const { leader, members } = status;
  return !isLost.value && !hasProblem(status) && leader !== null && members.every(({ reachable }) => reachable);
}

interface HeadlineProps {
  readonly status: ClusterStatus;
  readonly overview: OverviewValue;
}

function Headline({ status, overview }: HeadlineProps) {
  const { instances, instances_unknown: unknown, problems_total: problems } = overview;
  const box = useRef<HTMLDivElement>(null);
  const heightPx = useRef(0);
  useLayoutEffect(() => {
    if (!isLost.value) heightPx.current = box.current?.offsetHeight ?? 0;
  });
  if (isLost.value) {
    // This text can be shorter than the normal one. It keeps the previous height, so that the content below does not
    // move.
    return (
      <div style={{ minHeight: `${heightPx.current}px` }}>
        <PageTitle showsAge headline={`${counted(instances, 'instance')} of ${countedServices(overview)}.`}>
          {problems > 0 && <NeedAttention services={problems} />}
        </PageTitle>
      </div>
    );
  }
  const hasTrouble = troubleOf(overview).length > 0;
  const canWrite = status.leader !== null && writeBlockers(status).length === 0;
  return (
    <div ref={box}>
      <PageTitle headline={<Statement status={status} overview={overview} />}>
        {canWrite && <ClusterState status={status} />} <LostSince />
        {unknown > 0 ? (
          `${count(instances - unknown)} of ${counted(instances, 'instance')} have reported`
        ) : (
          <>
            <a href={linkTo('services')}>{counted(instances, 'instance')}</a> of {countedServices(overview)}
          </>
        )}
        . {problems > 0 && (!canWrite || hasTrouble) && <NeedAttention services={problems} />}
        {(problems > 0 || hasTrouble) &&
          overview.node_problems && [' ', <NodeAttention key="nodes" overview={overview} />]}
      </PageTitle>
    </div>
  );
}

/** The headline names no service without a leader, because the state of the services is outdated then. */
function troubleOf(overview: OverviewValue) {
  return hasLeader.value ? troubleClauses(overview) : [];
}

/** States the worst thing that is known about the registry and its services. */
function Statement({ status, overview }: HeadlineProps) {
  const { instances, instances_unknown: unknown, problems_total: problems } = overview;
  if (status.leader === null) return <NoLeader status={status} />;
  if (writeBlockers(status).length > 0) return <WritesFail />;
  const clauses = troubleOf(overview);
  if (clauses.length > 0) return <Trouble clauses={clauses} />;
  if (problems > 0) return <NeedAttention services={problems} />;
  if (overview.node_problems) return <NodeAttention overview={overview} />;
  if (unknown > 0) return 'Some instances have not reported yet.';
  if (hasAdvice(status)) return <ClusterAttention />;
  if (overview.not_checked) return notCheckedHeadline(overview.not_checked);
  // After a new cluster began, or with a short history, the registry can have missed failures.
  const isComplete = hasLeader.value && replacedClusters.value === 0 && !overview.failures_known_since;
  return isComplete && instances > 0
    ? `All services${inEnvironment.value} are up.`
    : `No problem is known${inEnvironment.value}.`;
}

function ClusterState({ status }: { readonly status: ClusterStatus }) {
  const { members, failures_tolerated: tolerated } = status;
  const leader = status.leader ?? '';
  const missing = members.filter(({ reachable }) => !reachable);
  if (members.length === 1) {
    return (
      <span class="soft">
        1 member, <a href={linkTo('cluster')}>{leader}</a>.
      </span>
    );
  }
  // The text about a failure is no longer than the normal text, so that the headline keeps its height.
  return (
    <span class="soft">
      {missing.length > 0 ? (
        <a class="warn" href={linkTo('cluster')}>
          <MemberNames members={missing} /> not reachable
        </a>
      ) : (
        <>
          {counted(members.length, 'member')}, leader{' '}
          <a class={classOfName(leader)} href={linkTo('cluster')}>
            {leader}
          </a>
        </>
      )}
      , tolerates {tolerated === 0 ? 'no failure' : counted(tolerated, 'failure')}.
    </span>
  );
}

function Members({ status }: { readonly status: ClusterStatus }) {
  return (
    <section class="members">
      <div class="heading">
        <h2>Members</h2>
        <a class="action" href={linkTo('cluster')}>
          Cluster
        </a>
      </div>
      <table>
        <thead>
          <tr>
            <th>Member</th>
            <th>Role</th>
            <th class="number">Last contact</th>
            <th class="number">Lag</th>
            <th class="number wide">Version</th>
          </tr>
        </thead>
        <tbody>
          {status.members.map((member) => (
            <tr key={member.id}>
              <td>
                <MemberName member={member} />
              </td>
              <td class={member.reachable ? '' : 'bad'}>{roleOf(member)}</td>
              <td class="number">{lastContactOf(member)}</td>
              <td class="number">{member.lag === null ? '–' : count(member.lag)}</td>
              <td class="number wide">{member.version}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** Shows the sentence of `status` that names the services in trouble. */
function Trouble({ clauses }: { readonly clauses: readonly TroubleClause[] }) {
  return clauses.map(({ service, problem, text }, i) => (
    <span key={i} class={problem && isOutage(problem) ? 'bad' : 'warn'}>
      {service && (
        <a class={classOfName(service)} href={linkTo('services', service)}>
          {service}
        </a>
      )}
      {text}
    </span>
  ));
}

/** Names the node that needs attention, or counts the nodes if several do. */
function NodeAttention({ overview }: { readonly overview: OverviewValue }) {
  const { node_problems: [first] = [], node_problems_total: total = 0 } = overview;
  if (!first) return null;
  return (
    <a class="warn" href={linkTo('nodes', total === 1 ? first.node : null)}>
      {total === 1 ? `Node ${first.node} needs` : `${count(total)} nodes need`} attention.
    </a>
  );
}
