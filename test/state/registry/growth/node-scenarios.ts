import { expect } from 'vitest';
import type { Command, SetNodeMaintenanceCommand } from '../../../../src/shared/replicated/machine.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import {
  atAgent,
  deregister,
  drain,
  endOfMaintenance,
  expire,
  heartbeats,
  maintenance,
  nodeName,
  nodeOf,
  register,
  registerAll,
  restart,
  undo,
} from './instances.ts';
import { type Growth, type Meter, type Scenario, times } from './meter.ts';
import { lifeOfInstance } from './service-scenarios.ts';

const guarded = { min_up: '1' };

function changeNode(
  instances: readonly Registration[],
  update: Omit<SetNodeMaintenanceCommand, 'type' | 'node' | 'services'>,
): Command {
  const services = [...new Set([agentService, ...instances.map(({ name }) => name)])].map((name) => ({ name }));
  return { type: 'set-node-maintenance', node: nodeName(0), services, ...update };
}

/** Measures the drains of the node 0, which has these instances beside its own. */
function drainsOfNode(meter: Meter, growth: Growth, instances: readonly Registration[]): void {
  const changed = { type: 'node-maintenance', events: instances.length + 1 };
  meter.measure(growth, 'the drain of a node', changeNode(instances, drain), changed);
  meter.measure(growth, 'the end of its drain', changeNode(instances, undo), changed);
  meter.measure(growth, 'the maintenance of a node', changeNode(instances, maintenance), changed);
  meter.measure(growth, 'the end of its maintenance', changeNode(instances, endOfMaintenance), changed);
  meter.measure(growth, 'the restart of a node', changeNode(instances, restart('begin')), changed);
  meter.measure(growth, 'its renewal', changeNode(instances, restart('renew')), { ...changed, events: 0 });
  meter.measure(growth, 'the heartbeats in its restart', heartbeats(meter, instances), { type: 'heartbeats' });
  meter.measure(growth, 'the end of its restart', changeNode(instances, restart()), changed);
}

const webOn = (host: number): Registration => atAgent({ name: 'web', id: 'web', host, meta: guarded });

/** Each function returns the instances of a machine. */
const layouts: Readonly<Record<string, (size: number, host: number) => Registration[]>> = {
  'many services': (size, host) => times(size, (n) => atAgent({ name: `s-${n}`, id: `s-${n}`, host, meta: guarded })),
  'many instances of one service': (size, host) =>
    times(size, (n) => atAgent({ name: 'web', id: `web-${n}`, host, port: n + 1, meta: guarded })),
  'many ids of one process': (size, host) =>
    times(size, (n) => atAgent({ name: 'web', id: `web-${n}`, host, meta: guarded })),
};

function leave(meter: Meter, instances: readonly Registration[]): void {
  registerAll(meter, instances);
  expect(meter.apply(expire(meter, instances, 'removed')).events).toHaveLength(instances.length);
}

export const nodeScenarios: readonly Scenario[] = [
  ...Object.entries(layouts).map(
    ([instances, layout]): Scenario => ({
      title: `a node with ${instances}`,
      size: 100,
      fill: (meter, size) => registerAll(meter, [nodeOf(0), ...layout(size, 0), nodeOf(1), ...layout(size, 1)]),
      round(meter, size) {
        drainsOfNode(meter, 'linear', layout(size, 0));
        lifeOfInstance(meter, atAgent({ name: 'other', id: 'other', host: 0 }));
        meter.apply(deregister(nodeOf(0)));
        meter.apply(register(nodeOf(0)));
        // The removals above would otherwise count as a crash loop.
        meter.pass(60_000);
      },
    }),
  ),
  {
    title: 'one of many nodes',
    fill: (meter, size) => registerAll(meter, times(size, (n) => [nodeOf(n), webOn(n)]).flat()),
    round(meter) {
      drainsOfNode(meter, 'constant', [webOn(0)]);
      meter.constant('the removal of a node', deregister(nodeOf(0)), { type: 'deregistered', events: 1 });
      meter.constant('the registration of a node', register(nodeOf(0)), { type: 'registered', events: 1 });
    },
  },
  {
    title: 'a node among the departures from other nodes',
    fill(meter, size) {
      registerAll(meter, [nodeOf(0), webOn(0), webOn(1)]);
      leave(
        meter,
        times(size, (n) => webOn(n + 2)),
      );
    },
    round: (meter) => drainsOfNode(meter, 'constant', [webOn(0)]),
  },
  {
    title: 'a node that one instance of a large service has just left',
    fill(meter, size) {
      registerAll(meter, [nodeOf(0), ...times(size, (n) => webOn(n + 1))]);
      leave(meter, [webOn(0)]);
    },
    round: (meter) => drainsOfNode(meter, 'constant', []),
  },
  ...Object.entries(layouts).map(
    ([instances, layout]): Scenario => ({
      title: `a node that ${instances} have just left`,
      size: 100,
      fill(meter, size) {
        registerAll(meter, [nodeOf(0), ...layout(size, 1)]);
        leave(meter, layout(size, 0));
      },
      round: (meter) => drainsOfNode(meter, 'linear', []),
    }),
  ),
];
