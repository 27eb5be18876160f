import { setTimeout } from 'node:timers/promises';
import { pino } from 'pino';
import { MemoryFiles, memoryStorage } from '../../src/consensus/storage/memory-files.ts';
import { MemoryNetwork } from '../../src/consensus/transport/memory-transport.ts';
import { Member } from '../../src/member/member.ts';
import { systemClock, systemRandom } from '../../src/shared/base/runtime/system-facilities.ts';
import { defaultTtlPolicy } from '../../src/shared/model/lease-times.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';
import type { RegistrationBody } from '../../src/shared/replicated/records.ts';
import { silentMetrics } from '../../test/harness/silent-metrics.ts';

const environments = ['development', 'staging', 'production'] as const;

/** One service has a tenth of all instances; the others share the rest. */
export const hotService = 'hot';

/** This id belongs to an instance of `hotService`. */
export const hotId = idOf(hotService, 3);

/** Nobody reports while queries are measured. */
const ttl = { heartbeat_interval: 80_000, unhealthy_after: 82_000, remove_after: 86_000 };

/** Instances with it expire as soon as possible. */
const shortTtl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 };

/** Registrations in progress at a time. */
const registrationsAtOnce = 50;

/** The most tags, dependencies or interfaces of a record, and its size as JSON. */
const maxValues = 256;
const maxBytes = 10_000;

/** What a member lists while it is measured. */
export interface Fleet {
  /** The fleet has this many instances by default. */
  readonly instances: number;
  readonly services: number;
  /** Changes an ordinary registration. */
  readonly change?: (body: RegistrationBody, i: number) => RegistrationBody;
  /** Instances of the large service that have expired. Each leaves three events. */
  readonly expired?: number;
}

const ofOneService = (body: RegistrationBody) => ({ ...body, name: hotService });

/** The first is ordinary. Clients with the write token can make the others. */
export const fleets = {
  ordinary: { instances: 100_000, services: 1_000 },
  'full-records': { instances: 4_000, services: 4_000, change: filled },
  'full-records-of-one-service': { instances: 4_000, services: 1, change: (body, i) => ofOneService(filled(body, i)) },
  'different-services': { instances: 100_000, services: 100_000, change: varied },
  'one-service': { instances: 100_000, services: 1, change: (body, i) => ofOneService(varied(body, i)) },
  expired: { instances: 1_000, services: 100, expired: 16_000 },
  'expired-full-records': { instances: 1_000, services: 100, change: filled, expired: 2_000 },
} as const satisfies Readonly<Record<string, Fleet>>;

/** A record with the most values. Its tags are its own, and the others are those of all. */
function filled(body: RegistrationBody, i: number): RegistrationBody {
  const { tags = [], dependencies = [], ...metadata } = body.metadata ?? {};
  const fill = (own: readonly string[], prefix: string, first = 0) => [
    ...own,
    ...Array.from({ length: maxValues - own.length }, (_, k) => `${prefix}${(first + k).toString(36)}`),
  ];
  const full = {
    ...body,
    interfaces: Object.fromEntries(
      fill(Object.keys(body.interfaces), 'i').map((type) => [type, body.interfaces[type] ?? 'a']),
    ),
    metadata: { ...metadata, tags: fill(tags, 't', i * maxValues), dependencies: fill(dependencies, 'd') },
  };
  const zeros = Array<number>(Math.floor((maxBytes - JSON.stringify(full).length) / 2)).fill(0);
  return { ...full, metadata: { ...full.metadata, zeros } };
}

/** A record whose values no other one has. */
function varied(body: RegistrationBody, i: number): RegistrationBody {
  const { tags = [], ...metadata } = body.metadata ?? {};
  return {
    ...body,
    version: `${i}.0.0-rc.1`,
    interfaces: { ...body.interfaces, [`type-${i}`]: 'a' },
    metadata: {
      ...metadata,
      tags: [...tags, `tag-${i}`],
      dependencies: [`missing-${i}`],
      owner: `owner-${i}`,
      region: `region-${i}`,
    },
  };
}

export function serviceName(number: number): string {
  return `service-${String(number).padStart(5, '0')}`;
}

/**
 * A cluster of one member whose log is in memory: what requests cost without disks and networks.
 * @param files of a member that is to start again
 */
