import { beforeEach, expect, test } from 'vitest';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { RecordedMachine } from '../../state/registry/recorded-machine.ts';

let machine: RecordedMachine;
const problems = () => inOneGo(machine.overview()).value.problems;
const production = { environment: 'production' } as const;
const staging = { environment: 'staging' } as const;

beforeEach(() => {
  machine = new RecordedMachine();
  machine.openTerm(1, false);
});

test('reports a service as down if it is down in production, even after its instances there were removed', () => {
  const { lease_id } = machine.register('ledger', 'a', production);
  machine.register('ledger', 'b', staging);
  machine.pass(30_000);
  machine.expire(lease_id, 'unhealthy');
  const since = '2023-11-14T22:13:50.000Z';
  machine.pass(30_000);
  machine.register('ledger', 'c', staging);
  const inStaging = { ...staging, instances: 2, instances_up: 2, instances_expired: 0 };
  expect(problems()).toMatchObject([
    {
      kind: 'down',
      since,
      environments: [{ ...production, instances: 1, instances_up: 0, instances_expired: 0 }, inStaging],
      up_history: [{ up: 0 }, { up: 1 }, { at: since, up: 0 }],
    },
  ]);
  machine.expire(lease_id, 'removed');
  expect(problems()).toMatchObject([
    { kind: 'expired', since, environments: [{ ...production, instances: 0, instances_expired: 1 }, inStaging] },
  ]);
  const replacing = machine.register('ledger', 'd', production);
  machine.pass(1_000);
  machine.heartbeat(replacing.lease_id);
  expect(problems()).toEqual([]);
});

test('reports a service that production needs and that runs only in staging', () => {
  machine.register('ledger', 'a', staging);
  machine.register('billing', 'a', production);
  machine.register('billing', 'b', { ...staging, dependencies: ['ledger'] });
  expect(problems()).toEqual([]);
  machine.register('billing', 'c', { ...production, dependencies: ['ledger'] });
  expect(problems()).toMatchObject([{ service: 'ledger', kind: 'missing', environments: [production, staging] }]);
  // It may serve production.
  machine.register('ledger', 'b');
  expect(problems()).toEqual([]);
});

test.each([
  [staging, production],
  [staging, {}],
  [staging, { environment: 'development' }],
  [{ environment: 'staging-qa' }, staging],
  [{}, { environment: 'staging-qa' }],
] as const)('reports a service as missing for a dependent with %o while it runs only with %o', (caller, called) => {
  machine.register('ledger', 'a', called);
  machine.register('billing', 'a', { ...caller, dependencies: ['ledger'] });
  const verdict = { state: 'missing', ...production, ...caller };
  expect(problems()).toMatchObject([{ service: 'ledger', kind: 'missing', dependents: ['billing'], verdict }]);
  machine.register('ledger', 'b', caller);
  expect(problems()).toEqual([]);
});

test.each([
  [staging, { ...production, manifest_shared: true }],
  [staging, { manifest_shared: true }],
  [{ environment: 'pr-1-on-staging' }, production],
  [{}, { environment: 'development' }],
] as const)('raises no alarm for a dependent with %o whose dependency runs with %o', (caller, called) => {
  machine.register('ledger', 'a', called);
  machine.register('billing', 'a', { ...caller, dependencies: ['ledger'] });
  expect(problems()).toEqual([]);
});

test('raises no alarm in staging for a dependency that only the instances in production have', () => {
  machine.register('ledger', 'a', production);
  machine.register('billing', 'a', { ...production, dependencies: ['ledger'] });
  machine.register('billing', 'b', staging);
  expect(problems()).toEqual([]);
});

test('lists failures in production before outages in staging, and judges them by production alone', () => {
  const failing = [
    machine.register('a-staging', 'a', staging),
    machine.register('b-few', 'a', production),
    machine.register('c-most', 'a', production),
    machine.register('c-most', 'b', production),
  ];
  for (const id of ['x', 'y', 'z']) {
    machine.register('b-few', id, production);
    machine.register('c-most', id, id === 'x' ? production : staging);
  }
  machine.pass(30_000);
  for (const { lease_id } of failing) machine.expire(lease_id, 'unhealthy');
  expect(problems().map(({ service }) => service)).toEqual(['c-most', 'b-few', 'a-staging']);
});
