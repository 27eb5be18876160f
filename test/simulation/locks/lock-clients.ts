import { type BidKind, bidKinds } from './bids.ts';
import { Histories } from './histories.ts';
import { type ClientSurroundings, isFailure } from './surroundings.ts';
import { Tenures } from './tenures.ts';

const clientsOfAKind = 3;
const maxStallMs = 7_000;
const kinds = Object.keys(bidKinds) as BidKind[];

export interface LockClientSettings {
  /** The lengths of leases from which each bid picks one. */
  lifeSeconds(kind: BidKind): readonly number[];
  /** The mean time between two operations of a client whose history is recorded. */
  readonly thinkMs: number;
}

export interface LockCounts {
  readonly keyOperations: number;
  readonly lockOperations: number;
  readonly grants: number;
  readonly renewalsOfHolders: number;
  readonly lostLeases: number;
}

/** Clients that use keys, and clients that compete for one lock of each kind. The lock has the name of its kind. */
export class LockClients {
  readonly tenures: Tenures;
  readonly histories: Histories;
  /** While this is true, holders do not stall, and no operator takes a lock away. */
  isCalm = false;
  readonly #surroundings: ClientSurroundings;
  readonly #settings: LockClientSettings;
  readonly #loops: Promise<void>[] = [];
  #isRecording = true;
  #isRunning = true;
  #bids = 0;
  #cutOffUntilMs = 0;

  constructor(surroundings: ClientSurroundings, settings: LockClientSettings) {
    this.#surroundings = surroundings;
    this.#settings = settings;
    this.tenures = new Tenures(surroundings);
    this.histories = new Histories(surroundings);
  }

  get counts(): LockCounts {
    const { keys, locks } = this.histories;
    return { keyOperations: keys.responses, lockOperations: locks.responses, ...this.tenures.counts };
  }

  start(): void {
    for (let number = 0; number < clientsOfAKind; number++) {
      this.#loops.push(
        this.#record(() => this.histories.useKey(`client-${number}`)),
        this.#record(() => this.histories.useLock(`client-${number}`)),
        ...kinds.map((kind) => this.#compete(kind)),
      );
    }
  }

  /** Returns a function that names the locks that have had no new holder since this call. */
  watchGrants(): () => readonly string[] {
    const before = new Map(kinds.map((kind) => [kind, this.tenures.grantsOf(kind)]));
    return () => kinds.filter((kind) => this.tenures.grantsOf(kind) === before.get(kind));
  }

  /** For this long, holders send no renewals, so they cannot learn that they have lost their locks. */
  cutOffHolders(forMs: number): void {
    this.#cutOffUntilMs = this.#surroundings.nowMs() + forMs;
  }

  stopRecording(): void {
    this.#isRecording = false;
  }

  async stop(): Promise<void> {
    this.stopRecording();
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  async #record(operate: () => Promise<void>): Promise<void> {
    const { random, sleep } = this.#surroundings;
    while (this.#isRecording) {
      await operate();
      await sleep(random.around(this.#settings.thinkMs));
    }
  }

  async #compete(kind: BidKind): Promise<void> {
    const { random, sleep } = this.#surroundings;
    while (this.#isRunning) {
      await this.#bid(kind);
      await sleep(random.between(100, 700));
    }
  }

  /** Waits for the lock, holds it for a few renewals, and releases it. */
  async #bid(kind: BidKind): Promise<void> {
    const { calls, random, nowMs, sleep } = this.#surroundings;
    const id = `${kind}-${String(this.#bids++).padStart(10, '0')}`;
    const lifeSeconds = random.pick(this.#settings.lifeSeconds(kind));
    const lifeMs = lifeSeconds * 1_000;
    const bid = bidKinds[kind]({ calls, lock: kind, id, lifeSeconds });
    const tenure = this.tenures.begin({ lock: kind, id, lifeMs, isQueued: kind === 'claim' });
    let renewalsLeft = 1 + random.integer(6);
    for (let isFirst = true; this.#isRunning && renewalsLeft > 0; isFirst = false) {
      const sentMs = nowMs();
      const standing = await (isFirst ? bid.begin() : bid.renew());
      if (isFailure(standing) ? isFirst : !this.tenures.observe(tenure, standing, sentMs)) break;
      if (tenure.hasHeld && !isFailure(standing)) renewalsLeft--;
      const mishap = tenure.hasHeld && !this.isCalm && random.chance(0.2);
      if (mishap && bid.takeAway && random.chance(0.5)) {
        tenure.mayLose = true;
        void bid.takeAway(random.pick(['gently', 'abruptly'] as const));
      }
      // A holder that stalls shows whether the next one begins too early.
      await sleep(mishap ? Math.min(random.between(0.5, 1.5) * lifeMs, maxStallMs) : random.between(200, 600));
      if (tenure.hasHeld && nowMs() < this.#cutOffUntilMs) await sleep(this.#cutOffUntilMs - nowMs());
    }
    this.tenures.stop(tenure);
    await bid.end(tenure.token);
  }
}
