import type { MethodDefinition } from '@grpc/grpc-js';
import { service as healthService } from 'grpc-health-check';
import type { Attempts } from '../../client/calls/attempts.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { Readiness } from '../api/api-options.ts';
import type { GatewayMember } from './gateway-transport.ts';

const checkTimeoutMs = 2_000;

const check = healthService.Check as MethodDefinition<unknown, { readonly status: string }>;

/**
 * A gateway is ready while any member is. The health report comes first, because it has a reason, and fails if the
 * gateway lacks the CA. But it describes only one member, and a probe may lack the token that it needs.
 * @param attempts that use `gatewayTransport`
 * @throws RegistryError if the gateway can use no member
 */
export async function gatewayReadiness(attempts: Attempts, ofOneMember: Promise<Readiness>): Promise<Readiness> {
  const report = await ofOneMember.catch((error): Readiness => {
    if (!(error instanceof RegistryError) || error.code !== 'unauthorized') throw error;
    return { status: 'unhealthy', reason: 'No member is ready. Run "chora-manifest status" to see why.' };
  });
  return report.status === 'healthy' || (await isAnyMemberReady(attempts)) ? { status: 'healthy' } : report;
}

/** Asks with the standard health check, which needs no token. */
function isAnyMemberReady({ members }: Attempts): Promise<boolean> {
  const checks = members.all
    .filter(({ isProven }) => isProven)
    .map(async ({ member }) => {
      const { status } = await (member as GatewayMember).channel.callForeign(check, {}, checkTimeoutMs);
      if (status !== 'SERVING') throw new Error(status);
    });
  return Promise.any(checks).then(
    () => true,
    () => false,
  );
}
