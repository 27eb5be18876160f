import { drainInstance, InstanceTarget } from '../../../src/cli/drain/instance-target.ts';
import { NodeTarget } from '../../../src/cli/drain/node-target.ts';
import { restart } from '../../../src/cli/drain/restart.ts';
import { hasCode, type RestartTarget } from '../../../src/cli/drain/target.ts';
import { CommandClient } from '../../../src/cli/options/command-client.ts';
import { CommandEnded, CommandError } from '../../../src/cli/terminal/exit-codes.ts';
import type { ManifestClient } from '../../../src/client/manifest-client.ts';
import { type Endpoint, endpointText } from '../../../src/shared/replicated/endpoints.ts';
import { expectRefusal } from '../hosts.ts';
import type { Fleet } from './fleet.ts';
import type { ClientProcess, Machine } from './machine.ts';
import { balancerIp } from './registrations.ts';
import type { Place, Program, Spell } from './truth.ts';
import { consulIdOf } from './unchanged-programs.ts';
import type { Unit } from './unit.ts';

const rebootMs = 20_000;

/** During these spells, the port of a place refuses the connections of `drain`. */
const closed = ['starting', 'broken', 'crashed', 'killed', 'memory', 'stopped'] as const;

/** What an operator does with a command. A time is infinite for something that the operator does not do. */
export interface Habits {
  /** The times of `--wait` and `--stay-up`. */
  readonly waitMs: number;
  readonly stayUpMs: number;
  /** The restart command installs for this long before it stops the process. */
  readonly installMs: number;
  /** The command is killed after this time, as when its terminal is closed. */
  readonly interruptMs: number;
  /** The same command is started again after this time, even if the first one still runs. */
  readonly repeatMs: number;
  readonly followsHint: boolean;
}

/** A guarded restart is about to stop the process of a place. */
export interface Stop {
  readonly place: Place;
  /** A reboot need not install a program. */
  readonly program: Program | undefined;
  readonly isReboot: boolean;
  readonly stayUpMs: number;
  /** Whether the place still has the drain of an operator, or that of a restart that has failed. */
  readonly wasDrained: boolean;
  /** Whether the process or its probes had already failed when the operator started the run. */
  readonly hadFailed: boolean;
  /** Whether a restart has failed at another place of the service, which is still drained and has the bad release. */
  readonly followsFailedRestart: boolean;
}

export interface Rollout {
  readonly units: readonly Unit[];
  readonly program: Program;
  readonly habits: Habits;
  /** Whether no other command ran when the rollout began, and no operator kept one of its places drained. */
  readonly isAlone: boolean;
  /** Resolves with whether all commands have succeeded that were not interrupted. */
  readonly ended: Promise<boolean>;
}

interface Outcome {
  readonly hasFailed: boolean;
  readonly hint?: string | null;
}

/** One run of `drain -- COMMAND`, with the drains for which it has asked. */
interface Run {
  readonly process: ClientProcess['process'];
  readonly asked: ReadonlyMap<Spell, Place>;
  readonly isReboot: boolean;
  hasRunCommand: boolean;
  hasFailed: boolean;
}

type Subject = Unit['key'] | { readonly node: string };

