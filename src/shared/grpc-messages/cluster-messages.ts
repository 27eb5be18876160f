import { byFigure, type FigureHistory, type Load, type LoadFigure, type MemberFigures } from '../model/figures.ts';
import type { WatcherRecord } from '../model/overview.ts';
import type { ClusterStatus, HealthReport, MemberStatus } from '../model/service.ts';

/** This file converts between the messages of `proto/manifest/v1/cluster.proto` and the registry's own types. */

export interface StatusRequest {
  readonly state_hash?: boolean | undefined;
}

/** The gRPC form of `MemberFigures`, in which a figure is absent instead of `null`. */
type FiguresMessage = Partial<Load> & Omit<MemberFigures, keyof Load>;

interface MemberMessage extends Omit<MemberStatus, 'figures' | 'lag' | 'last_contact_ms' | 'uptime_seconds'> {
  readonly figures?: FiguresMessage | null | undefined;
  readonly lag?: number | null | undefined;
  readonly last_contact_ms?: number | null | undefined;
  readonly uptime: number;
}

/** The gRPC form of `ClusterStatus`, in which a string is empty instead of `null`. */
export interface StatusResponse extends Omit<ClusterStatus, 'members'> {
  readonly members: readonly MemberMessage[];
}

export interface HealthResponse extends Omit<HealthReport, 'uptime_seconds'> {
  readonly uptime: number;
}

export function toStatusResponse({ members, ...status }: ClusterStatus): StatusResponse {
  return { ...status, members: members.map(({ uptime_seconds: uptime, ...member }) => ({ ...member, uptime })) };
}

export function fromStatusResponse({ members, state, xds_omissions, ...status }: StatusResponse): ClusterStatus {
  const { cluster_identity, advice, leader, leader_since = null } = status;
  return {
    ...status,
    cluster_identity: cluster_identity || null,
    advice: advice || null,
    ...(xds_omissions?.length ? { xds_omissions } : {}),
    leader: leader || null,
    leader_since,
    members: members.map(({ figures, lag = null, last_contact_ms = null, uptime: uptime_seconds, ...member }) => ({
      ...member,
      lag,
      last_contact_ms,
      uptime_seconds,
      figures: figures ? fromFigures(figures) : null,
    })),
    state: { ...state, hash: state.hash || null },
  };
}

function fromFigures({ snapshot_at = null, ...figures }: FiguresMessage): MemberFigures {
  return { ...figures, snapshot_at, ...byFigure((name) => figures[name] ?? null) };
}

export function toHealthResponse({ uptime_seconds: uptime, ...report }: HealthReport): HealthResponse {
  return { ...report, uptime };
}

export function fromHealthResponse({ uptime, reason, findings, leader, ...report }: HealthResponse): HealthReport {
  const advice = { ...(reason ? { reason } : {}), ...(findings?.length ? { findings } : {}) };
  return { ...report, uptime_seconds: uptime, ...advice, leader: leader || null };
}

export interface WatchersRequest {
  readonly service: string;
}

export interface WatchersResponse {
  readonly watchers: readonly WatcherRecord[];
}

/** The gRPC form of a member's past figures. An unknown value is `NaN` here, and `null` in `FigureHistory`. */
interface HistoryMessage extends Readonly<Record<LoadFigure, readonly number[]>> {
  readonly id: string;
}

export interface FiguresResponse {
  /** The time between two values, in seconds. */
  readonly interval: number;
  readonly to: string;
  readonly heartbeats_per_second: readonly number[];
  readonly writes_per_second: readonly number[];
  readonly members: readonly HistoryMessage[];
}

export function toFiguresResponse({
  interval_seconds: interval,
  to,
  members,
  ...total
}: FigureHistory): FiguresResponse {
  const numbers = (values: readonly (number | null)[]) => values.map((value) => value ?? Number.NaN);
  return {
    interval,
    to,
    heartbeats_per_second: numbers(total.heartbeats_per_second),
    writes_per_second: numbers(total.writes_per_second),
    members: Object.entries(members).map(([id, values]) => ({ id, ...byFigure((name) => numbers(values[name])) })),
  };
}

export function fromFiguresResponse({ interval, to, members, ...total }: FiguresResponse): FigureHistory {
  const values = (numbers: readonly number[]) => numbers.map((value) => (Number.isNaN(value) ? null : value));
  return {
    interval_seconds: interval,
    to,
    heartbeats_per_second: values(total.heartbeats_per_second),
    writes_per_second: values(total.writes_per_second),
    members: Object.fromEntries(members.map((each) => [each.id, byFigure((name) => values(each[name]))])),
  };
}
