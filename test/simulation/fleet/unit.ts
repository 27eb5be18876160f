import { sleep } from '../../../src/client/calls/facilities.ts';
import { expectRefusal } from '../hosts.ts';
import type { Fleet } from './fleet.ts';
import type { Machine } from './machine.ts';
import { nextIdOf, registrationOf } from './registrations.ts';
import type { Ending, HiddenFault, Place, Program } from './truth.ts';
import { nextUnchangedIdOf, registerUnchanged } from './unchanged-programs.ts';
import { startCalls } from './witness.ts';
import { end, FurtherWorkers, farewellMs, type Worker } from './workers.ts';

/** The supervisor waits this long before it starts a program again that has crashed by itself. */
const restartPauseMs = 4_000;

/** A process notices within this time that the dependency that it uses fails, or works again. */
const useEveryMs = 500;

/** An unchanged program waits this long for the response to its registration. */
const requestMs = 3_000;

const phases = ['starting', 'broken', 'crashed', 'killed', 'memory', 'hung', 'stopped', 'power'] as const;

interface Life extends Worker {
  readonly id: string;
  readonly further: FurtherWorkers;
}

/** Runs the processes of one place, as a unit of systemd does, and tells the truth what they do. */
export class Unit {
  readonly place: Place;
  readonly machine: Machine;
  program: Program;
  /** It is false after an operator has removed the service from the host. */
  isEnabled = true;
  /** It is true from a reboot that loses the process until somebody starts it. */
  isForgotten = false;
  readonly #fleet: Fleet;
  #life: Life | null = null;

  constructor(fleet: Fleet, machine: Machine, place: Place, program: Program) {
    this.#fleet = fleet;
    this.machine = machine;
    this.place = place;
    this.program = program;
  }

  get isContainer(): boolean {
    return this.place.service.health === 'container';
  }

  get runs(): boolean {
    return this.#life !== null;
  }

  /** The name and the id of the latest process. */
  get key(): { readonly name: string; readonly id: string } {
    return { name: this.place.service.name, id: this.place.ids.at(-1) ?? '' };
  }

