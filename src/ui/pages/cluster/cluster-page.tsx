import { useState } from 'preact/hooks';
import { addressFrom } from '../../../shared/base/loopback.ts';
import { formatDuration, formatList, punctuateList } from '../../../shared/base/text/formats.ts';
import { writeBlockers } from '../../../shared/model/advice/commit-ability.ts';
import { nextStep } from '../../../shared/model/advice/next-step.ts';
import { roleOf } from '../../../shared/model/member-role.ts';
import type { ClusterStatus, MemberStatus } from '../../../shared/model/service.ts';
import { nowMs } from '../../live/clock.ts';
import { connection, isLost, respondingUrl } from '../../live/freshness.ts';
import { isOffline } from '../../live/network.ts';
import { useView } from '../../live/use-view.ts';
import { hasProblem } from '../../parts/cluster/cluster-attention.tsx';
import { isRemoved, isWaiting } from '../../parts/cluster/election.ts';
import { lastContactOf, MemberName } from '../../parts/cluster/member-name.tsx';
import { NoLeader } from '../../parts/cluster/no-leader.tsx';
import { WritesFail } from '../../parts/cluster/writes-fail.tsx';
import { Commands } from '../../parts/commands.tsx';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { MemberNames } from '../../parts/short-name.tsx';
import { Since, secondsSince } from '../../parts/time.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { Charts } from './cluster-charts.tsx';
import { size } from './cluster-units.ts';
import { memberCommands } from './member-commands.ts';
import { SourceLists } from './sources.tsx';
import './cluster.css';

/** The headline highlights an election that happened within this time. */
const recentSeconds = 600;

const Cluster: PageComponent = ({ query }) => {
  const { value: status } = useView('status', []);
  const { value: figures } = useView('figures', [], 1_000);
  // The load figures are read only while this page is open. If the connection is lost, show the page without them,
  // because the user needs its advice.
  if (!status || (!figures && !isLost.value)) return <Loading />;
  const ids = status.members.map(({ id }) => id);
  const shown = [query.member, status.leader, status.node].find((id) => id && ids.includes(id)) ?? ids[0] ?? '';
  return (
    <div class="cluster">
      <Headline status={status} />
      <div class="members">
        <Members members={status.members} />
      </div>
      <SourceLists datacenter={status.datacenter} />
      {figures && (
        <section class="load">
          <div class="heading">
            <h2>
              Last {formatDuration((figures.members[shown]?.memory_bytes.length ?? 0) * figures.interval_seconds)}
            </h2>
            {ids.map((id) => (
              <a
                key={id}
                href={linkTo('cluster', null, { member: id })}
                class={id === shown ? 'live' : 'soft'}
                aria-current={id === shown ? 'true' : undefined}
              >
                {id}
                {id === status.leader && ', leader'}
              </a>
            ))}
          </div>
          <Charts history={figures} member={shown} />
        </section>
      )}
      <div class="columns">
        <section>
          <div class="heading">
            <h2>Log and snapshots</h2>
          </div>
          <Logs members={status.members} />
        </section>
        <section class="next-step">
          <div class="heading">
            <h2>Next step</h2>
          </div>
          <p class="next links">
            {isLost.value ? <Reconnect /> : nextStep(status)}
            {isLost.value || isRemoved(status) ? (
              // Members accept reads only from pages that current members served. To a page from a removed member, all
              // members seem to have failed.
              <OtherMembers members={status.members}>
                {isLost.value && location.protocol === 'https:'
                  ? 'Continue at'
                  : 'If the member at this address was removed, continue at'}
              </OtherMembers>
            ) : (
              isWaiting(status) &&
              anyLeads(status) && (
                <OtherMembers members={status.members.filter(({ reachable }) => reachable)}>
                  To see the services, continue at
                </OtherMembers>
              )
            )}
          </p>
        </section>
      </div>
      <ChangeMembers status={status} />
    </div>
  );
};
export default Cluster;

function ChangeMembers({ status }: { readonly status: ClusterStatus }) {
  const { members, leader, node } = status;
  // Preselect a voter that has lost its data before a stopped member, which may have the data that the cluster needs.
  const withoutData = members.find(({ voter, role }) => voter && role === 'waiting');
  // The selection is made once and does not follow the status, so that a command cannot get another target just before
  // the user copies it.
  const [id, choose] = useState(
    (withoutData ?? unreachable(members)[0] ?? members.find(({ drained }) => drained))?.id ?? leader ?? node,
  );
  const silent = unreachable(members).map((member) => member.id);
  return (
    <Commands title="Change members" tabs="Command" programs={memberCommands(respondingUrl.value, status, id)}>
      <p class="soft">
        <label>
          Member{' '}
          <select value={id} onChange={(event) => choose(event.currentTarget.value)}>
            {members.map((member) => (
              <option key={member.id}>{member.id}</option>
            ))}
            {members.every((member) => member.id !== id) && <option value={id}>{id} (removed)</option>}
          </select>
        </label>{' '}
        {silent.length > 0 && !silent.includes(id) && (
          <span class="warn">{`The commands are for ${id}, not for ${formatList(silent, { word: 'or' })}. `}</span>
        )}
        {leader === null && !anyLeads(status) && 'These commands need a leader. '}
        Add <code>--cluster-secret-file FILE</code> with the secret of the members. With <code>npm start</code>, you do
        not need it.
      </p>
    </Commands>
  );
}

/**
 * Tests whether any member reports to be the leader. A member that waits to join has no leader, although the others can
 * have one.
 */
