import type { Explanation } from '../../../../shared/model/causes/explanation.ts';
import type { DependencyGraph, RelatedService } from '../../../../shared/model/dependencies.ts';
import type { NodeMaintenanceResult } from '../../../../shared/model/drains/node-drains.ts';
import { byFigure, type FigureHistory } from '../../../../shared/model/figures.ts';
import type { HistoryPage } from '../../../../shared/model/history.ts';
import type { Overview, SearchHit } from '../../../../shared/model/overview.ts';
import type {
  DeregistrationResult,
  HeartbeatResult,
  HeartbeatsResult,
  MaintenanceResult,
} from '../../../../shared/model/results.ts';
import type { ClusterStatus, HealthReport, ServiceSummary } from '../../../../shared/model/service.ts';
import type { InstanceRecord, RegistrationResult } from '../../../../shared/replicated/records.ts';
import type { TargetGroup } from '../../prometheus-targets.ts';
import { lockExamples } from './lock-schemas.ts';
import { sourceExamples } from './source-schemas.ts';

/** This file has the example responses, by the name of their schema. All of them describe the same example registry. */

const instance: InstanceRecord = {
  name: 'billing',
  id: 'billing-1',
  version: '2.1.0',
  interfaces: { REST: 'http://10.0.0.7:9000' },
  metadata: { tags: ['core'], environment: 'production' },
  ttl: { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 },
  status: 'up',
  last_heartbeat: '2026-01-01T12:00:10.000Z',
  registered_at: '2026-01-01T12:00:00.000Z',
  revision: 42,
  lease_id: 7,
};

const selection = { name: 'billing', id: 'billing-1', interfaces: instance.interfaces, status: instance.status };

const registration: Omit<RegistrationResult, 'created'> = {
  id: 'billing-1',
  name: 'billing',
  version: '2.1.0',
  status: 'up',
  registered_at: instance.registered_at,
  lease_id: 7,
  heartbeat_interval: 10,
  heartbeat_timeout: 30,
  revision: 42,
};

const heartbeat: HeartbeatResult = {
  status: 'up',
  last_heartbeat: instance.last_heartbeat,
  lease_renewed: true,
  ttl_remaining: 30,
};

const heartbeats: HeartbeatsResult = { renewed: 1, failed: [] };

const maintenance: MaintenanceResult = {
  name: 'billing',
  id: 'billing-1',
  draining: true,
  weight: 100,
  revision: 43,
};

const nodeMaintenance: NodeMaintenanceResult = {
  node: 'db-1',
  draining: true,
  instances: [
    { name: 'billing', id: 'billing-1' },
    { name: 'manifest-agent', id: 'db-1' },
  ],
  revision: 44,
};

const deregistration: DeregistrationResult = {
  message: "Instance 'billing-1' of service 'billing' is deregistered.",
  deregistered_at: '2026-01-01T13:00:00.000Z',
};

const catalog: readonly ServiceSummary[] = [
  {
    name: 'billing',
    status: 'up',
    versions: ['2.1.0', '2.0.3'],
    instances: 3,
    instances_up: 2,
    instances_unhealthy: 1,
    instances_unknown: 0,
    instances_draining: 0,
    version_counts: { '2.1.0': 2, '2.0.3': 1 },
    interfaces: ['REST'],
    owners: ['payments'],
    tags: ['core'],
    dependencies: ['ledger'],
    dependents: 1,
    changed_at: '2026-01-01T12:00:40.000Z',
  },
];

const changes: HistoryPage = {
  changes: [
    {
      type: 'updated',
      revision: 42,
      at: '2026-01-01T12:00:10.000Z',
      record: { ...instance, changed: ['lease_id', 'version'] },
      before: { version: '2.0.3', lease_id: 3 },
      count: 2,
      instances: 2,
      service_instances: 3,
      actor: '10.0.0.7',
      first_revision: 40,
      first_at: '2026-01-01T12:00:00.000Z',
    },
  ],
  total: 2,
  failures: 0,
  begins_after: 0,
  begins_at: '2026-01-01T00:00:00.000Z',
  next: null,
  searched_back_to: '2026-01-01T00:00:00.000Z',
  intervals: [{ at: '2026-01-01T12:00:00.000Z', changes: 2, failures: 0 }],
  interval_seconds: 300,
};

const explanation: Explanation = {
  service: 'billing',
  summary: 'billing is down because its process crashed (exit code 1).',
  began_at: '2026-01-01T12:00:40.000Z',
  cause: 'crash',
  facts: [
    {
      kind: 'evidence',
      at: '2026-01-01T12:00:40.000Z',
      service: 'billing',
      actor: '10.0.0.7',
      text: 'billing-1 was deregistered: exit code 1.',
    },
  ],
  affected: ['shop'],
};

