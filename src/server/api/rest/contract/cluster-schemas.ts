import { z } from 'zod';
import { findingCodes } from '../../../../shared/model/advice/sentences.ts';
import { byFigure } from '../../../../shared/model/figures.ts';
import { memberRoles } from '../../../../shared/model/member-role.ts';
import { invitationRequest } from '../../operator-requests.ts';
import { count, timestamp } from './fields.ts';
import { shapesOf, typedAs } from './shapes.ts';

const shape = shapesOf('cluster');

const findings = z
  .array(
    shape('Finding', 'Something that is wrong with a member or its cluster.', {
      code: z
        .string()
        .describe(
          `Stays the same across releases, and later releases add codes: ${findingCodes.toSorted().join(', ')}.`,
        ),
      members: z.array(z.string()).describe('The members that the finding is about.'),
      message: z.string().describe('What is wrong, and what the operator should do about it.'),
    }),
  )
  .optional();

const healthReport = shape('HealthReport', 'Health of a member. The services_ fields count instances.', {
  status: z.enum(['healthy', 'unhealthy']),
  reason: z.string().optional().describe('Why the member is unhealthy, or what the operator should do.'),
  findings: findings.describe('The problems behind reason in structured form, with the most urgent first.'),
  version: z.string().describe('Version of the server.'),
  uptime_seconds: count,
  services_registered: count,
  services_healthy: count,
  services_unhealthy: count,
  services_unknown: count,
  storage_backend: z.string(),
  storage_healthy: z.boolean(),
  node: z.string().describe('The member that sent this response.'),
  leader: z.string().nullable().describe('null while the member knows no leader.'),
  term: count,
});

const measured = z.number().min(0).nullable();
const load = {
  heartbeats_per_second: measured,
  writes_per_second: measured.describe('Registrations, updates and deregistrations through this member.'),
  commit_ms: measured.describe('Time until a write through this member was committed and applied.'),
  sync_ms: measured.describe('Time to write to the log on disk.'),
  event_loop_delay_ms: measured.describe('How long work that was due had to wait because the process was busy.'),
  watchers: measured.describe('Open watches and long polls.'),
  memory_bytes: measured.describe('Memory of the process.'),
  log_entries: measured.describe('Entries in the log on disk.'),
};

const figures = shape(
  'MemberFigures',
  'Load and snapshot of a member. Rates and times cover the last 5 seconds, heartbeats the last 10. Times are the 99th percentile. A value is null if there was nothing to measure.',
  {
    ...load,
    snapshot_at: timestamp.nullable().describe('Time of the last change in the snapshot. null without a snapshot.'),
    snapshot_bytes: count,
    snapshot_index: count.describe('Index of the last log entry in the snapshot.'),
  },
);

const member = shape('MemberStatus', 'One member, as the responding member sees it.', {
  id: z.string(),
  role: z
    .string()
    .describe(
      'leader, follower, pre-candidate or candidate; waiting: runs, but takes part in no cluster yet; unreachable.',
    ),
  reachable: z
    .boolean()
    .describe(
      'True if the responding member got a report from this member in the last few seconds, or is this member.',
    ),
  last_contact_ms: count
    .nullable()
    .describe(
      'Time since the responding member last received a report from this member. null for the responding member itself, and if no report has arrived.',
    ),
  voter: z.boolean().describe('Whether the member currently has a vote.'),
  member_role: z
    .string()
    .describe(
      'The intended role. voter: votes, or is a learner until it does; standby: replaces a lost voter; replica: never votes.',
    ),
  replaces: z.string().describe('The member that this member is waiting to replace. Empty if there is none.'),
  drained: z.boolean().describe('Whether an operator has drained the member, and may stop it soon.'),
  term: count,
  commit_index: count,
  applied_index: count,
  lag: count.nullable().describe('Number of log entries behind the commit index of the leader. null if unknown.'),
  version: z.string(),
  uptime_seconds: count,
  rest_address: z.string(),
  grpc_address: z.string(),
  figures: figures.nullable().describe('null if unknown.'),
});