function anyLeads({ members }: ClusterStatus): boolean {
  return members.some(({ reachable, role }) => reachable && role === 'leader');
}

function Reconnect() {
  if (connection.value.needsLogin) return 'Reload this page to log in again. The members may be running.';
  // Reading `nowMs` renders this text again each second, so it changes when the network is back.
  if (nowMs.value && isOffline()) return 'Connect this device to the network. The members may be running.';
  // A page cannot tell a refused certificate from a refused connection.
  return location.protocol === 'https:'
    ? "The other members may be running. Unless this browser trusts the cluster's CA, it reaches only the members whose certificate you have accepted."
    : 'Start the members, or restore the connection to them.';
}

function Headline({ status }: { readonly status: ClusterStatus }) {
  const { node, members, leader, leader_since: since, failures_tolerated: tolerated } = status;
  const silent = unreachable(members);
  const more = silent.some(({ voter }) => voter) ? 'more ' : '';
  const tolerates = `tolerates ${tolerated === 0 ? (more ? 'no more failures' : 'no failure') : counted(tolerated, `${more}failure`)}.`;
  const isWorking = leader !== null && !isWaiting(status) && writeBlockers(status).length === 0;
  const statement = () => {
    if (leader === null && !isWaiting(status)) return <NoLeader status={status} />;
    if (writeBlockers(status).length > 0) return leader === null ? <NoLeader status={status} /> : <WritesFail />;
    if (isWaiting(status)) return <span class="warn">{node} is waiting.</span>;
    if (silent.length > 0) {
      return (
        <span class="warn">
          <MemberNames members={silent} /> {silent.length === 1 ? 'does' : 'do'} not respond.
        </span>
      );
    }
    if (isLost.value) return 'the cluster had a leader.';
    return hasProblem(status) ? <span class="warn">The cluster needs attention.</span> : 'The cluster is healthy.';
  };
  return (
    <PageTitle showsAge={isLost.value} headline={statement()}>
      {counted(members.length, 'member')}
      {isWorking ? `, leader ${leader}, ${tolerates}` : '.'} {isWorking && since !== null && <Elected since={since} />}
    </PageTitle>
  );
}

function Elected({ since }: { readonly since: string }) {
  const seconds = secondsSince(since);
  if (seconds < recentSeconds) return <>Elected {formatDuration(seconds)} ago.</>;
  return <span class="soft">No election in {formatDuration(seconds)}.</span>;
}

function unreachable(members: readonly MemberStatus[]): readonly MemberStatus[] {
  return members.filter(({ reachable }) => !reachable);
}

function Members({ members }: { readonly members: readonly MemberStatus[] }) {
  return (
    <table>
      <thead>
        <tr>
          <th>Member</th>
          <th>Role</th>
          <th class="number wide">Last contact</th>
          <th class="number">Lag</th>
          <th class="number">Applied</th>
          <th class="number wide">Disk sync p99</th>
          <th class="number wide">Uptime</th>
          <th class="wide">Version</th>
          <th class="wide">REST</th>
        </tr>
      </thead>
      <tbody>
        {members.map((member) => (
          <tr key={member.id} class={member.reachable ? '' : 'soft'}>
            <td>
              <MemberName member={member} />
            </td>
            <td class={member.reachable ? '' : 'bad'}>{roleOf(member)}</td>
            <td class="number wide">{lastContactOf(member)}</td>
            <td class="number">{member.lag === null ? '–' : count(member.lag)}</td>
            <td class="number">{member.applied_index === 0 ? '–' : count(member.applied_index)}</td>
            <td class="number wide">{member.figures?.sync_ms ? `${member.figures.sync_ms} ms` : '–'}</td>
            <td class="number wide">
              {member.reachable && member.version ? formatDuration(member.uptime_seconds) : '–'}
            </td>
            <td class="wide">{member.version}</td>
            <td class="wide mono">{member.rest_address}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Logs({ members }: { readonly members: readonly MemberStatus[] }) {
  return (
    <table>
      <thead>
        <tr>
          <th>Member</th>
          <th class="number">Entries on disk</th>
          <th class="number">Last snapshot</th>
          <th class="number">Size</th>
          <th class="number wide">Up to entry</th>
        </tr>
      </thead>
      <tbody>
        {members.map(({ id, figures }) => (
          <tr key={id}>
            <td>{id}</td>
            <td class="number">{figures?.log_entries == null ? '–' : count(figures.log_entries)}</td>
            <td class="number">{figures?.snapshot_at ? <Since time={figures.snapshot_at} suffix=" ago" /> : '–'}</td>
            <td class="number">{figures?.snapshot_at ? size(figures.snapshot_bytes) : '–'}</td>
            <td class="number wide">{figures?.snapshot_at ? count(figures.snapshot_index) : '–'}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

interface OtherMembersProps {
  readonly members: readonly MemberStatus[];
  /** The text that introduces the links. */
  readonly children: string;
}

/** Renders links to the same page at the other members. */
function OtherMembers({ members, children }: OtherMembersProps) {
  const others = members
    .map(({ id, rest_address }) => ({ id, url: addressFrom(location.hostname, rest_address) }))
    .filter(({ url }) => /^https?:/.test(url) && url !== location.origin);
  if (others.length === 0) return null;
  const links = others.map(({ id, url }) => (
    <a key={id} href={`${url}/ui/${location.hash}`}>
      {id}
    </a>
  ));
  return (
    <>
      {` ${children} `}
      {punctuateList(links, { word: 'or' })}.
    </>
  );
}