const hits: readonly SearchHit[] = [
  { kind: 'service', service: 'billing', match: 'billing', status: 'up' },
  { kind: 'instance', service: 'billing', instance: 'billing-1', match: 'billing-1', status: 'up' },
];

const graph: DependencyGraph = {
  services: [
    { name: 'billing', status: 'up', instances: 3, instances_up: 2, instances_unhealthy: 1, dependencies: ['ledger'] },
  ],
  edges: [{ from: 'billing', to: 'ledger' }],
  missing: [{ name: 'ledger', required_by: ['billing'] }],
  cycles: [],
  startup_order: [['billing']],
};

const ledger: RelatedService = {
  name: 'ledger',
  status: 'missing',
  instances: 0,
  instances_up: 0,
  instances_unhealthy: 0,
  direct: true,
};
const shop: RelatedService = {
  name: 'shop',
  status: 'up',
  instances: 2,
  instances_up: 2,
  instances_unhealthy: 0,
  direct: true,
};

const overview: Overview = {
  at: '2026-01-01T12:00:50.000Z',
  services: 2,
  services_missing: 1,
  instances: 5,
  instances_up: 4,
  instances_unhealthy: 1,
  instances_unknown: 0,
  failed_regions: [],
  problems: [
    {
      service: 'ledger',
      kind: 'missing',
      verdict: { state: 'down', needs_attention: true, serving: 0, failed: 1 },
      instances: 0,
      instances_up: 0,
      instances_expired: 0,
      environments: [],
      affected: [],
      affected_total: 0,
      since: '2026-01-01T11:40:00.000Z',
      removal_at: null,
      dependents: ['billing'],
      dependents_total: 1,
      last_seen: { id: 'ledger-1', version: '1.4.2', at: '2026-01-01T11:40:00.000Z' },
      up_history: [
        { at: '2026-01-01T11:30:50.000Z', up: 1 },
        { at: '2026-01-01T11:39:30.000Z', up: 0 },
      ],
    },
    {
      service: 'billing',
      kind: 'unhealthy',
      verdict: { environment: 'production', state: 'degraded', needs_attention: true, serving: 2, failed: 1 },
      instances: 3,
      instances_up: 2,
      instances_expired: 0,
      environments: [{ environment: 'production', instances: 3, instances_up: 2, instances_expired: 0 }],
      affected: ['billing-1'],
      affected_total: 1,
      since: '2026-01-01T12:00:40.000Z',
      removal_at: '2026-01-01T12:01:10.000Z',
      dependents: ['shop'],
      dependents_total: 1,
      last_seen: null,
      up_history: [
        { at: '2026-01-01T11:30:50.000Z', up: 3 },
        { at: '2026-01-01T12:00:40.000Z', up: 2 },
      ],
    },
  ],
  problems_total: 2,
  failures_known_since: null,
};

const health: HealthReport = {
  status: 'healthy',
  version: '1.0.0',
  uptime_seconds: 3_600,
  services_registered: 3,
  services_healthy: 2,
  services_unhealthy: 1,
  services_unknown: 0,
  storage_backend: 'disk',
  storage_healthy: true,
  node: 'node-1',
  leader: 'node-1',
  term: 3,
};

const nodeInvitation = {
  id: '5f0c2a9e71b4',
  nodes: 'db-*',
  write: ['pg'],
  admin: false,
  uses_left: 3,
  created_by: 'ops',
  expires_at: '2026-01-01T13:00:00.000Z',
};

const cluster: ClusterStatus = {
  at: '2026-01-01T12:00:50.000Z',
  cluster_id: 'manifest',
  cluster_identity: '9f86d081884c7d65',
  datacenter: 'dc1',
  advice: null,
  findings: [],
  node: 'node-1',
  leader: 'node-1',
  leader_since: '2026-01-01T00:00:00.000Z',
  term: 3,
  failures_tolerated: 0,
  feature_level: 6,
  members: [
    {
      id: 'node-1',
      role: 'leader',
      reachable: true,
      last_contact_ms: null,
      voter: true,
      member_role: 'voter',
      replaces: '',
      drained: false,
      term: 3,
      commit_index: 120,
      applied_index: 120,
      lag: 0,
      version: '1.0.0',
      uptime_seconds: 3_600,
      rest_address: 'http://10.0.0.1:8500',
      grpc_address: '10.0.0.1:8502',
      figures: {
        heartbeats_per_second: 12.4,
        writes_per_second: 0.6,
        commit_ms: 3.1,
        sync_ms: 1.9,
        event_loop_delay_ms: 1.2,
        watchers: 8,
        memory_bytes: 118_000_000,
        log_entries: 20,
        snapshot_at: '2026-01-01T00:00:00.000Z',
        snapshot_bytes: 4_096,
        snapshot_index: 100,
      },
    },
  ],
  state: { applied_index: 120, revision: 42, hash: null },
};

