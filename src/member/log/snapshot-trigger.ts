import type { Random } from '../../base/clock.ts';
import type { MemberSettings } from '../context/settings.ts';
import { RegistrationPause } from './registration-pause.ts';

/** The approximate time to write one instance to a snapshot on a busy machine. */
const msPerInstance = 0.02;

/** After the replay of a start, a snapshot waits this long for each instance, so that the first heartbeats go first. */
const startMsPerInstance = 0.1;

/** The log may grow to this share of the last snapshot. At a start, an entry takes twice as long as an instance of a snapshot. */
const logShare = 1 / 2;

/** A snapshot is also due when the instances have grown by this share, and by at least `leastGrowth`. */
const growthShare = 1 / 10;
const leastGrowth = 10_000;

/** When registrations pause, this share of that growth is enough. Removed instances then count too. */
const shareInPause = 1 / 10;

/** This many heartbeats take about as long as one other entry when a member starts. */
const heartbeatsPerEntry = 20;

/** A snapshot that is postponed for a follower waits until the log has grown by this many times the usual amount. */
const patience = 4;

type TriggerSettings = Pick<MemberSettings, 'snapshotEveryEntries' | 'snapshotEveryBytes'>;

/**
 * Decides when to take the next snapshot.
 *
 * A snapshot writes the whole state, however little has changed. So the next snapshot waits until the log has grown by
 * half the size of the last snapshot, if that is more than the settings ask for. The cost of snapshots for each log entry is
 * then the same for a thousand instances and for a million, and a restart reads at most half as much log as state.
 *
 * The settings limit the length of the log. A fleet that grows gets further snapshots within those limits, because a new
 * instance costs a start several times as much in the log as in a snapshot. So does a large fleet that only sends
 * heartbeats, because one entry holds hundreds of them. Such a snapshot is never overdue, so it interrupts no transfer.
 *
 * More snapshots during a wave of registrations would slow the wave down. So its rest gets a snapshot when it pauses.
 *
 * All members count the same entries. If they all began at the same entry, every quorum would be busy with a snapshot.
 * So each member first waits for a random time, which is at most the time that the other members need for their
 * snapshots.
 */
export class SnapshotTrigger {
  readonly #settings: TriggerSettings;
  /** The number of instances in the last snapshot. */
  #instances: number;
  readonly #random: Random;
  #entries = 0;
  #bytes = 0;
  #heartbeats = 0;
  /** The number of instances in the last snapshot, or after the replay of a start. */
  #grownFrom: number;
  /** How many more instances the state has than `#grownFrom`. */
  #growth = 0;
  #pause: RegistrationPause;
  /** When the snapshot that is due begins, or `null` while no snapshot is due. */
  #beginsAtMs: number | null = null;
  #waitsUntilMs = Number.NEGATIVE_INFINITY;

  /** @param instances the number of instances in the snapshot that this member started from, or 0 without a snapshot */
  constructor(settings: TriggerSettings, instances: number, random: Random) {
    this.#settings = settings;
    this.#instances = instances;
    this.#grownFrom = instances;
    this.#pause = new RegistrationPause(instances);
    this.#random = random;
  }

  /**
   * Counts an applied entry and its size.
   * @param instances the number of instances in this member's state
   */
  applied(bytes: number, instances = this.#instances): void {
    this.#growth = instances - this.#grownFrom;
    this.#pause.count(instances);
    this.#entries++;
    this.#bytes += bytes;
  }

  /** @param isSnapshotCheap if true, half as many heartbeats are worth a snapshot */
  renewed(heartbeats: number, isSnapshotCheap = false): void {
    this.#heartbeats += isSnapshotCheap ? 2 * heartbeats : heartbeats;
  }

  /** Postpones the next snapshot, because this member is replaying the log that it started with. */
  replayed(nowMs: number, instances: number): void {
    this.#waitsUntilMs = nowMs + Math.floor(instances * startMsPerInstance);
    // Replayed instances do not count as growth. Their snapshot would first store all events of the cold start, which
    // takes CPU time from the first heartbeats.
    this.#grownFrom = instances;
    this.#growth = 0;
    this.#pause = new RegistrationPause(instances);
  }

  /**
   * Whether to begin a snapshot now.
   * @param now returns the number of members in the cluster, and of instances in this member's state
   * @param snapshotBytes returns the size of the last snapshot, or 0. It is called only when the log has exceeded
   *   `snapshotEveryBytes`
   */
  mayBegin(
    nowMs: number,
    now: () => Readonly<{ members: number; instances: number }>,
    snapshotBytes: () => number,
  ): boolean {
    if (nowMs < this.#waitsUntilMs) return false;
    if (this.#beginsAtMs === null) {
      const hasManyHeartbeats = this.#heartbeats >= heartbeatsPerEntry * this.#mostEntries;
      if (!this.#hasGrown(nowMs) && !hasManyHeartbeats && !this.#isDue(snapshotBytes)) return false;
      const { members, instances } = now();
      const spreadMs = Math.floor((members - 1) * instances * msPerInstance);
      this.#beginsAtMs = nowMs + (spreadMs > 0 ? this.#random.integer(spreadMs) : 0);
    }
    return nowMs >= this.#beginsAtMs;
  }

  /** Whether the log has grown so long that the next snapshot must not be postponed any more. */
  isOverdue(snapshotBytes: () => number): boolean {
    return this.#isDue(snapshotBytes, patience);
  }

  get #mostEntries(): number {
    return Math.max(this.#settings.snapshotEveryEntries, logShare * this.#instances);
  }

  #hasGrown(nowMs: number): boolean {
    // An operator who raises the setting wants fewer snapshots, also while the fleet grows.
    const ofSetting = growthShare * this.#settings.snapshotEveryEntries;
    const enough = Math.max(leastGrowth, growthShare * this.#instances, ofSetting);
    return this.#growth >= enough || this.#pause.follows(shareInPause * enough, nowMs);
  }

  #isDue(snapshotBytes: () => number, times = 1): boolean {
    const { snapshotEveryBytes } = this.#settings;
    return (
      this.#entries >= times * this.#mostEntries ||
      (this.#bytes >= times * snapshotEveryBytes && this.#bytes >= times * logShare * snapshotBytes())
    );
  }

  /** Starts counting again, because a snapshot with this many instances begins. */
  begin(instances: number): void {
    this.#instances = instances;
    this.#grownFrom = instances;
    this.#entries = 0;
    this.#bytes = 0;
    this.#heartbeats = 0;
    this.#growth = 0;
    this.#pause = new RegistrationPause(instances);
    this.#beginsAtMs = null;
  }
}
