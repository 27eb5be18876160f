import { drainInstance, InstanceTarget } from '../../../src/cli/drain/instance-target.ts';
import { NodeTarget } from '../../../src/cli/drain/node-target.ts';
import { restart } from '../../../src/cli/drain/restart.ts';
import { hasCode, type RestartTarget } from '../../../src/cli/drain/target.ts';
import { CommandEnded, CommandError } from '../../../src/cli/terminal/exit-codes.ts';
import type { ManifestClient } from '../../../src/client/manifest-client.ts';
import { expectRefusal } from '../hosts.ts';
import type { Fleet } from './fleet.ts';
import type { ClientProcess, Machine } from './machine.ts';
import type { Place, Program, Spell } from './truth.ts';
import type { Unit } from './unit.ts';

const wait = { waitMs: 90_000, text: '90s' } as const;
const rebootMs = 20_000;

/** What an operator does with a command. A time is infinite for something that the operator does not do. */
export interface Habits {
  /** The command is killed after this time, as when its terminal is closed. */
  readonly interruptMs: number;
  /** The same command is started again after this time, even if the first one still runs. */
  readonly repeatMs: number;
  readonly followsHint: boolean;
}

type Subject = Unit['key'] | { readonly node: string };

/** The people who drain and restart, with the production code of the command `drain`. */
export class Operators {
  /** Is called just before a guarded restart stops the process of a place. A reboot installs no program. */
  onStop: (place: Place, program: Program | undefined) => void = () => {};
  readonly #fleet: Fleet;
  readonly #client: ManifestClient;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
    this.#client = fleet.desk.spawn().client;
  }

  /** Runs `drain NAME ID`, and later `drain --undo`. */
  async drain({ place, key }: Unit, forMs: number): Promise<void> {
    const asked = place.begin('drain');
    try {
      await drainInstance(this.#client, { ...key, draining: true });
      if (place.answers && place.since(asked.fromMs, ['starting']).length === 0) place.begin('drained');
    } catch (error) {
      expectRefusal(error);
      this.#fleet.story.tell(`the drain of ${place.label} fails`);
      if (hasCode(error, 'too_few_instances')) return void place.spells.delete(asked);
    }
    await this.#fleet.sleep(forMs);
    place.end('drained');
    if (await this.#client.setMaintenance({ ...key, draining: false }).catch(expectRefusal)) place.close(asked);
    place.end('drained');
  }

  /** Runs `consul maint` on the host. A service that is not in an agent's file gets a plain drain. */
  async maintain(unit: Unit, forMs: number): Promise<void> {
    const { place, machine } = unit;
    if (place.service.health !== 'agent') return this.drain(unit, forMs);
    const enable = async (isOn: boolean) =>
      (await machine.agent.put(`service/maintenance/${place.service.label}?enable=${isOn}`)) === 200;
    const asked = place.begin('drain');
    if ((await enable(true)) && place.answers) place.begin('drained');
    await this.#fleet.sleep(forMs);
    place.end('drained');
    if (await enable(false)) place.close(asked);
  }

  /** Runs `drain NAME ID --wait 90s -- INSTALL` on the host of the unit. */
  async restart(unit: Unit, program: Program, { interruptMs, repeatMs, followsHint }: Habits): Promise<void> {
    const { machine, place, key } = unit;
    const { world } = this.#fleet;
    const run = (shell = machine.spawn()) =>
      this.#runDrain(shell, key, [place], () => {
        this.onStop(place, program);
        return unit.restart(program);
      });
    const first = machine.spawn();
    world.after(interruptMs, () => first.process.kill());
    world.after(repeatMs, () => machine.isOn && void run());
    const hint = await run(first);
    if (followsHint && hint?.includes('run this command again')) await run();
  }

  /** Runs `drain --node NAME --wait 90s -- ssh NAME reboot` at the operators' desk. */
  async reboot(machine: Machine): Promise<void> {
    if (!machine.agentRuns) return;
    const places = machine.units.map(({ place }) => place);
    await this.#runDrain(this.#fleet.desk.spawn(), { node: machine.name }, places, async () => {
      for (const unit of machine.units) {
        this.onStop(unit.place, undefined);
        unit.die('stopped');
      }
      this.#fleet.world.after(1_000, () => machine.powerOff());
      this.#fleet.world.after(rebootMs, () => machine.powerOn());
    });
  }

  /** @returns the hint of a command that has failed */
  async #runDrain(
    { client, process }: ClientProcess,
    subject: Subject,
    places: readonly Place[],
    command: () => Promise<void>,
  ): Promise<string | null> {
    const name = 'node' in subject ? subject.node : places[0]?.label;
    const tell = (text: string) => this.#fleet.story.tell(`the restart of ${name} ${text}`);
    const shared = {
      client,
      environment: client.calls.environment,
      report() {},
      request: {},
      undoLine: 'drain --undo',
    };
    const target = 'node' in subject ? new NodeTarget(subject.node, shared) : new InstanceTarget(subject, shared);
    const covered = () =>
      'node' in subject ? this.#fleet.truth.places.filter(({ host }) => host === subject.node) : places;
    const asked = noteDrains(target, covered);
    const patience = { ...wait, follow: (service: string) => client.follow({ services: [service] }, { keepMs: 0 }) };
    const run = async () => {
      tell('runs its command');
      await command();
      await new Promise<void>((resolve) => process.run(resolve));
      return { exitCode: 0, hasStarted: true };
    };
    try {
      await restart({ ...shared, target, patience, isForced: false, command: ['restart'], run });
      for (const [spell, place] of asked) place.close(spell);
      tell('has succeeded');
      return null;
    } catch (error) {
      if (!(error instanceof CommandError || error instanceof CommandEnded)) expectRefusal(error);
      tell(`has failed: ${(error as Error).message}`);
      return error instanceof CommandError ? error.hint : null;
    } finally {
      process.kill();
    }
  }
}

/** Tells the truth of each attempt to drain the target, unless the guard refuses it. The result fills with the spells. */
function noteDrains(target: RestartTarget, covered: () => readonly Place[]): ReadonlyMap<Spell, Place> {
  const asked = new Map<Spell, Place>();
  const drain = target.drain.bind(target);
  target.drain = () => {
    const spells = covered().map((place) => [place.begin('drain'), place] as const);
    for (const [spell, place] of spells) asked.set(spell, place);
    return drain().catch((error: unknown) => {
      if (hasCode(error, 'too_few_instances')) for (const [spell, place] of spells) place.spells.delete(spell);
      throw error;
    });
  };
  return asked;
}
