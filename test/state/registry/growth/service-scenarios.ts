/** Scenarios in which each instance is a process of its own. */

import { expect } from 'vitest';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import {
  atAgent,
  atMember,
  change,
  deregister,
  drain,
  endOfMaintenance,
  expire,
  heartbeats,
  type Kind,
  maintenance,
  native,
  nextTerm,
  register,
  registerAll,
  restart,
  turn,
  undo,
  worker,
} from './instances.ts';
import { type Meter, type Scenario, times } from './meter.ts';

const kinds: Readonly<Record<string, Kind>> = {
  'plain instances': native,
  'servers with one worker': worker,
  'instances that a member probes': atMember,
  'instances of host agents': atAgent,
};

const registered = { type: 'registered', events: 1 };
const drained = { type: 'maintenance', draining: true, events: 1 };
const inUse = { type: 'maintenance', draining: false, events: 1 };

/** Measures everything that can happen to one instance, which is not listed before or afterwards. */
export function lifeOfInstance(meter: Meter, own: Registration): void {
  meter.constant('a registration', register(own), registered);
  meter.constant('a new version', register({ ...own, version: '2.0.0' }), registered);
  meter.constant('an update', { ...register(own), updatesRevision: meter.listed(own).revision }, registered);
  meter.constant('a heartbeat', heartbeats(meter, [own]), { leases: [{ status: 'up' }], events: 0 });
  meter.constant('a failure', turn(meter, [own], 'critical'), { events: 1 });
  meter.constant('a recovery', turn(meter, [own], 'passing'), { events: 1 });
  meter.constant('a weight', change(own, { weight: 5 }), { weight: 5, events: 1 });
  meter.constant('a drain', change(own, drain), drained);
  meter.constant('the end of a drain', change(own, undo), inUse);
  meter.constant('a maintenance', change(own, maintenance), drained);
  meter.constant('the end of a maintenance', change(own, endOfMaintenance), inUse);
  meter.constant('a restart', change(own, restart('begin')), drained);
  meter.constant('the renewal of a restart', change(own, restart('renew')), { ...drained, events: 0 });
  meter.constant('a deregistration in a restart', deregister(own), { type: 'deregistered', events: 1 });
  meter.constant('a registration in a restart', register(own), registered);
  meter.constant('the end of a restart', change(own, restart()), inUse);
  meter.apply(change(own, drain));
  meter.constant('a deregistration in a drain', deregister(own), { type: 'deregistered', events: 1 });
  meter.apply(register(own));
  meter.constant('an expiry', expire(meter, [own], 'removed'), { events: 1 });
}

/** Measures the entries that change all of these listed instances, and registers them again. */
export function batches(meter: Meter, all: readonly Registration[]): void {
  const ofAll = { events: all.length };
  meter.linear('the heartbeats of all', heartbeats(meter, all), { type: 'heartbeats', events: 0 });
  meter.linear('the failure of all', turn(meter, all, 'critical'), ofAll);
  meter.linear('the recovery of all', turn(meter, all, 'passing'), ofAll);
  meter.linear('a cold start', nextTerm(meter, true), { events: meter.state.catalog.size });
  meter.linear('the return after a cold start', turn(meter, all, 'passing'), ofAll);
  meter.linear('a mass silence', expire(meter, all, 'presumed'), { type: 'done' });
  meter.linear('the expiry of all', expire(meter, all, 'removed'), ofAll);
  registerAll(meter, all);
}

const oneService = (kind: Kind, size: number, meta = {}): Registration[] =>
  times(size, (n) => kind({ name: 'web', id: `web-${n}`, host: n + 1, meta }));

const manyServices = (kind: Kind, size: number): Registration[] =>
  times(size, (n) => kind({ name: `service-${n}`, id: `own-${n}`, host: n + 1 }));

const newcomer = (meter: Meter, kind: Kind, meta = {}): Registration =>
  kind({ name: 'web', id: `new-${meter.serial}`, host: 0, meta });

