import type { RestReply, RestRequest } from '../http/route.ts';
import { type Entry, type HealthCheck, toService, toServiceChecks } from './entries.ts';
import { valuesOf } from './requests.ts';

/** Builds the responses of `agent/health/service`, whose HTTP status tells a load balancer whether to send traffic. */

const httpStatuses = { maintenance: 503, critical: 503, warning: 429, passing: 200 } as const;

type AggregatedStatus = keyof typeof httpStatuses;

export interface ServiceHealth {
  readonly AggregatedStatus: AggregatedStatus;
  readonly Service: object;
  readonly Checks: readonly HealthCheck[];
}

function worstOf(statuses: readonly string[]): AggregatedStatus {
  return (['maintenance', 'critical', 'warning'] as const).find((status) => statuses.includes(status)) ?? 'passing';
}

export function toServiceHealth(entry: Entry): ServiceHealth {
  const Checks = toServiceChecks(entry);
  const AggregatedStatus = worstOf(Checks.map(({ Type, Status }) => (Type === 'maintenance' ? Type : Status)));
  return { AggregatedStatus, Service: toService(entry), Checks };
}

/** @param found the agent's instances with the name or the id that the request asks for */
export function sendAgentHealth(
  request: RestRequest,
  reply: RestReply,
  by: 'name' | 'id',
  wanted: string,
  found: readonly ServiceHealth[],
): void {
  const status = worstOf(found.map(({ AggregatedStatus }) => AggregatedStatus));
  const missing = by === 'id' ? `ServiceId ${wanted} not found` : `ServiceName ${wanted} Not Found`;
  const reason = found.length > 0 ? status : missing;
  reply.status(found.length > 0 ? httpStatuses[status] : 404);
  // The reason can quote the path, and a header may contain only printable ASCII.
  reply.header('x-consul-reason', reason.slice(0, 300).replace(/[^ -~]/g, '?'));
  if (wantsText(request)) {
    reply.header('x-content-type-options', 'nosniff').type('text/plain; charset=utf-8').send(reason);
    return;
  }
  const body = by === 'name' ? found : (found[0] ?? { AggregatedStatus: 'critical', Service: null, Checks: null });
  reply.type('application/json').send(Buffer.from(JSON.stringify(body)));
}

function wantsText(request: RestRequest): boolean {
  const [format] = valuesOf(request, 'format');
  return format ? format === 'text' : String(request.headers.accept).startsWith('text/plain');
}
