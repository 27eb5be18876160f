import { expect, test } from 'vitest';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { DrainDriver } from './drain-driver.ts';

function host(machine: DrainDriver, node: string, service: Record<string, unknown> | null): string {
  const { body, own } = toHostedRegistration({
    node: { name: node, address: '192.0.2.9', meta: {}, version: '1.0.0' },
    service,
    checks: [],
    maintenance: null,
  });
  const { name, id, version, interfaces, metadata } = body;
  const registration = { name, id, version, interfaces, metadata, ...own };
  machine.apply({ type: 'register', registration, validateDependencies: false });
  return id;
}

test.each([
  [12, 'pay-api', false],
  [13, 'pay-api', true],
  [13, 'pay.api', true],
  [13, 'Pay_Api', false],
])('at level %i, with %s as its only sibling, the refusal to drain pay_api is %s', (level, sibling, isRefused) => {
  const prepared = () => {
    const machine = new DrainDriver(level);
    host(machine, 'h1', null);
    host(machine, 'h2', { Name: sibling, Port: 81 });
    return { machine, id: host(machine, 'h1', { Name: 'pay_api', Port: 80, Meta: { min_up: '1' } }) };
  };
  const { machine, id } = prepared();
  const { result } = machine.apply({ type: 'set-maintenance', name: 'pay-api', id, draining: true });
  expect(result.type === 'refused', 'the drain of the instance').toBe(isRefused);

  const left = prepared().machine;
  left.apply({ type: 'deregister', name: 'pay-api', id, leaseId: null });
  const services = [{ name: agentService }];
  const ofNode = left.apply({ type: 'set-node-maintenance', node: 'h1', services, draining: true, restart: true });
  expect(ofNode.result.type === 'refused', 'the restart of the node that it has just left').toBe(isRefused);
});

test.each([
  ['a service that moves to its native name', 14, 2, 1, '2', true],
  ['a service that has moved halfway', 14, 2, 2, '2', true],
  ['a moving service below the level', 13, 2, 1, '2', false],
  ['a moving service without a spare instance', 14, 1, 1, '2', false],
  ['a service with another minimum', 14, 2, 1, '1', false],
  ['a service beside one that can drain by itself', 14, 3, 2, '2', false],
])(
  'two spellings count together for %s, at level %i with %i and %i instances',
  (_title, level, old, moved, min_up, passes) => {
    const machine = new DrainDriver(level);
    for (let n = 0; n < old; n++) host(machine, `old${n}`, { Name: 'order_service', Port: 80, Meta: { min_up: '2' } });
    const ids = Array.from({ length: moved }, (_, n) =>
      host(machine, `new${n}`, { Name: 'order-service', Port: 80, Meta: { min_up } }),
    );
    const { result } = machine.apply({
      type: 'set-maintenance',
      name: 'order-service',
      id: ids[0] ?? '',
      draining: true,
    });
    expect(result.type).toBe(passes ? 'maintenance' : 'refused');
  },
);