  install(program: Program): void {
    this.program = program;
    this.place.installed.push({ atMs: this.#fleet.truth.nowMs, program });
    this.machine.writeFiles();
  }

  start(): void {
    if (this.#life || !this.isEnabled || !this.machine.isOn) return;
    const { startMs, livesMs, isWrapped, answers } = this.program;
    const { health, unchanged = 'own' } = this.place.service;
    const registersWhenReady = (health === 'heartbeats' && !isWrapped) || unchanged !== 'own';
    const id = this.#takeId();
    const spawn = () => this.machine.spawn();
    const life: Life = { ...spawn(), id, further: new FurtherWorkers(this.place.service.workers - 1, spawn) };
    const after = (delayMs: number, work: () => void) =>
      life.process.clock.after(delayMs, () => this.#life === life && work());
    const use = () => {
      const { service } = this.place;
      this.passOn(service.uses === 'provider' ? 'provider' : 'database', this.#fleet.truth.failsBehind(service));
      after(useEveryMs, use);
    };
    this.#life = life;
    this.place.starts += this.place.service.workers;
    this.place.stranger = undefined;
    this.#enter(startMs === Infinity ? 'broken' : 'starting');
    this.#endUnwantedStop();
    if (this.isContainer) this.machine.engine.up(this.place, this.program);
    if (!registersWhenReady) this.#registerAll(life);
    after(startMs, () => {
      this.place.end('starting');
      if (answers) this.failCalls(answers, Infinity);
      if (this.place.service.uses) use();
      if (registersWhenReady) this.#registerAll(life);
      if (this.place.service.calls) startCalls(this.#fleet, this, life);
      after(livesMs + 100, () => {
        this.die('crashed');
        this.#fleet.world.after(restartPauseMs, () => this.start());
      });
    });
  }

  die(how: Ending): void {
    if (how === 'stopped') this.#fleet.kubernetes.delete(this.place);
    if (how === 'power') this.place.stranger = undefined;
    const life = this.#life;
    if (!life) return;
    this.#life = null;
    const { hiddenFault } = this.place;
    if (hiddenFault) hiddenFault.untilMs = this.#fleet.truth.nowMs;
    const { process, client, further } = life;
    const isSupervised = this.isContainer || this.place.service.health === 'pods';
    this.#enter(process.isPaused && !isSupervised ? 'killed' : how);
    this.machine.engine.end(this.place, how);
    this.place.end('drained', 'warning');
    if (this.place.has('stopped') && this.place.service.health === 'probes' && !this.place.service.unchanged)
      client.deregister(this.key).catch(expectRefusal);
    end(life, how);
    further.end(how);
  }

  killWorker(): void {
    if (!this.#life?.further.replaceLast()) return;
    this.place.starts++;
    this.place.workerLostMs = this.#fleet.truth.nowMs;
  }

  /** Stops the process cleanly, as a mistyped command or the shutdown of its host does. */
  stopUnwanted(): void {
    if (!this.runs) return;
    this.die('stopped');
    this.place.begin('unwanted');
  }

  /** The fault ends with its process at the latest. */
  failCalls(kind: HiddenFault['kind'], forMs: number, share?: number): void {
    const { nowMs } = this.#fleet.truth;
    if (this.runs && !this.place.hiddenFault)
      this.place.hiddenFaults.push({ kind, fromMs: nowMs, untilMs: nowMs + forMs, share });
  }

  /** Fails all calls for as long as something that the process needs fails. */
  passOn(kind: HiddenFault['kind'], isFailing: boolean): void {
    const { hiddenFault } = this.place;
    if (isFailing) this.failCalls(kind, Infinity);
    else if (hiddenFault?.kind === kind) hiddenFault.untilMs = this.#fleet.truth.nowMs;
  }

  hang(forMs: number): void {
    const { health, isWrapped } = this.place.service;
    if (health === 'heartbeats' && (isWrapped || this.program.isWrapped)) this.failCalls('hung-in-wrapper', forMs);
    else this.#pause(forMs);
  }

  #pause(forMs: number): void {
    const life = this.#life;
    if (!life || life.process.isPaused) return;
    const spell = this.place.begin('hung');
    life.process.pause();
    life.further.pause();
    this.#fleet.world.after(forMs, () => {
      this.place.close(spell);
      life.process.resume();
      life.further.resume();
    });
  }

  /** Resolves when the new process has begun, and does not wait until it is ready. */
  async restart(program?: Program): Promise<void> {
    this.die('stopped');
    await this.#fleet.sleep(farewellMs);
    if (program) this.install(program);
    this.start();
  }

  remove(): void {
    this.isEnabled = false;
    this.die('stopped');
    this.place.set('stopped', true);
    this.#endUnwantedStop();
    this.machine.engine.remove(this.place);
    this.machine.writeFiles();
  }

  #takeId(): string {
    const { health, unchanged } = this.place.service;
    if (health === 'pods') return this.#fleet.kubernetes.run(this.place);
    return unchanged ? nextUnchangedIdOf(this.place) : nextIdOf(this.place);
  }

  #endUnwantedStop(): void {
    this.isForgotten = false;
    this.place.end('unwanted', 'forgotten');
  }

  #enter(phase: (typeof phases)[number]): void {
    this.place.set(phase, true);
    this.place.end(...phases.filter((each) => each !== phase));
  }

  #registerAll(life: Life): void {
    const { service, host, ids } = this.place;
    const primary = `${host}-${service.keepsPrimary ? 0 : ids.length}`;
    void this.#register(life, life.id, primary);
    life.further.register((worker, number) => void this.#register(worker, nextIdOf(this.place, number), primary));
  }

  async #registerUnchanged(worker: Worker, number: number): Promise<void> {
    while (this.#life === worker) {
      // An agent or a member that is killed leaves the request without a response.
      if (await Promise.race([registerUnchanged(this.#fleet, this, number), this.#fleet.sleep(requestMs)])) return;
      await this.#fleet.sleep(1_000);
    }
  }

  async #register(worker: Worker, id: string, primary: string): Promise<void> {
    const { service, ids } = this.place;
    const { client } = worker;
    ids.push(id);
    if (service.unchanged) return this.#registerUnchanged(worker, ids.length);
    if (service.isHosted || service.health === 'pods') return;
    const body = registrationOf(service, id, this.machine.address, this.program, primary);
    if (service.health === 'probes') {
      while (!(await client.registerQuietly(body).catch(expectRefusal))) await sleep(client.calls.facilities, 1_000);
      return;
    }
    worker.kept = await client.keepRegistered(body, { keepTrying: true, onFailure() {}, onSuperseded() {} });
  }
}
