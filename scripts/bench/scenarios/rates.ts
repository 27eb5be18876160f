/** The scenarios that keep a number of requests in flight. */
import { type Case, compareInBothOrders, withFurtherRatios } from '../compare.ts';
import { contendersOf, type Load } from '../contenders.ts';
import { type Fleets, longLeases, startFleets } from '../fleets.ts';
import { recordBytes, recordTolerance } from '../records.ts';
import { digits } from '../report/table.ts';
import { further, type Scenario, type Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import * as workloads from '../workloads.ts';

const instances = 1_000;
const inFlight = 256;

const registrationsPerRound = 5_000;

/** After this many registrations, the members have compiled their code, and their heaps have grown. */
const warmingRegistrations = 50_000;

export const heartbeat: Load = {
  operation: 'gRPC',
  request: workloads.heartbeatGrpc,
  tolerance: [8, 8],
  effect: 'renewal',
};
const restHeartbeat: Load = { operation: 'REST', request: workloads.heartbeatRest, effect: 'renewal' };
export const registration: Load = {
  operation: 'gRPC',
  request: workloads.registerGrpc,
  tolerance: [12, 12],
  effect: 'write',
};
const put: Load = { operation: 'put', request: workloads.putEtcd, tolerance: [2, 8], effect: 'write' };

function rates(name: string, title: string, method: string, casesOf: (stage: Stage) => Promise<Case[]>): Scenario {
  return {
    name,
    title,
    async run(stage) {
      const rows = await compareInBothOrders(stage, () => casesOf(stage));
      return { method, columns: withFurtherRatios(rows), rows };
    },
  };
}

async function beside(
  stage: Stage,
  fleets: Fleets,
  own: readonly Load[],
  ofEtcd: readonly Load[],
  count = instances,
): Promise<Case['contenders']> {
  return [
    ...(await contendersOf(stage, fleets.manifests, count, ...own)),
    ...(await contendersOf(stage, fleets.etcds, count, ...ofEtcd)),
  ];
}

async function lookupCase(stage: Stage, fleets: Fleets, consistency: 'linearizable' | 'stale'): Promise<Case> {
  const own: Load[] = [
    ...further<Load>(stage, { operation: 'REST', request: workloads.getRest(consistency) }),
    { operation: 'gRPC', request: workloads.getGrpc(consistency), tolerance: recordTolerance },
  ];
  const range: Load = {
    operation: 'range',
    request: workloads.rangeEtcd(consistency === 'stale'),
    tolerance: recordTolerance,
  };
  return { name: consistency, inFlight, via: 'follower', contenders: await beside(stage, fleets, own, [range]) };
}

async function heartbeatCase(stage: Stage, fleets: Fleets): Promise<Case> {
  return {
    name: 'heartbeat',
    inFlight,
    via: 'all',
    contenders: await beside(stage, fleets, [...further(stage, restHeartbeat), heartbeat], [put]),
  };
}

export const lookups = rates(
  'lookups',
  'Lookups of one service',
  `1,000 services have one instance each, and a follower has ${inFlight} requests in flight. Each load reads all services in turn.`,
  async (stage) => {
    const fleets = await startFleets(stage, instances);
    const linearizable = await lookupCase(stage, fleets, 'linearizable');
    if (stage.settings.mainCases) return [linearizable];
    return [
      linearizable,
      await lookupCase(stage, fleets, 'stale'),
      { ...linearizable, name: 'one at a time', inFlight: 1 },
    ];
  },
);

export const heartbeats = rates(
  'heartbeats',
  'Heartbeats',
  `${inFlight} requests for 1,000 instances are in flight at all members. Manifest replicates and syncs every heartbeat, as etcd does a put. Then 10,000 instances use 64 streams, first to all members and then only to the leader. The last case has ${inFlight} streams to all members, and so as many heartbeats in flight as the first. etcd neither replicates nor syncs a keep-alive, and its followers forward each one to the leader. Batches have no ratio, because they keep 100 times as many heartbeats in flight.`,
  async (stage) => {
    // More than are under way at once: no two heartbeats of one instance meet in a log entry and count as one.
    const many = 10_000;
    const fleets = await startFleets(stage, many);
    const { batchSize, heartbeatStream, keepAliveEtcd } = workloads;
    const own: Load[] = [
      { operation: 'one a message', request: heartbeatStream('one'), effect: 'renewal' },
      ...further<Load>(stage, {
        operation: `${batchSize} a message`,
        request: heartbeatStream('batch'),
        effect: 'renewal',
        operationsPerRequest: batchSize,
      }),
    ];
    // For a lease that it does not know, etcd's response is three bytes shorter.
    const keepAlive: Load = { operation: 'keep-alive', request: keepAliveEtcd(many), tolerance: [1, 8] };
    const contenders = await beside(stage, fleets, own, [keepAlive], many);
    const singles = contenders.filter(({ operationsPerRequest }) => operationsPerRequest === 1);
    return [
      await heartbeatCase(stage, fleets),
      { name: 'streams', inFlight: 64, via: 'all', contenders },
      ...further<Case>(stage, { name: 'streams at the leader', inFlight: 64, via: 'leader', contenders: singles }),
      ...further<Case>(stage, { name: `${inFlight} streams`, inFlight, via: 'all', contenders: singles }),
    ];
  },
);

export const registrations = rates(
  'registrations',
  'Registrations of new instances',
  `A record has ${recordBytes.least} to ${recordBytes.most} bytes as JSON. A registration in etcd is a lease grant, followed by a put of the same JSON with that lease. A put alone stores a key that never expires. No id or key is used twice. The load goes to all members, and single requests go to the leader. Both systems get the same numbers of registrations, and keep all records. The cold case measures the first ${digits(registrationsPerRound)} of new members, once. The first rounds follow, each with as many. The warm case begins after ${digits(warmingRegistrations)} more.`,
  async (stage) => {
    const contenders = await beside(
      stage,
      await startFleets(stage, 0),
      [{ ...registration, effect: 'new' }],
      [
        { ...put, operation: 'grant and put', request: workloads.registerEtcd, effect: 'new' },
        ...further<Load>(stage, { ...put, effect: 'new' }),
      ],
    );
    const withLeases = contenders.filter(({ operation }) => operation !== put.operation);
    const full = { inFlight, via: 'all', contenders: withLeases, requestsPerRound: registrationsPerRound } as const;
    return [
      { ...full, name: 'cold', isCold: true },
      { ...full, name: 'first rounds', contenders, warmUpRequests: 0 },
      { ...full, name: 'warm', warmUpRequests: warmingRegistrations },
      ...further<Case>(stage, { name: 'one at a time', inFlight: 1, via: 'leader', contenders }),
    ];
  },
);

export const lists = rates(
  'lists',
  'Lists of 1,000 instances',
  'A follower has 16 stale reads of the first 1,000 of 2,000 instances in flight.',
  async (stage) => {
    const fleets = await startFleets(
      stage,
      2 * instances,
      stage.nodes.map((node) => ({ node })),
      [{}],
    );
    const own: Load[] = [
      { operation: 'REST', request: workloads.listRest(instances) },
      { operation: 'gRPC', request: workloads.listGrpc(instances), tolerance: [24_000, 24_000] },
    ];
    const range: Load = { operation: 'range', request: workloads.rangeOfEtcd(instances), tolerance: [8_000, 8_000] };
    return [{ name: 'list', inFlight: 16, via: 'follower', contenders: await beside(stage, fleets, own, [range]) }];
  },
);

export const secure = rates(
  'secure',
  'Lookups and heartbeats with a token, and with TLS',
  'The loads are those of the lookups and the heartbeats. Each round opens its connections again.',
  async (stage) => {
    const fleets = await startFleets(
      stage,
      instances,
      [{}, { security: 'token' }, { security: 'TLS' }],
      [{}, { hasTls: true }],
    );
    return [await lookupCase(stage, fleets, 'linearizable'), await heartbeatCase(stage, fleets)];
  },
);

export const limitedReader = rates(
  'limited-reader',
  'Lookups of one service with a limited token',
  'The load is that of the linearizable lookups. One cluster gets it with a token that reads everything, and with a token that is limited to three patterns of services and to two environments. The ratio refers to the first token.',
  async (stage) => {
    const system = await stage.startManifest({ env: longLeases, security: 'token' });
    await seed(stage, system, instances);
    const rights = { read_services: ['billing', 'shared-*', 'bench-*'], environments: ['production', 'staging'] };
    const access = { token: await system.createToken({ name: 'limited', write: ['web'], ...rights }) };
    const { contenders, ...lookup } = await lookupCase(stage, { manifests: [system], etcds: [] }, 'linearizable');
    return contenders.map((contender) => {
      const reference = { ...contender, operation: 'without a limit' };
      const limited = { ...contender, operation: 'limited', access };
      return { ...lookup, name: contender.operation, contenders: [reference, limited], reference };
    });
  },
);
