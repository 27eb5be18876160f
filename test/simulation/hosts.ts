import { pino } from 'pino';
import { DurableStorage } from '../../src/consensus/storage/durable-storage.ts';
import { type BackupFile, readBackupFile, restoreInto } from '../../src/member/backup/backup-files.ts';
import { Member } from '../../src/member/member.ts';
import type { EventArchive } from '../../src/projections/history/archive/event-archive.ts';
import { Backlog } from '../../src/shared/base/runtime/backlog.ts';
import { Scheduler } from '../../src/shared/base/runtime/scheduler.ts';
import type { Probes } from '../../src/shared/model/checks/probes.ts';
import type { MemberRole } from '../../src/shared/model/member-role.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';
import { unpackRegistration } from '../../src/shared/replicated/instance-header.ts';
import type { Registration } from '../../src/shared/replicated/records.ts';
import { CaptureDecoder, type RegistryCapture } from '../../src/state/registry/snapshot.ts';
import { silentMetrics } from '../harness/silent-metrics.ts';
import { segmentBytes } from './cluster.ts';
import { type DirectoryCopy, SimulatedDisk } from './disk.ts';
import { SimulatedNetwork } from './network.ts';
import { ObservedStorage, type StorageObserver } from './observed-storage.ts';
import { type MachineClock, SimulatedProcess } from './process.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, unlimited } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

/** A machine that an operator handles. */
export interface Host {
  readonly id: string;
  /** Where the network finds it: its id, unless it runs a copy of another machine's data directory. */
  readonly address: string;
  readonly disk: SimulatedDisk;
  readonly clock: MachineClock;
  /** Data directories that were moved away. */
  readonly shelf: DirectoryCopy[];
  /** Greatest feature level that its release supports; the latest if `undefined`. */
  featureLevel: number | undefined;
  /** Whether it may meet a feature level that its release does not support. It stops then. */
  mayBeTooOld: boolean;
  /** Whether its data directory is an old copy. It may stop then. */
  hasOldCopy: boolean;
  process: SimulatedProcess | null;
  member: Member | null;
  /** The backlog belongs to the host's current process. */
  backlog: Backlog;
  probes?: Probes;
  storageObserver?: StorageObserver;
  /** Without it, the member has no history on disk. */
  archiveOf?: (process: SimulatedProcess) => EventArchive | undefined;
}

/** A registration that was acknowledged by a member of this cluster. */
interface Acknowledged {
  readonly cluster: string;
  readonly id: string;
}

type Listed = Pick<Registration, 'id'>;

const silent = pino({ level: 'silent' });
export const service = 'founding';

/** Leases never end here: what was acknowledged has to be listed. */
const ttlPolicy = {
  heartbeatIntervalSeconds: 3_600,
  unhealthyAfterSeconds: 36_000,
  removeAfterSeconds: 72_000,
  minimumSeconds: 1,
  maximumSeconds: 86_400,
};

/** Starts and ends members as an operator says, and checks that no cluster loses a write or shows one of another cluster. */
export class Hosts {
  readonly counts = { clusters: 0, foundingWrites: 0, foundingReads: 0, tooOld: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #scenario: Scenario;
  readonly network: SimulatedNetwork;
  readonly #hosts: Host[] = [];
  readonly #acknowledged: Acknowledged[] = [];
  readonly #clusters = new Set<string>();
  /** A process never changes its cluster, and a status is expensive. */
  readonly #identities = new WeakMap<Member, string>();
  /** What the latest restored backup has. */
  #restored: readonly Listed[] = [];
  #writes = 0;
  #lives = 0;
  /** A world can set this function to run its own checks after each event. */
  afterEvent: () => void = () => {};

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#scenario = scenario;
    this.network = new SimulatedNetwork(world, random.fork('network'), scenario.network);
  }

  /** @param timeouts in election timeouts */
  pass(timeouts: number, isDone?: () => boolean): Promise<void> {
    const untilMs = this.#world.nowMs + timeouts * this.#scenario.settings.electionTimeoutMs;
    const check = () => {
      this.#checkLevels();
      this.afterEvent();
    };
    return this.#world.runUntil(untilMs, check, isDone);
  }