const load = cluster.members[0]?.figures;

const history: FigureHistory = {
  interval_seconds: 1,
  to: '2026-01-01T12:00:00.000Z',
  heartbeats_per_second: [null, load?.heartbeats_per_second ?? null],
  writes_per_second: [null, load?.writes_per_second ?? null],
  members: { 'node-1': byFigure((name) => [null, load?.[name] ?? null]) },
};

const targets: readonly TargetGroup[] = [
  {
    targets: ['10.0.0.7:9000'],
    labels: {
      __meta_manifest_service: 'billing',
      __meta_manifest_instance_id: 'billing-1',
      __meta_manifest_version: '2.1.0',
      __meta_manifest_status: 'up',
      __meta_manifest_environment: 'production',
      __meta_manifest_tags: ',core,',
      __scheme__: 'http',
    },
  },
];

const token = { name: 'billing', write: ['billing-*'], admin: false };
const listedToken = {
  ...token,
  created_at: '2026-01-01T12:00:00.000Z',
  created_by: 'admin-token (10.0.0.1)',
  expires_at: null,
  last_used_at: null,
};

export const examples = {
  RegistrationResult: registration,
  HeartbeatResult: heartbeat,
  HeartbeatsResult: heartbeats,
  MaintenanceResult: maintenance,
  NodeMaintenanceResult: nodeMaintenance,
  ExpectationResult: { name: 'billing', environment: 'production', count: 2, serving: 2 },
  ResignationResult: { resigned: true },
  DeregistrationResult: deregistration,
  ShownInstance: instance,
  UpdatedInstance: instance,
  ShownInstances: [instance],
  OneOrMoreInstances: selection,
  Catalog: catalog,
  History: changes,
  Explanation: explanation,
  SearchHits: hits,
  DependencyGraph: graph,
  Dependencies: { name: 'billing', status: 'up', transitive: true, dependencies: [ledger], ready: false },
  Dependents: { name: 'billing', status: 'up', transitive: true, dependents: [shop] },
  Nodes: [
    {
      name: 'db-1',
      address: '10.0.0.7',
      meta: { rack: 'a' },
      version: '0.8.0',
      status: 'up',
      maintenance: false,
      draining: false,
      services: 2,
    },
  ],
  PrometheusTargets: targets,
  Overview: overview,
  HealthReport: health,
  UnhealthyReport: { status: 'unhealthy', reason: 'This member knows no leader.' },
  ClusterStatus: cluster,
  Watchers: [{ member: 'node-1', client: '10.0.0.9', since: '2026-01-01T12:00:00.000Z' }],
  Invitations: {
    member: 'node-1',
    invitations: [
      { id: '5f0c2a9e71b4', node: 'node-4', role: 'voter', created_by: 'ops', expires_at: '2026-01-01T13:00:00.000Z' },
    ],
  },
  Invitation: {
    id: '5f0c2a9e71b4',
    token: 'mjt_…',
    address: '10.0.0.1:8503',
    node: 'node-4',
    expires_at: '2026-01-01T13:00:00.000Z',
  },
  Identity: { kind: 'token', ...token, expires_at: null },
  CreatedToken: { ...listedToken, token: 'mft_…' },
  CreatedNodeInvitation: { ...nodeInvitation, invitation: 'mnt_…', address: '10.0.0.1:8500' },
  NodeInvitations: { invitations: [nodeInvitation] },
  NodeInvitationCa: { ca: '-----BEGIN CERTIFICATE-----…' },
  Enrolment: { token_name: 'host-db-1', members: ['https://10.0.0.1:8500'] },
  RemovedNode: { deleted_tokens: ['host-db-1'] },
  Token: listedToken,
  Tokens: { tokens: [listedToken] },
  TokenHistory: { changes: [{ type: 'created', ...token, at: listedToken.created_at, actor: listedToken.created_by }] },
  Audit: {
    entries: [
      {
        number: 1,
        at: listedToken.created_at,
        operation: 'create-token',
        target: token.name,
        identity: 'admin-token',
        address: '10.0.0.7',
        result: 'done',
        member: 'node-1',
        count: 1,
      },
    ],
  },
  ...lockExamples,
  ...sourceExamples,
  FigureHistory: history,
  Description: { openapi: '3.1.1', info: { title: 'Manifest', version: '1' } },
} as const;
