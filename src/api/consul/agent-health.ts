import { type AgentServiceHealth, agentHealthResponse, serviceHealthOf } from '../../consul/agent-api.ts';
import type { RestReply, RestRequest } from '../http/route.ts';
import { type CatalogEntry, toRegisteredService, toServiceChecks } from './entries.ts';
import { valuesOf } from './requests.ts';

/** Serves `agent/health/service` from the instances that a member has for an agent. */

export function toServiceHealth(entry: CatalogEntry): AgentServiceHealth {
  return serviceHealthOf(toRegisteredService(entry), toServiceChecks(entry));
}

/** @param found the agent's instances with the name or the id that the request asks for */
export function sendAgentHealth(
  request: RestRequest,
  reply: RestReply,
  by: 'name' | 'id',
  wanted: string,
  found: readonly AgentServiceHealth[],
): void {
  const wish = { format: valuesOf(request, 'format')[0], accept: request.headers.accept };
  const { status, headers, body } = agentHealthResponse(by, wanted, found, wish);
  for (const [name, value] of Object.entries(headers)) reply.header(name, value);
  reply.status(status).send(Buffer.from(body));
}
