/** The state machine skips a search where an index or a sample has the answer. These tests show that the answer is right. */

import { expect, test } from 'vitest';
import { owningNodeKey } from '../../../../src/shared/replicated/access/node-limits.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { throughSnapshot } from '../../../harness/machine-driver.ts';
import { atAgent, deregister, native, nodeName, nodeOf, register, registerAll } from './instances.ts';
import { Meter, times } from './meter.ts';

test('a host can enrol under a name only while no instance belongs to that node, also after a snapshot', () => {
  const machine = new Meter();
  const [invitation, hash] = ['a'.repeat(64), 'b'.repeat(64)];
  const offer = { nodes: '*', hash: invitation, write: [], admin: false, uses: 9, validMs: 600_000, secrets: [] };
  machine.apply({ type: 'invite-nodes', ...offer });
  const ownedBy = (node: string, id: string) => native({ name: 'web', id, host: 1, meta: { [owningNodeKey]: node } });
  const taken = () =>
    ['db-1', 'db-2', 'db-3'].filter(
      (node) =>
        machine.state.nodeInvitations.judge({ invitation, node, name: node, hash }, machine.wallMs) === 'has-node',
    );
  registerAll(machine, [ownedBy('db-1', 'a'), ownedBy('db-1', 'b'), ownedBy('db-2', 'c')]);
  Object.assign(machine, { state: throughSnapshot(machine.state) });
  machine.apply(deregister({ name: 'web', id: 'a' }));
  expect(taken()).toEqual(['db-1', 'db-2']);
  const moved = ownedBy('db-3', 'b');
  machine.apply({ ...register(moved), updatesRevision: machine.listed(moved).revision });
  machine.apply(deregister({ name: 'web', id: 'c' }));
  expect(taken()).toEqual(['db-3']);
});

test.each([
  [10, { type: 'node-maintenance' }],
  [11, { code: 'too_few_instances', details: { counting_total: 10, min_up: 11 } }],
])('a node that one of 11 instances has just left drains only if a minimum of %i can spare it', (minimum, result) => {
  const machine = new Meter();
  const webOn = (host: number) => atAgent({ name: 'web', id: 'web', host, meta: { min_up: String(minimum) } });
  registerAll(machine, [nodeOf(0), ...times(11, webOn)]);
  machine.apply(deregister(webOn(0)));
  const services = [{ name: agentService }];
  const drain = { type: 'set-node-maintenance', node: nodeName(0), services, draining: true } as const;
  expect(machine.apply(drain).result).toMatchObject(result);
});