/** The people who drain and restart, with the production code of the command `drain`. */
export class Operators {
  onStop: (stop: Stop) => void = () => {};
  /** The registry has granted a plain drain that began with this spell. */
  onDrain: (place: Place, asked: Spell) => void = () => {};
  onRollout: (rollout: Rollout) => void = () => {};
  readonly #runs: Run[] = [];
  readonly #fleet: Fleet;
  readonly #client: ManifestClient;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
    this.#client = fleet.desk.spawn(CommandClient).client;
  }

  /** Runs `drain NAME ID`, and later `drain --undo`. */
  async drain(unit: Unit, forMs: number): Promise<void> {
    const { place, key } = unit;
    const { facilities } = this.#client.calls;
    const asked = place.begin('drain');
    try {
      await drainInstance(this.#client, { ...key, draining: true }, { facilities, report() {} });
      this.onDrain(place, asked);
      if (place.answers && place.since(asked.fromMs, ['starting']).length === 0) place.begin('drained');
    } catch (error) {
      expectRefusal(error);
      this.#fleet.story.tell(`the drain of ${place.label} fails`);
      if (hasCode(error, 'too_few_instances')) return void place.spells.delete(asked);
    }
    await this.#fleet.sleep(forMs);
    place.end('drained');
    // The drained id may be gone, while its server still runs or a new id has taken the drain.
    const listed = place.service.workers > 1 || place.service.hasOneId ? unit.key : key;
    if (await this.#client.setMaintenance({ ...listed, draining: false }).catch(expectRefusal)) place.close(asked);
    place.end('drained');
  }

  /** Runs `consul maint` on the host. A service that no agent registers gets a plain drain. */
  async maintain(unit: Unit, forMs: number): Promise<void> {
    const { place, machine } = unit;
    if (!place.service.isHosted) return this.drain(unit, forMs);
    const currentId = () => (place.service.unchanged ? consulIdOf(place, place.ids.length) : place.service.label);
    const firstId = currentId();
    const enable = async (isOn: boolean) => {
      const id = place.service.hasOneId ? currentId() : firstId;
      return (await machine.agent.put(`service/maintenance/${id}?enable=${isOn}`)) === 200;
    };
    const asked = place.begin('drain');
    const isGranted = await enable(true);
    if (isGranted && place.service.unchanged) this.onDrain(place, asked);
    if (isGranted && place.answers) place.begin('drained');
    if (!isGranted && place.service.unchanged) return void place.spells.delete(asked);
    await this.#fleet.sleep(forMs);
    place.end('drained');
    if (await enable(false)) place.close(asked);
  }

  /** Runs `drain NAME ID --wait TIME -- INSTALL` on the hosts of all units at once. */
  rollOut(units: readonly Unit[], program: Program, habits: Habits): void {
    const isAlone =
      !this.#runs.some(({ process }) => process.isAlive) &&
      !units.some(({ place }) => hasDrainBeside(place, this.#runs));
    const outcomes = Promise.all(units.map((unit) => this.#restart(unit, program, habits)));
    const ended = outcomes.then((all) => !all.flat().some(({ hasFailed }) => hasFailed));
    this.onRollout({ units, program, habits, isAlone, ended });
  }

  #restart(unit: Unit, program: Program, habits: Habits): Promise<Outcome[]> {
    const { machine, place, key } = unit;
    const run = (shell = machine.spawn(CommandClient)) =>
      this.#runDrain(shell, key, [place], habits, async (failing) => {
        if (habits.installMs > 0) await this.#fleet.sleep(habits.installMs);
        this.#tellStop({ place, program, isReboot: false, stayUpMs: habits.stayUpMs }, failing);
        return unit.restart(program);
      });
    const shell = machine.spawn(CommandClient);
    const interrupted = this.#fleet.sleep(habits.interruptMs).then(() => {
      shell.process.kill();
      return { hasFailed: false };
    });
    const first = Promise.race<Outcome>([run(shell), interrupted]).then((outcome) =>
      habits.followsHint && outcome.hint?.includes('run this command again') ? run() : outcome,
    );
    const repeated = this.#fleet.sleep(habits.repeatMs).then(() => (machine.isOn ? run() : { hasFailed: true }));
    return Promise.all(habits.repeatMs < Infinity ? [first, repeated] : [first]);
  }

  /**
   * Runs `drain --node NAME --wait TIME -- ssh NAME reboot` at the operators' desk. A reboot that installs programs runs on
   * the host itself, and so ends its own command.
   */
  async reboot(machine: Machine, habits: Habits, programs: ReadonlyMap<Unit, Program>): Promise<void> {
    if (!machine.agentRuns) return;
    const { desk, world } = this.#fleet;
    const places = machine.units.map(({ place }) => place);
    await this.#runDrain(
      (programs.size > 0 ? machine : desk).spawn(CommandClient),
      { node: machine.name },
      places,
      habits,
      async (failing) => {
        for (const unit of machine.units) {
          this.#tellStop(
            { place: unit.place, program: programs.get(unit), isReboot: true, stayUpMs: habits.stayUpMs },
            failing,
          );
          unit.die('stopped');
        }
        world.after(1_000, () => {
          machine.powerOff();
          for (const [unit, program] of programs) if (unit.machine === machine) unit.install(program);
        });
        world.after(rebootMs, () => machine.powerOn());
      },
    );
  }

  #tellStop(stop: Omit<Stop, 'wasDrained' | 'hadFailed' | 'followsFailedRestart'>, failing: readonly Place[]): void {
    const withoutFailure = this.#runs.filter(({ process, hasRunCommand }) => process.isAlive || !hasRunCommand);
    const left = this.#runs.flatMap(({ hasFailed, hasRunCommand, asked }) =>
      hasFailed && hasRunCommand ? [...asked] : [],
    );
    const isBlocking = ([spell, place]: readonly [Spell, Place]) =>
      place !== stop.place &&
      place.service === stop.place.service &&
      place.spells.has(spell) &&
      place.has('broken') &&
      place.since(spell.fromMs, ['starting']).length === 0;
    this.onStop({
      ...stop,
      followsFailedRestart: left.some(isBlocking),
      hadFailed: failing.includes(stop.place),
      wasDrained: hasDrainBeside(stop.place, withoutFailure),
    });
  }

  async #runDrain(
    { client, process }: ClientProcess,
    subject: Subject,
    places: readonly Place[],
    { waitMs, stayUpMs }: Habits,
    command: (failing: readonly Place[]) => Promise<void>,
  ): Promise<Outcome> {
    const isReboot = 'node' in subject;
    const name = 'node' in subject ? subject.node : places[0]?.label;
    const tell = (text: string) => this.#fleet.story.tell(`the restart of ${name} ${text}`);
    const { truth } = this.#fleet;
    const placeAt = (endpoint: Endpoint) => truth.at(endpointText(endpoint)).place;
    const failing = places.filter((place) => !place.answers || place.failsProbesSinceMs < Infinity);
    const shared = {
      client,
      facilities: client.calls.facilities,
      report() {},
      request: {},
      stayUpMs,
      wallMs: process.clock.wallMs,
      refuses: async (endpoint: Endpoint) => placeAt(endpoint)?.has(...closed) === true,
      answers: async (endpoint: Endpoint) =>
        endpoint.host === balancerIp || placeAt(endpoint)?.has(...closed, 'hung', 'power') === false,
      undoLine: () => 'drain --undo',
    };
    const target = 'node' in subject ? new NodeTarget(subject.node, shared) : new InstanceTarget(subject, shared);
    const covered = () =>
      'node' in subject ? this.#fleet.truth.places.filter(({ host }) => host === subject.node) : places;
    const asked = noteDrains(target, covered);
    const noted: Run = { process, asked, isReboot, hasRunCommand: false, hasFailed: false };
    this.#runs.push(noted);
    const patience = {
      waitMs,
      text: `${waitMs / 1_000}s`,
      follow: (service: string) => client.follow({ services: [service] }, { keepMs: 0 }),
    };
    const run = async () => {
      tell('runs its command');
      noted.hasRunCommand = true;
      await command(failing);
      await new Promise<void>((resolve) => process.run(resolve));
      return { exitCode: 0, hasStarted: true };
    };
    try {
      await restart({ ...shared, target, patience, command: ['restart'], run });
      for (const [spell, place] of asked) place.close(spell);
      // The run has taken over the drains of the runs that have died.
      const dead = this.#runs.filter((each) => !each.process.isAlive && each.isReboot === isReboot);
      for (const [spell, place] of dead.flatMap((each) => [...each.asked]))
        if (places.includes(place)) place.close(spell);
      tell('has succeeded');
      return { hasFailed: false };
    } catch (error) {
      if (!(error instanceof CommandError || error instanceof CommandEnded)) expectRefusal(error);
      noted.hasFailed = true;
      tell(`has failed: ${(error as Error).message}`);
      return { hasFailed: true, hint: error instanceof CommandError ? error.hint : null };
    } finally {
      process.kill();
    }
  }
}

/** Whether a place has a drain for which none of these runs has asked. */
function hasDrainBeside(place: Place, runs: readonly Run[]): boolean {
  return place.since(Infinity, ['drain']).some((spell) => !runs.some(({ asked }) => asked.has(spell)));
}

/** Tells the truth of each attempt to drain the target, unless the guard refuses it. The result fills with the spells. */
function noteDrains(target: RestartTarget, covered: () => readonly Place[]): ReadonlyMap<Spell, Place> {
  const asked = new Map<Spell, Place>();
  const drain = target.drain.bind(target);
  target.drain = () => {
    const spells = covered().map((place) => [place.begin('drain'), place] as const);
    for (const [spell, place] of spells) asked.set(spell, place);
    return drain().catch((error: unknown) => {
      if (hasCode(error, 'too_few_instances') || error instanceof CommandError)
        for (const [spell, place] of spells) place.spells.delete(spell);
      throw error;
    });
  };
  return asked;
}
