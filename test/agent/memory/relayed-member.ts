import { request } from 'node:http';
import { onTestFinished } from 'vitest';
import type { HostEnvironment } from '../../../src/agent/host-environment.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';
import { scriptedMember, startForwarder } from '../forward/bench.ts';

export const mortal = { permanent: false, ttl: { heartbeat_interval: 1, unhealthy_after: 20, remove_after: 21 } };

/** Starts an agent that reaches a real member through a path that the test can cut, or lead to another member. */
export async function startRelayed(environment?: HostEnvironment, flags: Record<string, string> = {}) {
  const real = await startMember(undefined, undefined, flags);
  onTestFinished(real.stop);
  const path = { isCut: false, url: real.url };
  const relay = await scriptedMember((incoming, response) => {
    if (path.isCut) return void response.destroy();
    const headers = Object.fromEntries(
      Object.entries(incoming.headers).filter(([name]) => name.endsWith('-environment')),
    );
    const sent = request(path.url + incoming.url, { agent: false, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 0, reply.headers)),
    );
    sent.on('error', () => {}).end();
    response.on('close', () => sent.destroy());
  });
  const agent = await startForwarder([relay], { environment });
  const report = () => agent.link.call({ method: 'GET', path: '/v1/health', isUrgent: true }).catch(() => null);
  return {
    ...agent,
    real,
    relay,
    path,
    async cutUntilExpiry(cutMs: number) {
      path.isCut = true;
      await report();
      for (let step = 0; step < 120; step++) await real.clock.advance(250);
      agent.time.nowMs += cutMs;
      path.isCut = false;
      await report();
    },
  };
}