export function loneMember(files = new MemoryFiles(), snapshotEveryEntries = Number.MAX_SAFE_INTEGER): Promise<Member> {
  return Member.start(
    {
      nodeId: 'a',
      clusterId: 'bench',
      initialVoters: ['a'],
      joins: false,
      peerAddress: '',
      tickMs: 10,
      electionTimeoutMs: 100,
      raftHeartbeatMs: 50,
      snapshotEveryEntries,
      snapshotEveryBytes: Number.MAX_SAFE_INTEGER,
      keepEntries: 1_000,
      ttlPolicy: { ...defaultTtlPolicy, maximumSeconds: 86_400 },
      validateDependencies: false,
      requestTimeoutMs: 60_000,
      leaderWaitMs: 60_000,
      maxPendingWrites: 10_000,
      heapLimitBytes: 2 ** 32,
      maxInstances: 1_000_000,
      maxStateBytes: null,
      version: '0.0.0',
      restAddress: '',
      grpcAddress: '',
    },
    {
      clock: systemClock,
      random: systemRandom,
      storage: memoryStorage(files),
      transport: new MemoryNetwork((delayMs, deliver) => systemClock.after(delayMs, deliver)).transport('a'),
      logger: pino({ level: 'silent' }),
      metrics: silentMetrics,
    },
  );
}

/** Registers the fleet, and waits until those that are to expire have done so. */
export async function register(member: Member, fleet: Fleet): Promise<void> {
  await registerEach(member, fleet.instances, (i) => bodyOf(fleet, i));
  await registerEach(member, fleet.expired ?? 0, (i) => expiring(fleet, i));
  await untilExpired(member, fleet.instances);
}

async function registerEach(member: Member, count: number, bodyOf: (i: number) => RegistrationBody): Promise<void> {
  for (let begin = 0; begin < count; begin += registrationsAtOnce) {
    const numbers = Array.from({ length: Math.min(registrationsAtOnce, count - begin) }, (_, i) => begin + i);
    await Promise.all(numbers.map((i) => registerOne(member, bodyOf(i))));
  }
}

/** A member rejects writes after a pause, which others on the machine can cause. */
async function registerOne(member: Member, body: RegistrationBody): Promise<unknown> {
  for (;;) {
    try {
      return await member.registry.register(body);
    } catch (error) {
      if (!(error instanceof RegistryError && error.code === 'service_unavailable')) throw error;
      await setTimeout(100);
    }
  }
}

/** Registers instances of the large service that expire together. */
export function registerExpiring(member: Member, fleet: Fleet, count: number): Promise<void> {
  return registerEach(member, count, (i) => expiring(fleet, i));
}

function expiring(fleet: Fleet, i: number): RegistrationBody {
  return { ...ofOneService(bodyOf(fleet, i)), id: `expiring-${i}`, ttl: shortTtl };
}

/** @param left instances that do not expire */
export async function untilExpired(member: Member, left: number): Promise<void> {
  while (member.quotas.used.instances > left) await setTimeout(50);
}

/** Registration number `i` of a fleet. */
export function bodyOf({ services, change }: Fleet, i: number): RegistrationBody {
  const body = described(i, services);
  return change ? change(body, i) : body;
}

function idOf(name: string, i: number): string {
  return `${name}-${(i * 2_654_435_761) % 4_294_967_296}`;
}

/** Services are filled in turn, so that neighbours in the list are not neighbours in time. */
function described(i: number, services: number): RegistrationBody {
  const service = i % services;
  const name = i % 10 === 3 ? hotService : serviceName(service);
  return {
    name,
    id: idOf(name, i),
    version: `${1 + (service % 3)}.${service % 20}.0`,
    interfaces: { REST: `http://10.0.0.1:${1_024 + (i % 60_000)}`, ...(i % 4 === 0 ? { gRPC: '10.0.0.1:9001' } : {}) },
    metadata: {
      description: `Instance ${i} of a fleet that is only there to be asked for.`,
      dependencies: dependenciesOf(service),
      tags: ['fleet', `rack-${i % 500}`, ...(i % 2 === 0 ? ['even'] : [])],
      environment: environments[i % 3] ?? 'production',
      region: `region-${i % 5}`,
      owner: `team-${service % 40}`,
      shard: i % 64,
    },
    ttl,
  };
}

/** A few of lesser number each, and a cycle here and there. */
function dependenciesOf(service: number): string[] {
  const numbers = [service >> 1, service >> 2, service >> 3].filter((other) => other < service);
  return [...new Set(service % 50 === 0 ? [...numbers, service + 1] : numbers)].map(serviceName);
}

/**
 * A registration that changes the graph: one that depends on whom nobody depended on, or only its revision.
 * @param round tells one from the next
 */
export function changing(round: number, shape: boolean) {
  return {
    ...described(0, 1),
    name: 'changing',
    id: 'changing-1',
    version: `1.0.${round}`,
    metadata: { dependencies: [serviceName(shape ? round % 100 : 0)] },
  };
}