function scenariosOf([instances, kind]: readonly [string, Kind]): Scenario[] {
  const guarded = { min_up: '2' };
  return [
    {
      title: `one instance among many services of ${instances}`,
      fill: (meter, size) => registerAll(meter, manyServices(kind, size)),
      round: (meter) => lifeOfInstance(meter, newcomer(meter, kind)),
    },
    ...[{}, guarded].flatMap((meta) =>
      Object.entries({ serves: undo, drains: drain, restarts: restart('begin', 'other') }).map(
        ([verb, update]): Scenario => ({
          title: `one of many ${instances} ${meta === guarded ? 'with' : 'without'} a minimum, while another ${verb}`,
          fill(meter, size) {
            const all = oneService(kind, size, meta);
            registerAll(meter, all);
            expect(meter.apply(change(all[1] as Registration, update)).result).toMatchObject({ type: 'maintenance' });
          },
          round: (meter) => lifeOfInstance(meter, newcomer(meter, kind, meta)),
        }),
      ),
    ),
    {
      title: `a refused drain among many ${instances}`,
      fill: (meter, size) => registerAll(meter, oneService(kind, size, { min_up: String(size) })),
      round(meter, size) {
        const [own] = oneService(kind, 1) as [Registration];
        const refusal = { code: 'too_few_instances', details: { counting_total: size - 1 } };
        meter.linear('a drain', change(own, drain), refusal);
        meter.linear('a restart', change(own, restart('begin')), refusal);
      },
    },
    ...Object.entries({ 'one service': oneService, 'many services': manyServices }).map(
      ([shape, make]): Scenario => ({
        title: `batches for ${shape} of ${instances}`,
        size: 100,
        fill: (meter, size) => registerAll(meter, make(kind, size)),
        round: (meter, size) => batches(meter, make(kind, size)),
      }),
    ),
    {
      title: `the expiry of many drained ${instances}`,
      size: 100,
      fill() {},
      round(meter, size) {
        const all = oneService(kind, size);
        registerAll(meter, all);
        for (const each of all) meter.apply(change(each, drain));
        meter.linear('the heartbeats of all', heartbeats(meter, all), { type: 'heartbeats', events: 0 });
        meter.linear('the expiry of all', expire(meter, all, 'removed'), { events: size });
      },
    },
    {
      title: `one of many ${instances} that restart, of which half have left`,
      fill(meter, size) {
        const all = oneService(kind, size);
        registerAll(meter, all);
        for (const [n, each] of all.entries()) meter.apply(change(each, restart('begin', `run-${n}`)));
        meter.apply(expire(meter, all.slice(size / 2), 'removed'));
      },
      round: (meter) => lifeOfInstance(meter, newcomer(meter, kind)),
    },
    {
      title: `one instance among the tombstones of many ${instances}`,
      fill(meter, size) {
        const all = oneService(kind, size);
        registerAll(meter, all);
        meter.apply(expire(meter, all.slice(2), 'removed'));
      },
      round: (meter) => lifeOfInstance(meter, newcomer(meter, kind)),
    },
  ];
}

const candidate: Kind = (place) => ({ ...native(place), candidate: true, confirms_handover: true });

function leaderOf(meter: Meter, name: string): { name: string; id: string; leaderToken: number | undefined } {
  const [leader] = meter.state.catalog.select({ leader: true, services: [name] }, 1, 0).instances;
  return { name, id: leader?.registration.id ?? 'nobody', leaderToken: leader?.leaderToken };
}

const elections: readonly Scenario[] = [
  {
    title: 'many candidates of one election',
    fill: (meter, size) => registerAll(meter, oneService(candidate, size)),
    round(meter) {
      lifeOfInstance(meter, newcomer(meter, candidate));
      const resigned = { resigned: true, events: 2 };
      meter.constant('a resignation', { type: 'resign', ...leaderOf(meter, 'web'), stopped: true }, resigned);
    },
  },
  {
    title: 'many elections',
    size: 100,
    fill() {},
    round(meter, size) {
      const all = manyServices(candidate, size);
      meter.pass(60_000);
      registerAll(meter, all);
      const leaders = all.map(({ name }) => leaderOf(meter, name));
      meter.linear('the expiry of all leaders', expire(meter, all, 'removed'), { events: size });
      registerAll(meter, all);
      const [first] = leaders as [(typeof leaders)[number]];
      const confirmed = { resigned: true, events: 1 };
      meter.constant('the end of a handover', { type: 'resign', ...first, stopped: true }, confirmed);
      meter.pass(30_000);
      meter.linear('the end of all handovers', { type: 'advance-clock' }, { events: size - 1 });
      meter.apply(expire(meter, all, 'removed'));
    },
  },
];

export const serviceScenarios: readonly Scenario[] = [...Object.entries(kinds).flatMap(scenariosOf), ...elections];