  /** What a member cannot apply must not become part of its state. */
  #checkLevels(): void {
    for (const { id, member, featureLevel } of this.#hosts) {
      if (!member || !featureLevel || member.featureLevel <= featureLevel) continue;
      this.#world.violate(
        'feature-level',
        `${id} supports level ${featureLevel} and has applied level ${member.featureLevel}`,
      );
    }
  }

  /** Repairs all connections. */
  calm(): void {
    for (const { id: from } of this.#hosts) {
      for (const { id: to } of this.#hosts) if (from !== to) this.network.calm(from, to);
    }
  }

  /** Writes or reads at each of them. */
  use(hosts: readonly Host[]): void {
    for (const host of hosts) {
      if (this.#random.chance(0.5)) this.write(host);
      else this.read(host);
    }
  }

  add(id: string, address = id): Host {
    const host: Host = {
      id,
      address,
      disk: new SimulatedDisk(this.#world, this.#random.fork(`disk ${address}`)),
      clock: { rate: 1, wallOffsetMs: 0, turnMs: this.#scenario.turnMs },
      shelf: [],
      featureLevel: undefined,
      mayBeTooOld: false,
      hasOldCopy: false,
      process: null,
      member: null,
      backlog: new Backlog(),
    };
    this.#hosts.push(host);
    return host;
  }

  start(host: Host, configured: readonly string[], joins = false, role?: MemberRole, replaces?: string): void {
    if (host.process?.isAlive) return;
    const { id } = host;
    const process = this.#begin(host);
    const scheduler = new Scheduler(process.clock);
    host.backlog = scheduler.backlog;
    const initialVoters = configured.includes(id) ? configured : [...configured, id].sort();
    this.#world.trace(`${id} starts with --peers ${initialVoters.join()}`);
    process.run(() => {
      const storage = new DurableStorage(host.disk.files(process), segmentBytes);
      Member.start(
        {
          ...this.#scenario.settings,
          maxInstances: unlimited,
          ttlPolicy,
          nodeId: id,
          peerAddress: `${id}:1`,
          peers: new Map(initialVoters.map((each) => [each, `${each}:1`])),
          initialVoters,
          joins,
          role,
          replaces,
          featureLevel: host.featureLevel,
        },
        {
          scheduler,
          clock: process.clock,
          // Two members that start at the same time must not draw the same identity for their data directories.
          random: this.#random.fork(`life ${this.#lives++} of ${id}`),
          storage: host.storageObserver ? new ObservedStorage(storage, host.storageObserver) : storage,
          transport: this.network.transport(host.address, process, () => {}, initialVoters),
          probes: host.probes,
          archive: host.archiveOf?.(process),
          logger: silent,
          metrics: silentMetrics,
        },
      ).then(
        (member) => {
          if (host.process !== process) return;
          host.member = member;
          member.failed.then((error) => {
            if (host.process !== process) return;
            const isOutOfDate = host.hasOldCopy && /different histories|out of date/.test(error.message);
            if (isOutOfDate || this.#isTooOld(host, error)) this.kill(host);
            else this.#world.violate('member-failed', `${id} failed: ${error.stack}`);
          });
        },
        (error: Error) => {
          if (host.process !== process) return;
          this.kill(host);
          if (!/This data directory belongs to/.test(error.message) && !this.#isTooOld(host, error))
            this.#world.violate('start', `${id}: ${error.message}`);
        },
      );
    });
  }

  #begin(host: Host): SimulatedProcess {
    host.process = new SimulatedProcess(
      host.id,
      this.#world,
      host.clock,
      () => 0,
      () => {},
    );
    return host.process;
  }

  #isTooOld({ id, mayBeTooOld }: Host, { message }: Error): boolean {
    if (!mayBeTooOld || !message.includes('Install the release that the other members run')) return false;
    this.#world.trace(`${id} stops: its release is too old`);
    this.counts.tooOld++;
    return true;
  }

  kill(host: Host): void {
    host.process?.kill();
    host.process = null;
    host.member = null;
    host.disk.crash();
    this.network.leave(host.address);
  }

  write(host: Host, acknowledged: (cluster: string) => void = () => {}): void {
    const id = `write-${this.#writes++}`;
    const registration = { name: service, id, version: '1.0.0', interfaces: { CLI: 'x' } };
    this.call(
      host,
      (member) => member.registry.register(registration),
      (cluster) => {
        this.counts.foundingWrites++;
        this.#acknowledged.push({ cluster, id });
        acknowledged(cluster);
      },
    );
  }

  /** Writes again and again until this member has acknowledged a write. */
  insist(host: Host, serving: Set<Host>): void {
    if (serving.has(host)) return;
    this.write(host, () => serving.add(host));
    this.#world.after(this.#scenario.settings.electionTimeoutMs, () => this.insist(host, serving));
  }

  /** Each of them has to acknowledge a write. */
  async expectToServe(hosts: readonly Host[], when: string): Promise<void> {
    const serving = new Set<Host>();
    for (const host of hosts) this.insist(host, serving);
    await this.pass(150, () => serving.size === hosts.length);
    const silent = hosts.filter((host) => !serving.has(host)).map(({ id }) => id);
    if (silent.length > 0) this.#world.violate('progress', `${silent.join(' ')} does not serve ${when}`);
  }

  /** Waits for a read at each of them, which has to list all acknowledged writes. */
  async expectToRead(hosts: readonly Host[]): Promise<void> {
    let reads = 0;
    for (const host of hosts) this.read(host, () => reads++);
    await this.pass(20, () => reads === hosts.length);
  }

  read(host: Host, done: () => void = () => {}): void {
    this.#list(host, async ({ registry }) => (await registry.getInstances(service, {})).value, done);
  }

  backUp(host: Host, done: (backup: Buffer) => void): void {
    let backup = Buffer.alloc(0);
    const save = async (member: Member) => {
      for await (const part of await member.backUp()) backup = Buffer.concat([backup, part]);
      return instancesIn(backup);
    };
    this.#list(host, save, () => done(backup));
  }

  /** Runs `snapshot restore` with an empty data directory. The next new cluster has what the backup has. */
  restore(host: Host, backup: Buffer, done: (wallMs: number) => void): void {
    const process = this.#begin(host);
    const restore = async () => {
      const wallMs = process.clock.wallMs();
      await restoreInto(host.disk.files(process), fileOf(backup), wallMs);
      this.#restored = await instancesIn(backup);
      done(wallMs);
    };
    process.clock.after(0, () => {
      restore().catch((error) => this.#world.violate('restore', `${host.id}: ${error.message}`));
    });
  }

  /** A default read and a backup have every write that their cluster acknowledged before, and none of another cluster. */
  #list(host: Host, operation: (member: Member) => Promise<readonly Listed[]>, done: () => void): void {
    const before = [...this.#acknowledged];
    this.call(host, operation, (cluster, instances) => {
      this.counts.foundingReads++;
      const listed = new Set(instances.map(({ id }) => id));
      const own = new Set(this.#acknowledged.flatMap((write) => (write.cluster === cluster ? [write.id] : [])));
      const lost = before.find((write) => write.cluster === cluster && !listed.has(write.id));
      const foreign = this.#acknowledged.find(({ id }) => listed.has(id) && !own.has(id));
      if (lost) this.#world.violate('lost-write', `${host.id} of cluster ${cluster} does not list ${lost.id}`);
      if (foreign) this.#world.violate('foreign-write', `${host.id} of cluster ${cluster} lists ${foreign.id}`);
      done();
    });
  }

  call<T>(host: Host, operation: (member: Member) => Promise<T>, succeeded: (cluster: string, value: T) => void): void {
    const { member, process } = host;
    if (!member || !process) return;
    process.run(() => {
      operation(member).then(
        async (value) => {
          const cluster_identity = this.#identities.get(member) ?? (await member.cluster.status()).cluster_identity;
          if (!process.isAlive) return;
          if (cluster_identity === null) {
            this.#world.violate('unfounded-serves', `${host.id} serves a client and belongs to no cluster`);
            return;
          }
          this.#identities.set(member, cluster_identity);
          this.#meet(cluster_identity, host);
          succeeded(cluster_identity, value);
        },
        (error) => {
          if (!(error instanceof RegistryError)) this.#world.violate('client-error', String(error));
        },
      );
    });
  }

  #meet(cluster: string, { disk }: Host): void {
    if (this.#clusters.has(cluster)) return;
    this.#clusters.add(cluster);
    this.counts.clusters = this.#clusters.size;
    if (!disk.member?.founders.some(({ restored }) => restored)) return;
    for (const { id } of this.#restored) this.#acknowledged.push({ cluster, id });
  }
}

export function expectRefusal(error: unknown): void {
  if (!(error instanceof RegistryError)) throw error;
}

function fileOf(backup: Buffer): BackupFile {
  return { path: 'backup', read: async (offset, sizeBytes) => backup.subarray(offset, offset + sizeBytes) };
}

export async function captureIn(backup: Buffer): Promise<RegistryCapture> {
  const decoder = new CaptureDecoder();
  await readBackupFile(fileOf(backup), async (chunk) => decoder.push(chunk));
  return decoder.finish();
}

async function instancesIn(backup: Buffer): Promise<readonly Listed[]> {
  return Array.from((await captureIn(backup)).instances, ({ registration }) => unpackRegistration(registration));
}
