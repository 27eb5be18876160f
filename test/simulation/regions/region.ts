import { numbersOfRestore } from '../../../src/member/backup/backup-files.ts';
import { emptyState, type ProjectedState, restoringState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { Command, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import { decodeCommand } from '../../../src/state/registry/commands.ts';
import { groupOfNameEvent } from '../../../src/state/registry/name-events.ts';
import { Disturbances } from '../disturbances.ts';
import { captureIn, type Host, Hosts } from '../hosts.ts';
import type { SimulatedRandom } from '../random.ts';
import type { Scenario } from '../scenario.ts';
import { CommittedLog } from '../sources/committed-log.ts';
import type { SimulatedWorld } from '../world.ts';

/** The cluster of one region, with a state of its own that follows the committed entries for the checks. */
export class Region {
  readonly name: string;
  readonly hosts: readonly Host[];
  readonly operated: Hosts;
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #ids: readonly string[];
  readonly #disturbances: Disturbances;
  #log: CommittedLog;
  #state = emptyState();
  /** While this is true, no member restarts after a crash. */
  #isHeldDown = false;

  constructor(name: string, world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.name = name;
    this.#world = world;
    this.#random = random;
    this.#ids = [1, 2, 3].map((number) => `${name}-${number}`);
    this.operated = new Hosts(world, random, { ...scenario, settings: { ...scenario.settings, datacenter: name } });
    this.hosts = this.#ids.map((id) => this.operated.add(id));
    this.#disturbances = new Disturbances(world, random, this.operated, (host) => {
      if (!this.#isHeldDown) this.operated.start(host, this.#ids);
    });
    this.#log = new CommittedLog(this.hosts);
  }

  /** The state after all entries that `newEvents` has seen. No member is ahead of it. */
  get state(): ProjectedState {
    return this.#state;
  }

  *newEvents(): Generator<readonly [Command, RegistryEvent]> {
    for (const { index, kind, data } of this.#log.newEntries()) {
      if (kind === 'membership') this.#state.skip(index);
      else
        for (const event of this.#state.apply(index, data).events)
          if (!groupOfNameEvent(event)) yield [decodeCommand(data).command, event];
    }
  }

  strike(): void {
    const random = this.#random;
    if (random.chance(0.5)) this.operated.calm();
    const leader = this.hosts.find(({ member }) => member?.status().role === 'leader');
    this.#disturbances.strike(leader && random.chance(0.5) ? leader : random.pick(this.hosts), this.hosts);
  }

  /** Ends all faults of the cluster, and starts the members that are down. */
  heal(): void {
    this.#isHeldDown = false;
    this.#disturbances.end(this.hosts);
    for (const host of this.hosts) this.operated.start(host, this.#ids);
  }

  /** Kills all members. They stay down until `heal`. */
  stop(): void {
    this.#isHeldDown = true;
    this.#disturbances.end(this.hosts);
    for (const host of this.hosts) this.operated.kill(host);
  }

  /** Stops the cluster, and empties all data directories. `heal` then founds a new cluster. */
  loseData(): void {
    this.stop();
    for (const { disk } of this.hosts) disk.replace(new Map());
    this.#log = new CommittedLog(this.hosts);
    this.#state = emptyState();
  }

  /** Works like `loseData`, but the new cluster begins with the backup. */
  async restore(backup: Buffer, pass: (isDone: () => boolean) => Promise<void>): Promise<void> {
    this.loseData();
    const host = this.#random.pick(this.hosts);
    let restoredAtMs: number | null = null;
    this.operated.restore(host, backup, (wallMs) => {
      restoredAtMs = wallMs;
    });
    await pass(() => restoredAtMs !== null);
    this.operated.kill(host);
    if (restoredAtMs === null) return this.#world.violate('restore', `the backup is not restored for ${host.id}`);
    const capture = await captureIn(backup);
    const header = { ...capture.header, ...numbersOfRestore(capture.header, restoredAtMs) };
    this.#log = new CommittedLog(this.hosts, header.appliedIndex);
    this.#state = inOneGo(restoringState({ ...capture, header }));
  }
}
