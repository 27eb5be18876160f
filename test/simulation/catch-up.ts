import { type Clients, probeName } from './clients.ts';
import type { Machine, SimulatedCluster } from './cluster.ts';
import type { SimulatedWorld } from './world.ts';

const snapshotEveryEntries = 20;

/** Entries that a member's log may hold: four times the usual number, and what arrives while a snapshot is written. */
const maxLogEntries = 8 * snapshotEveryEntries;

const limitMs = 20_000;

/**
 * Followers that need a snapshot while the log grows, and a transfer that takes longer than the time between two
 * snapshots. Each follower has to catch up, and no log may grow without bound.
 */
export class CatchUp {
  readonly #world: SimulatedWorld;
  readonly #cluster: SimulatedCluster;
  readonly #clients: Clients;
  readonly #pass: (forMs: number, isDone: () => boolean) => Promise<void>;
  #writes = true;

  constructor(
    world: SimulatedWorld,
    cluster: SimulatedCluster,
    clients: Clients,
    pass: (forMs: number, isDone: () => boolean) => Promise<void>,
  ) {
    this.#world = world;
    this.#cluster = cluster;
    this.#clients = clients;
    this.#pass = pass;
  }

  async check(): Promise<void> {
    const { machines, network } = this.#cluster;
    const leader = machines.find((machine) => this.#cluster.takesItselfForLeader(machine));
    const behind = machines.findLast((machine) => machine !== leader);
    // The first member keeps its log: as the leader it never sends a snapshot.
    if (this.#world.violation || !leader || !behind || leader === machines[0]) return;
    void this.#write(machines.filter((machine) => machine !== behind));
    await this.#beginTransfer(leader, behind);
    await this.#until(`${behind.id} catches up`, () => lastIndexOf(behind) >= lastIndexOf(leader));
    await this.#beginTransfer(leader, behind);
    network.acknowledgedChunks = 0;
    await this.#until('the transfer has begun', () => network.acknowledgedChunks > 0);
    this.#cluster.holdDown(leader);
    const until = Math.max(...machines.map(lastIndexOf)) + 2 * maxLogEntries;
    await this.#until('the log grows', () => lastIndexOf(behind) >= until);
    this.#writes = false;
    network.snapshotMs = 0;
    for (const machine of machines.slice(1)) {
      const length = lastIndexOf(machine) - startOf(machine);
      if (length <= maxLogEntries || this.#world.violation) continue;
      this.#world.violate('log-length', `${machine.id} keeps ${length} entries, and takes a snapshot every 20`);
    }
    this.#cluster.release(leader);
  }

  /** Disconnects a follower until the log that it needs is deleted. Its snapshot then takes as long as 40 entries. */
  async #beginTransfer(leader: Machine, behind: Machine): Promise<void> {
    const { machines, network } = this.#cluster;
    const others = machines.filter((machine) => machine !== behind);
    for (const { id } of others) {
      network.cut(id, behind.id);
      network.cut(behind.id, id);
    }
    const cutIndex = lastIndexOf(leader);
    await this.#until('the log is compacted', () => startOf(leader) > cutIndex + snapshotEveryEntries);
    // Not earlier: a write that began on a slow disk could still delay the entries.
    const [sinceMs, firstIndex] = [this.#world.nowMs, lastIndexOf(leader)];
    await this.#until('more entries come', () => lastIndexOf(leader) > firstIndex + snapshotEveryEntries);
    const entryMs = (this.#world.nowMs - sinceMs) / Math.max(1, lastIndexOf(leader) - firstIndex);
    network.snapshotMs = 2 * snapshotEveryEntries * entryMs;
    for (const { id } of others) {
      network.calm(id, behind.id);
      network.calm(behind.id, id);
    }
  }

  async #write(machines: readonly Machine[]): Promise<void> {
    for (let written = 0; this.#writes && !this.#world.violation; written++) {
      const machine = machines[written % machines.length];
      if (machine) await this.#clients.register({ name: probeName, id: 'catch-up' }, machine);
      await new Promise<void>((resolve) => this.#world.after(5, resolve));
    }
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    if (this.#world.violation) return;
    await this.#pass(limitMs, isDone);
    if (!isDone() && !this.#world.violation) {
      this.#world.violate('catch-up', `waited ${limitMs} ms in vain until ${what}`);
    }
  }
}

const lastIndexOf = ({ member }: Machine) => member?.status().lastIndex ?? 0;
const startOf = ({ member }: Machine) => member?.status().logStart.index ?? 0;
