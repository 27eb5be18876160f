import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { KeyEntry, KeyOperation } from '../../../../src/shared/replicated/keys/keys.ts';
import type { SessionRequest } from '../../../../src/shared/replicated/keys/sessions.ts';
import type { ClaimLockCommand } from '../../../../src/shared/replicated/locks/lease-commands.ts';
import type { CommandResult } from '../../../../src/shared/replicated/machine.ts';
import { MachineDriver } from '../../../harness/machine-driver.ts';
import { claimCommand, claimIdOf, sessionRequest } from './lock-commands.ts';

/** A state machine at the feature level of locks. Claims are named by their owners, and are on the lock `report`. */
export class LockDriver extends MachineDriver {
  constructor() {
    super();
    this.apply({ type: 'open-term', term: 1, coldStart: false, featureLevel: levelFor.locks }, '');
  }

  claim(owner: string, changes: Partial<ClaimLockCommand> = {}): CommandResult {
    return this.apply(claimCommand(owner, changes)).result;
  }

  release(owner: string): CommandResult {
    return this.apply({ type: 'release-claim', name: 'report', claimId: claimIdOf(owner) }).result;
  }

  claimOf(owner: string) {
    return this.state.claims.record({ name: 'report', claimId: claimIdOf(owner) });
  }

  leaseIdOf(owner: string): number {
    return this.state.claims.find({ name: 'report', claimId: claimIdOf(owner) })?.leaseId ?? 0;
  }

  end(leaseId: number, heartbeatIndex = this.state.bareLeases.get(leaseId)?.renewedIndex ?? 0): void {
    this.apply({ type: 'expire', term: this.state.position.term, items: [{ leaseId, heartbeatIndex, to: 'removed' }] });
  }

  createSession(id: string, changes: Partial<SessionRequest> = {}, maxBytes = 1e9): CommandResult {
    return this.apply({ type: 'create-session', session: sessionRequest(id, changes), maxBytes }).result;
  }

  /** Returns the outcome of the transaction, or the cause of its first failure. */
  transact(...operations: KeyOperation[]): string | undefined {
    const { result } = this.apply({ type: 'transact-keys', operations, quota: { keys: 1e5, bytes: 1e9 } });
    if (result.type !== 'keys') return result.type;
    return result.outcome === 'failed' ? result.failures[0]?.cause : result.outcome;
  }

  key(key: string): KeyEntry | undefined {
    return this.state.keys.select({ key, isPrefix: false })[0];
  }
}

export function lockStep(
  key: string,
  session: string,
  value = session,
  verb: 'lock' | 'unlock' = 'lock',
): KeyOperation {
  return { verb, key, value: Buffer.from(value), flags: '0', session };
}
