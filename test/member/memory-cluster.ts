import { pino } from 'pino';
import { MemoryContent, MemoryFiles, memoryStorage } from '../../src/consensus/storage/memory-files.ts';
import { MemoryNetwork } from '../../src/consensus/transport/memory-transport.ts';
import type { MemberSettings } from '../../src/member/context/settings.ts';
import { Member } from '../../src/member/member.ts';
import type { EventArchive } from '../../src/projections/history/archive/event-archive.ts';
import type { Clock } from '../../src/shared/base/clock.ts';
import { systemRandom } from '../../src/shared/base/runtime/system-facilities.ts';
import type { Probes } from '../../src/shared/model/checks/probes.ts';
import { defaultTtlPolicy } from '../../src/shared/model/lease-times.ts';
import { seededRandom } from '../consensus/raft/harness/random.ts';
import { FaultyFiles } from '../consensus/storage/faulty-files.ts';
import { silentMetrics } from '../harness/silent-metrics.ts';
import { waitFor } from '../harness/wait-for.ts';
import { SteppingClock } from './hand-clock.ts';
import { testSettings } from './test-context.ts';
import '../harness/invariants.ts';

export const ids = ['a', 'b', 'c'];

/** What a member's disk holds, over the lives of the member. */
export class MemoryDisk extends FaultyFiles {
  readonly #contents: Map<string, MemoryContent>;

  constructor(files = new MemoryFiles()) {
    super(files);
    this.#contents = files.contents;
  }

  /** What the member takes it for. */
  kind = 'disk';

  override get backend(): string {
    return this.kind;
  }

  copy(): ReadonlyMap<string, Buffer> {
    return new Map([...this.#contents].map(([path, { bytes }]) => [path, Buffer.from(bytes)]));
  }

  /** While the member is stopped. */
  replaceBy(copy: ReadonlyMap<string, Buffer>): void {
    this.#contents.clear();
    for (const [path, bytes] of copy) this.#contents.set(path, new MemoryContent(Buffer.from(bytes)));
  }

  empty(): void {
    this.replaceBy(new Map());
  }
}

/** Members of the production class in one process: a virtual clock, and memory for network and disk. */
export class MemoryCluster {
  readonly network = new MemoryNetwork((delayMs, deliver) => this.#clock.after(delayMs, deliver));
  readonly disks = new Map(ids.map((id) => [id, new MemoryDisk()]));
  readonly members = new Map<string, Member>();
  /** Settings that only one member has, from its next start on. */
  readonly settingsOf = new Map<string, Partial<MemberSettings>>();
  /** A member that has an archive here stores its history in it, from its next start on. */
  readonly archives = new Map<string, EventArchive>();
  /** The wall clock of a member is ahead by this much, from its next start on. */
  readonly clockAheadMs = new Map<string, number>();
  /** The free space that the disk of a member reports. */
  readonly freeDiskBytes = new Map<string, number>();
  /** The lines that members logged, as JSON. */
  readonly logged: string[] = [];
  /** Members log from this level on, from their next start on. */
  logLevel = process.env.TEST_LOG ?? 'warn';
  /** Removed instances that the metrics of each member counted since its start. */
  readonly removed = new Map<string, number>();
  /** Changes of leader that the metrics of each member counted since its start. */
  readonly leaderChanges = new Map<string, number>();
  /** The errors that the metrics of all members have counted, by the part that only feeds reports. */
  readonly reportErrors = new Map<string, number>();
  /** Members have these probes from their next start on. Without probes, they reject checks that are probed. */
  probes: Probes | undefined;
  readonly #settings: Partial<MemberSettings>;
  readonly #clock: Clock;
  /** The same election timeouts in each run. Identities must differ between clusters. */
  readonly #random = { ...systemRandom, integer: seededRandom(1) };

  constructor(settings: Partial<MemberSettings> = {}, clock: Clock = new SteppingClock()) {
    this.#settings = settings;
    this.#clock = clock;
  }

  start(...which: readonly string[]): Promise<void> {
    return this.startWith(ids, ...which);
  }

  async startWith(initialVoters: readonly string[], ...which: readonly string[]): Promise<void> {
    for (const id of which.length > 0 ? which : ids) {
      this.removed.set(id, 0);
      this.leaderChanges.set(id, 0);
      const member = await Member.start(
        {
          ...testSettings,
          nodeId: id,
          initialVoters,
          peerAddress: `${id}:1`,
          ttlPolicy: { ...defaultTtlPolicy, minimumSeconds: 0.01 },
          ...this.#settings,
          ...this.settingsOf.get(id),
        },
        {
          clock: this.#clockOf(id),
          random: this.#random,
          storage: memoryStorage(this.disks.get(id)),
          freeDiskBytes: () => this.freeDiskBytes.get(id) ?? null,
          probes: this.probes,
          archive: this.archives.get(id),
          transport: this.network.transport(id, { peers: initialVoters }),
          logger: pino({ level: this.logLevel, base: { node: id } }, { write: (line) => this.#log(line) }),
          metrics: {
            ...silentMetrics,
            leaderChanged: () => void this.leaderChanges.set(id, (this.leaderChanges.get(id) ?? 0) + 1),
            reportFailed: (part, count) => void this.reportErrors.set(part, (this.reportErrors.get(part) ?? 0) + count),
            expired: (to, count) => {
              if (to === 'removed') this.removed.set(id, (this.removed.get(id) ?? 0) + count);
            },
          },
        },
      );
      this.members.set(id, member);
    }
  }

  #clockOf(id: string): Clock {
    const clock = this.#clock;
    return {
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs() + (this.clockAheadMs.get(id) ?? 0),
      after: (delayMs, callback) => clock.after(delayMs, callback),
    };
  }

  #log(line: string): void {
    this.logged.push(line);
    if (process.env.TEST_LOG) process.stdout.write(line);
  }

  member(id: string): Member {
    const member = this.members.get(id);
    if (!member) throw new Error(`${id} is not running`);
    return member;
  }

  /** Who leads now, as far as anybody can tell. */
  get leading(): string | undefined {
    return [...this.members].find(([, member]) => {
      const { role, termOpened } = member.status();
      return role === 'leader' && termOpened;
    })?.[0];
  }

  async leader(): Promise<string> {
    return waitFor(() => this.leading, { what: 'a leader', everyMs: 5 });
  }

  async stop(...which: readonly string[]): Promise<void> {
    for (const id of which.length > 0 ? which : [...this.members.keys()]) {
      const member = this.member(id);
      this.members.delete(id);
      await member.stop();
    }
  }
}
