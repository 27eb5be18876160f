/**
 * A client learns the addresses of the members from `GET /v1/cluster`, and calls them if its own address fails. Without the
 * agent, it would look up and register in production. So an agent outside production names its environment in that response,
 * and a client then uses no other address, unless its own setting names the same environment.
 */

import type { Environment } from '../../shared/replicated/records.ts';
import { parseObject } from '../json.ts';
import type { HostRequest } from './forwarder.ts';
import type { Reply } from './member-connection.ts';
import { readWhole } from './whole-replies.ts';

export function isClusterStatus({ method, kind }: HostRequest): boolean {
  return method === 'GET' && kind.path === '/v1/cluster';
}

/** @param reply must not be compressed */
export async function withAgentEnvironment(reply: Reply, environment: Environment): Promise<Reply> {
  if (reply.status !== 200) return reply;
  const whole = await readWhole(reply);
  return {
    ...whole,
    body: Buffer.from(JSON.stringify({ ...parseObject(whole.body), agent_environment: environment })),
  };
}
