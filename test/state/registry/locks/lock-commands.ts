import type { SessionRequest } from '../../../../src/shared/replicated/keys/sessions.ts';
import type { ClaimLockCommand } from '../../../../src/shared/replicated/locks/lease-commands.ts';

export const claimIdOf = (owner: string): string => owner.padEnd(16, '_');

export function claimCommand(owner: string, changes: Partial<ClaimLockCommand> = {}): ClaimLockCommand {
  const claimId = claimIdOf(owner);
  return { type: 'claim-lock', name: 'report', claimId, owner, ttl: 15, queue: true, maxBytes: 1e9, ...changes };
}

export function sessionRequest(id: string, changes: Partial<SessionRequest> = {}): SessionRequest {
  return {
    id,
    name: 'patroni',
    node: 'db-1',
    ttlText: '10s',
    lifeMs: 20_000,
    lockDelayNs: 15e9,
    behavior: 'release',
    nodeChecks: ['serfHealth'],
    checks: [],
    creator: 'ops',
    ...changes,
  };
}