/** Schemas of responses about the members, by their names in the OpenAPI document. */
export const clusterSchemas = {
  HealthReport: healthReport,
  UnhealthyReport: healthReport
    .partial()
    .required({ status: true, reason: true })
    .describe('A gateway that cannot reach a member returns only status and reason.'),
  Readiness: z.object({ status: z.enum(['alive', 'ready', 'not ready']), reason: z.string().optional() }),
  ClusterStatus: shape('ClusterStatus', 'The status of the cluster, as the responding member sees it.', {
    at: timestamp.describe(
      'Time of this response, by the clock of the leader. Without a leader, by that of the member that responds.',
    ),
    cluster_id: z.string().describe('The value of the option cluster-id.'),
    cluster_identity: z
      .string()
      .nullable()
      .describe('Random identity of the cluster, equal on all members. null before the cluster is founded.'),
    datacenter: z
      .string()
      .optional()
      .describe('The value of the option datacenter, which names this cluster among the regions.'),
    advice: z
      .string()
      .nullable()
      .describe(
        'What is wrong and what the operator should do about it, as in the health report. null if nothing is wrong.',
      ),
    findings: findings.describe('The problems behind the advice in structured form, with the most urgent first.'),
    xds_omissions: findings.describe(
      'Why xDS clients lack the endpoints of services that are up. These warnings are no problems of the cluster. Absent if there are none.',
    ),
    node: z.string().describe('The member that sent this response.'),
    leader: z.string().nullable(),
    leader_since: timestamp.nullable().describe('Time of the election. null if unknown.'),
    term: count,
    failures_tolerated: count.describe(
      'How many more voters can fail while the others still have a majority. Voters that are far behind do not count.',
    ),
    feature_level: count.describe(
      'The feature level of the cluster. It rises when all members support a higher level. A release that does not support this level cannot join the cluster.',
    ),
    members: z.array(member),
    state: z.object({
      applied_index: count,
      revision: count,
      hash: z.string().nullable().describe('SHA-256 of the state. Equal on all members with the same applied index.'),
    }),
    agent_environment: z
      .string()
      .optional()
      .describe(
        'Only a host agent outside production adds this field. A caller that goes to a member instead loses this environment.',
      ),
  }),
  InvitationRequest: invitationRequest,
  Invitations: shape(
    'InvitationList',
    'The open invitations of one member. No member knows the invitations of the other members.',
    {
      member: z.string().describe('The member that issued these invitations.'),
      invitations: z
        .array(
          shape(
            'InvitationRecord',
            'An invitation that can still be used. The invitation itself cannot be derived from this record.',
            {
              id: z.string().describe('Names the invitation. It is not secret.'),
              node: z.string().describe('The name that is reserved for the new member.'),
              role: typedAs(z.enum(memberRoles), 'MemberRole', 'model/member-role.ts').describe(
                'The role of the new member.',
              ),
              replaces: z.string().optional().describe('The member that the new member replaces.'),
              created_by: z.string().describe('The token or the person that created the invitation.'),
              expires_at: timestamp,
            },
          ),
        )
        .describe('The oldest invitation comes first.'),
    },
  ),
  Invitation: shape('Invitation', 'What a new member needs to join the cluster.', {
    id: z.string().optional().describe('Names the invitation when you list or revoke it. It is not secret.'),
    token: z.string().describe('Secret. Second argument of chora-manifest join.'),
    address: z.string().describe('Peer address of the member that issued it. First argument of chora-manifest join.'),
    node: z.string().describe('The name that is reserved for the new member.'),
    expires_at: timestamp,
    secret_file: z
      .string()
      .optional()
      .describe('Where the member has stored the cluster secret, if it has just created one.'),
  }),
  Watchers: z.array(
    shape('WatcherRecord', 'A watch, long poll or xDS stream that includes a service.', {
      member: z.string().describe('The member that serves the watch.'),
      client: z.string().describe('IPv4 address, or the first 64 bits of the IPv6 address.'),
      since: timestamp.describe('When the watch or this long poll began.'),
      kind: z.enum(['xds']).optional().describe('Present for a gRPC client that follows the service through xDS.'),
      agent: z
        .string()
        .optional()
        .describe('The node id and the gRPC library that an xDS client reports, in at most 200 characters.'),
    }),
  ),
  FigureHistory: shape('FigureHistory', 'The load of all members during the last two minutes, as time series.', {
    interval_seconds: z.number(),
    to: timestamp.describe('The time at which the newest values were measured.'),
    heartbeats_per_second: z
      .array(measured)
      .describe('The sum over all members. A value is null if it is unknown for most members.'),
    writes_per_second: z
      .array(measured)
      .describe('The sum over all members. A value is null if it is unknown for most members.'),
    members: z
      .record(z.string(), z.object(byFigure(() => z.array(measured))))
      .describe(
        'The figures of each member, named as in ClusterStatus, with the oldest value first. A value is null if it is unknown, or if there was nothing to measure.',
      ),
  }),
} as const;
