/**
 * Applies `hide_failed` of `service_defaults`. The agent filters a response after it has remembered it, and keeps its index.
 * So callers and monitors share one remembered response, and blocking queries work as they do without the setting.
 */

import querystring from 'node:querystring';
import type { ServiceDefault } from '../config/agent-config.ts';
import { defaultOf } from '../config/matching-defaults.ts';
import { readJson } from '../json.ts';
import type { HostRequest } from './forwarder.ts';
import type { Reply } from './member-connection.ts';
import { readWhole, uncompressed } from './whole-replies.ts';

interface HealthEntry {
  readonly Checks: readonly { readonly Status: string; readonly Type: string }[];
}

/** A caller gets the first of these groups that has an instance, because an empty list makes a gRPC client close its connections. */
const groups: readonly ((entry: HealthEntry) => boolean)[] = [
  ({ Checks }) => Checks.every(({ Status }) => Status !== 'critical'),
  ({ Checks }) => Checks.every(({ Status, Type }) => Status !== 'critical' || Type === 'maintenance'),
];

/**
 * Sends a request, and omits the failed instances from its response if `hide_failed` applies to it.
 * @param defaults is called again for the response, so that a reload also affects the blocking queries that wait
 */
export async function sendHidingFailed(
  request: HostRequest,
  defaults: () => readonly ServiceDefault[],
  send: (request: HostRequest) => Promise<Reply>,
): Promise<Reply> {
  const service = serviceOfPlainLookup(request);
  if (service === null) return send(request);
  const isHiding = () => defaultOf(defaults(), service, 'hideFailed') === true;
  const reply = await send(isHiding() ? uncompressed(request) : request);
  const canFilter = reply.status === 200 && reply.headers['content-encoding'] === undefined;
  return canFilter && isHiding() ? withoutFailed(await readWhole(reply)) : reply;
}

/** Returns the service of a lookup that does not say whether it wants failed instances, or `null` for any other request. */
function serviceOfPlainLookup({ method, kind }: HostRequest): string | null {
  const [, name] = /^\/v1\/health\/service\/(.+?)\/?$/.exec(kind.rawPath) ?? [];
  return method === 'GET' && name !== undefined && !kind.query.has('passing') ? querystring.unescape(name) : null;
}

function withoutFailed(reply: Reply): Reply {
  // Most responses have no failed instance, and need not be parsed.
  const parsed = reply.body.includes('"critical"') && readJson(reply.body);
  if (!Array.isArray(parsed)) return reply;
  const entries: readonly HealthEntry[] = parsed;
  const kept = entries.filter(groups.find((isInGroup) => entries.some(isInGroup)) ?? (() => true));
  if (kept.length === entries.length) return reply;
  const headers = { ...reply.headers, 'x-manifest-hidden': String(entries.length - kept.length) };
  return { ...reply, headers, body: Buffer.from(JSON.stringify(kept)) };
}
