import { expect, test } from 'vitest';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { entry, MachineDriver, registration, throughSnapshot } from '../../harness/machine-driver.ts';

const on = (node: string) => ({ onNode: { node, isOfToken: true } });

test('a snapshot keeps the nodes of claims and of removed leaders, and the refusals that they have caused', () => {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel: levelFor.nodeLimits });
  const claim = { name: 'pg', claimId: 'a'.repeat(16), owner: 'a', ttl: 60, queue: true, maxBytes: 1e6 };
  machine.apply({ type: 'claim-lock', ...claim, ...on('db-1') });
  const leader = {
    ...registration('pg', 'a', { manifest_owner_node: 'db-1' }),
    candidate: true,
    confirms_handover: true,
  } as const;
  machine.apply({ type: 'register', registration: leader, validateDependencies: false });
  const leaderToken = machine.state.catalog.find('pg', 'a')?.leaderToken;
  machine.deregister('pg', 'a');
  const revoke = { type: 'revoke-lock', name: 'pg' } as const;
  const resign = { type: 'resign', name: 'pg', id: 'a', leaderToken, stopped: true } as const;
  machine.apply({ ...revoke, ...on('web-1') });

  const state = throughSnapshot(machine.state);
  const resultsOf = (node: string) =>
    [revoke, resign].map((command) => {
      const bytes = entry(`${node} ${command.type}`, { ...command, ...on(node) }, machine);
      return state.apply(state.appliedIndex + 1, bytes).result;
    });
  expect(resultsOf('web-1')).toMatchObject([{ code: 'other_node' }, { code: 'other_node' }]);
  expect(resultsOf('db-1')).toMatchObject([{ lock: { holder: { revoked: true } } }, { resigned: true }]);
});
