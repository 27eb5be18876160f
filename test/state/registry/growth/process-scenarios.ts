/** Scenarios in which many ids share one address: the ids of a process, the workers of a server, and peers. */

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
  register,
  registerAll,
  restart,
  turn,
  undo,
  worker,
} from './instances.ts';
import { type Meter, type Scenario, times } from './meter.ts';
import { batches } from './service-scenarios.ts';

type Meta = Readonly<Record<string, string>>;

/** Filling some of these states takes a drain of all earlier ids for each id. */
const size = 30;

const idsOf = (kind: Kind, count: number, meta: Meta = {}): Registration[] =>
  times(count, (n) => kind({ name: 'web', id: `web-${n}`, host: 1, meta }));

const processes: Readonly<Record<string, Kind>> = {
  'ids of one process at a member': atMember,
  'ids of one process at a host agent': atAgent,
};

/** Each function returns the earlier ids that are in a maintenance of their own. */
const pasts: Readonly<Record<string, (ids: readonly Registration[]) => readonly Registration[]>> = {
  none: () => [],
  one: (ids) => ids.slice(ids.length / 2, ids.length / 2 + 1),
  each: (ids) => ids,
};

function registerWithPast(meter: Meter, ids: readonly Registration[], maintained: readonly Registration[]): void {
  registerAll(meter, ids);
  for (const each of maintained) meter.apply(change(each, maintenance));
}

/** Measures the life of the newest id at an address, whose drains reach all the others. */
function lifeOfNewestId(meter: Meter, own: Registration, earliest: Registration): void {
  const [drained, inUse] = [{ draining: true }, { draining: false }];
  const [registered, removed] = [{ type: 'registered' }, { type: 'deregistered' }];
  const isAnyDrained = meter.state.catalog.service('web')?.draining !== 0;
  // A new id takes its drain from the other ids, so it reads them if there is any drain.
  meter.measure(isAnyDrained ? 'linear' : 'constant', 'a registration', register(own), registered);
  meter.constant('a heartbeat', heartbeats(meter, [own]), { leases: [{ status: 'up' }] });
  meter.constant('a failure', turn(meter, [own], 'critical'), { events: 1 });
  meter.constant('a recovery', turn(meter, [own], 'passing'), { events: 1 });
  meter.constant('a weight', change(own, { weight: 5 }), { weight: 5, events: 1 });
  meter.linear('a drain', change(own, drain), drained);
  meter.linear('the end of a drain', change(own, undo), inUse);
  meter.linear('a drain of the earliest id', change(earliest, drain), drained);
  meter.linear('the end of that drain', change(earliest, undo), { type: 'maintenance' });
  meter.linear('a restart', change(own, restart('begin')), drained);
  meter.linear('the renewal of a restart', change(own, restart('renew')), { ...drained, events: 0 });
  meter.linear('a deregistration in a restart', deregister(own), removed);
  meter.linear('a registration in a restart', register(own), registered);
  meter.linear('the end of a restart', change(own, restart()), inUse);
  meter.linear('a maintenance', change(own, maintenance), drained);
  meter.linear('the end of a maintenance', change(own, endOfMaintenance), inUse);
  meter.apply(change(own, drain));
  meter.linear('a deregistration in a drain', deregister(own), removed);
  meter.apply(register(own));
  meter.apply(change(own, maintenance));
  meter.linear('a deregistration in maintenance', deregister(own), removed);
}

function ofNewestId(title: string, kind: Kind, past: (typeof pasts)[string]): Scenario[] {
  return [{}, { min_up: '1' }].map((meta: Meta) => ({
    title: `${title}, ${meta.min_up ? 'with' : 'without'} a minimum`,
    size,
    fill(meter, count) {
      meter.apply(register(kind({ name: 'web', id: 'elsewhere', host: 2, meta })));
      const ids = idsOf(kind, count, meta);
      registerWithPast(meter, ids, past(ids));
    },
    round(meter, count) {
      const ids = idsOf(kind, count, meta);
      // The end of a drain can end the maintenance of an earlier id.
      const ended = past(ids).filter((each) => meter.listed(each).maintenance?.reason === undefined);
      registerWithPast(meter, [], ended);
      const own = kind({ name: 'web', id: `new-${meter.serial}`, host: 1, meta });
      lifeOfNewestId(meter, own, ids[0] as Registration);
    },
  }));
}

type Preparation = (meter: Meter, ids: readonly Registration[]) => void;

const ofNewest =
  (update: Parameters<typeof change>[1]): Preparation =>
  (meter, ids) =>
    void meter.apply(change(ids.at(-1) as Registration, update));

const ofEach =
  (update: Parameters<typeof change>[1]): Preparation =>
  (meter, ids) => {
    for (const each of ids) meter.apply(change(each, update));
  };

const drains: Readonly<Record<string, Preparation>> = {
  'the newest drains': ofNewest(drain),
  'the newest restarts': ofNewest(restart('begin')),
  'the newest is in maintenance': ofNewest(maintenance),
  'each has a drain of its own': ofEach(drain),
  'each is in a maintenance of its own': ofEach(maintenance),
};

/** An entry can remove the ids in any order, and each removal can end a drain of the others. */
function ofDrainedIds(instances: string, kind: Kind): Scenario[] {
  return Object.entries(drains).map(([state, prepare]) => ({
    title: `batches for many ${instances}, while ${state}`,
    size,
    fill() {},
    round(meter, count) {
      for (const order of ['oldest', 'newest']) {
        const name = `web-${meter.serial}`;
        const ids = times(count, (n) => kind({ name, id: `${name}-${n}`, host: 1 }));
        registerAll(meter, ids);
        prepare(meter, ids);
        meter.linear('the heartbeats of all', heartbeats(meter, ids), { type: 'heartbeats', events: 0 });
        meter.linear('the failure of all', turn(meter, ids, 'critical'), { events: count });
        const expiry = expire(meter, order === 'oldest' ? ids : ids.toReversed(), 'removed');
        meter.linear(`the expiry of all, with the ${order} first`, expiry, { type: 'done' });
        if (meter.state.catalog.has(name)) throw new Error('The expiry has left an id.');
      }
    },
  }));
}

const sharing = { ...processes, 'workers of one server': worker, 'peers at one address': native };

export const processScenarios: readonly Scenario[] = [
  ...Object.entries(processes).flatMap(([instances, kind]) =>
    Object.entries(pasts).flatMap(([which, past]) =>
      ofNewestId(`many ${instances}, of which ${which} is in maintenance`, kind, past),
    ),
  ),
  ...ofNewestId('many workers of one server', worker, () => []),
  ...ofNewestId('many peers at one address', native, () => []),
  ...Object.entries(sharing).flatMap(([instances, kind]): Scenario[] => [
    {
      title: `batches for many ${instances}`,
      size,
      fill: (meter, count) => registerAll(meter, idsOf(kind, count)),
      round: (meter, count) => batches(meter, idsOf(kind, count)),
    },
    ...ofDrainedIds(instances, kind),
  ]),
];
