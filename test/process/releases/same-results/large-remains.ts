import { owningNodeKey } from '../../../../src/shared/replicated/access/node-limits.ts';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { sessionRequest } from '../../../state/registry/locks/lock-commands.ts';

/** Returns commands that leave a large tombstone, a large tombstone with a drain, and a large lost lock. */
export function leaveLargeRemains(number: number): Command[] {
  const text = String(number).padEnd(1_000_000, 'x');
  const session = sessionRequest(`s${number}`, { node: text, lockDelayNs: 0 });
  const lock = { verb: 'lock', key: 'leader', value: Buffer.from(''), flags: '0', session: session.id } as const;
  const removals = [{ weight: 7 }, { draining: true, restart: true }].flatMap((change, at): Command[] => {
    const key = { name: 'web', id: `${at}-${text}` };
    const added = registration(key.name, key.id, { [owningNodeKey]: 'h1' });
    return [
      { type: 'register', registration: added, validateDependencies: false },
      { type: 'set-maintenance', ...key, ...change },
      { type: 'deregister', ...key, leaseId: null },
    ];
  });
  return [
    ...removals,
    { type: 'create-session', session, maxBytes: 1e9 },
    { type: 'transact-keys', operations: [lock], quota: { keys: 100, bytes: 1e9 } },
    { type: 'destroy-session', id: session.id },
  ];
}
