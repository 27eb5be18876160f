import { byFigure, type FigureHistory, type LoadFigure } from '../model/figures.ts';
import type { WatcherRecord } from '../model/overview.ts';
import type { ClusterStatus, HealthReport, MemberStatus } from '../model/service.ts';

/** This file converts between the messages of `proto/manifest/v1/cluster.proto` and the registry's own types. */

export interface StatusRequest {
  readonly state_hash?: boolean | undefined;
}

interface MemberMessage extends Omit<MemberStatus, 'uptime_seconds'> {
  readonly uptime: number;
}

export interface StatusResponse extends Omit<ClusterStatus, 'members'> {
  readonly members: readonly MemberMessage[];
}

export interface HealthResponse extends Omit<HealthReport, 'uptime_seconds'> {
  readonly uptime: number;
}

export function toStatusResponse({ members, ...status }: ClusterStatus): StatusResponse {
  return { ...status, members: members.map(({ uptime_seconds: uptime, ...member }) => ({ ...member, uptime })) };
}

/** As in REST, a status without problems has an empty list of findings. */
export function fromStatusResponse({ members, findings = [], ...status }: StatusResponse): ClusterStatus {
  return {
    ...status,
    findings,
    members: members.map(({ uptime, ...member }) => ({ ...member, uptime_seconds: uptime })),
  };
}

export function toHealthResponse({ uptime_seconds: uptime, ...report }: HealthReport): HealthResponse {
  return { ...report, uptime };
}

export function fromHealthResponse({ uptime, ...report }: HealthResponse): HealthReport {
  return { ...report, uptime_seconds: uptime };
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

export interface FiguresResponse extends Omit<FigureHistory, 'interval_seconds' | 'members'> {
  /** The time between two values, in seconds. */
  readonly interval: number;
  readonly heartbeats_per_second: readonly number[];
  readonly writes_per_second: readonly number[];
  readonly members: readonly HistoryMessage[];
}

export function toFiguresResponse({ interval_seconds: interval, members, ...total }: FigureHistory): FiguresResponse {
  const numbers = (values: readonly (number | null)[]) => values.map((value) => value ?? Number.NaN);
  return {
    ...total,
    interval,
    heartbeats_per_second: numbers(total.heartbeats_per_second),
    writes_per_second: numbers(total.writes_per_second),
    members: Object.entries(members).map(([id, values]) => ({ id, ...byFigure((name) => numbers(values[name])) })),
  };
}

export function fromFiguresResponse({ interval, members, ...total }: FiguresResponse): FigureHistory {
  const values = (numbers: readonly number[]) => numbers.map((value) => (Number.isNaN(value) ? null : value));
  return {
    ...total,
    interval_seconds: interval,
    heartbeats_per_second: values(total.heartbeats_per_second),
    writes_per_second: values(total.writes_per_second),
    members: Object.fromEntries(members.map((each) => [each.id, byFigure((name) => values(each[name]))])),
  };
}
