import { agentNamePrefix, remoteCallerMark } from '../../shared/listeners/agent-protocol.ts';
import { type MemberLink, NoMemberError } from '../member-link.ts';
import type { Failover } from './failover.ts';
import { bearer } from './member-connection.ts';
import { probeTickMs } from './member-pool.ts';

/** A member may need several seconds for a write during an election. */
const attemptMs = 10_000;

/** This limit lets a heartbeat try three members well within the 15 s after which its node is critical. */
const urgentAttemptMs = 2_500;

const maxResponseBytes = 16 * 1024 * 1024;

/** Without this header, a member takes the agent for one that cannot limit what a token reads. */
const ownHeaders = { 'user-agent': 'chora-manifest-agent' } as const;

/** @param agentToken returns the token for requests that have none */
export function ownLink(failover: Failover, agentToken: () => string | undefined): MemberLink {
  return {
    async call({ method, path, token, body, isUrgent = false, isRecovery, isForRemoteCaller, signal }) {
      const json = body === undefined ? undefined : Buffer.from(JSON.stringify(body));
      const reply = await failover.send({
        lane: isUrgent ? 'heartbeat' : isRecovery ? 'recovery' : 'own',
        request: () => ({
          method,
          target: path,
          headers: {
            ...ownHeaders,
            ...(isForRemoteCaller && { via: `1.1 ${agentNamePrefix}own ${remoteCallerMark}` }),
            ...bearer(token ?? agentToken()),
            ...(json && { 'content-type': 'application/json' }),
          },
          body: json,
          isOwn: true,
          bufferBytes: maxResponseBytes,
        }),
        isRepeatable: true,
        patienceMs: 0,
        attemptMs: () => (isUrgent ? urgentAttemptMs : attemptMs),
        probeEveryMs: () => (isUrgent ? probeTickMs : 2 * probeTickMs),
        signal,
      });
      if (reply.rest) {
        reply.rest.destroy();
        throw new NoMemberError(`The response to ${method} ${path} has more than ${maxResponseBytes} bytes.`);
      }
      const headers = Object.entries(reply.headers).map(([name, value]) => [name, String(value)]);
      return { status: reply.status, headers: Object.fromEntries(headers), body: String(reply.body) };
    },
  };
}
