/** Plays servers whose processes are killed and return with new ids, between drains and safe restarts. */

import { registration } from '../../harness/machine-driver.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { Stage, service } from './stage.ts';

const beatSeconds = 5;
const unhealthySeconds = 15;
const removedSeconds = 37;

/** A dead id passes the probe at the address of its successor, and only its heartbeats show that it has died. */
const checks = [
  { id: 'http', type: 'http', target: 'http://192.0.2.1/health', interval: beatSeconds, timeout: 2 },
  { id: 'ttl', type: 'ttl', target: '', interval: beatSeconds, timeout: 2 },
] as const;

const kills = ['kill', 'kill-worker'] as const;

/** Every dead id has expired by this second, and every drain has ended. */
export const quietSecond = 100;

interface Process {
  readonly id: string;
  readonly host: number;
  readonly startSecond: number;
  beatSecond: number;
  isAlive: boolean;
}

export class KilledServers extends Stage {
  /** The number of processes, which no act changes. */
  readonly size: number;
  /** A failing test shows this description of the seed. */
  readonly acts: string[] = [];
  readonly #random: SimulatedRandom;
  readonly #workers: number;
  readonly #hasCheck: boolean;
  readonly #processes: Process[] = [];
  /** Each start of a server gives its workers another parent. */
  readonly #parents = new Map<number, string>();
  readonly #steps: { readonly second: number; readonly run: () => void }[] = [];
  #second = -beatSeconds;

  constructor(seed: number) {
    super();
    const random = new SimulatedRandom(`killed servers ${seed}`);
    const hosts = random.pick([3, 4]);
    this.#random = random;
    this.#workers = random.pick([1, 2, 2, 3]);
    this.#hasCheck = random.chance(0.5);
    this.size = hosts * this.#workers;
    this.acts.push(`${hosts} hosts, ${this.#workers} workers, check: ${this.#hasCheck}`);
    for (let host = 0; host < hosts; host++) this.#startServer(host);
    for (const { id } of this.#hasCheck ? this.#processes : []) this.report(`${service}/${id}`, 'passing');
    for (const { id } of this.#processes) this.beat(`${service}/${id}`);
    this.wait(3_600);
    // The first server always serves. After a gap, the service would begin again, and count each id at once.
    for (let host = 1; host < hosts; host++) this.#plan(host);
  }

  /** Plays one second. */
  step(): void {
    this.pass(1_000);
    this.#second++;
    for (const { second, run } of this.#steps) if (second === this.#second) run();
    for (const process of this.#processes.filter((each) => this.#isListed(each))) this.#observe(process);
  }

  #plan(host: number): void {
    const random = this.#random;
    let second = random.integer(10);
    let drainedUntil = -1;
    for (let left = random.integer(4); left > 0; left--) {
      const act = random.pick(second > drainedUntil ? [...kills, 'drain', 'restart'] : kills);
      this.acts.push(`${second}s ${act} h${host}`);
      const after = (seconds: number, run: () => void): void =>
        void this.#steps.push({ second: second + seconds, run });
      if (act === 'kill-worker') after(0, () => this.#replaceWorker(host));
      if (act === 'kill') {
        after(0, () => this.#endServer(host, false));
        after(1, () => this.#startServer(host));
      }
      if (act === 'drain') {
        const drainSeconds = random.pick([10, 30]);
        after(0, () => this.drain(`${service}/${this.#living(host)[0]?.id}`));
        after(drainSeconds, () => this.#undrain(host));
        drainedUntil = second + drainSeconds;
      }
      if (act === 'restart') {
        const run = { id: `run-${host}-${second}` };
        after(0, () => this.#setRestart(host, true, run));
        after(5, () => this.#endServer(host, true));
        after(6, () => this.#startServer(host));
        after(10, () => this.#setRestart(host, false, run));
        second += 10;
      }
      second += 3 + random.integer(6);
    }
  }

  #observe(process: Process): void {
    const name = `${service}/${process.id}`;
    const age = this.#second - process.startSecond;
    const silence = this.#second - process.beatSecond;
    const isServerUp = this.#living(process.host).length > 0;
    if (this.#hasCheck && age % beatSeconds === 1) this.report(name, isServerUp ? 'passing' : 'critical');
    if (process.isAlive && age % beatSeconds === 3) {
      process.beatSecond = this.#second;
      this.beat(name);
    } else if (silence === unhealthySeconds) this.lapse(name);
    else if (silence === removedSeconds) this.lapse(name, 'removed');
  }

  #isListed({ id }: Process): boolean {
    return this.state.catalog.find(service, id) !== undefined;
  }

  #living(host: number): Process[] {
    return this.#processes.filter((each) => each.host === host && each.isAlive);
  }

  #startProcess(host: number): void {
    const id = `h${host}-${this.#processes.length}`;
    this.#processes.push({ id, host, startSecond: this.#second, beatSecond: this.#second, isAlive: true });
    const parent = this.#workers > 1 ? { manifest_server: this.#parents.get(host) ?? '' } : {};
    const own = { interfaces: { REST: `http://h${host}:80` }, ...(this.#hasCheck && { checks }) };
    this.apply({
      type: 'register',
      registration: { ...registration(service, id, parent), ...own },
      validateDependencies: false,
    });
  }

  #startServer(host: number): void {
    this.#parents.set(host, `parent-${this.#processes.length}`);
    for (let worker = 0; worker < this.#workers; worker++) this.#startProcess(host);
  }

  #endServer(host: number, deregisters: boolean): void {
    for (const process of this.#living(host)) {
      process.isAlive = false;
      if (deregisters) this.stop(`${service}/${process.id}`, 'stopped by SIGTERM');
    }
  }

  #replaceWorker(host: number): void {
    this.#random.pick(this.#living(host)).isAlive = false;
    this.#startProcess(host);
  }

  #undrain(host: number): void {
    for (const { id } of this.#processes.filter((each) => each.host === host && this.#isListed(each)))
      this.drain(`${service}/${id}`, false);
  }

  #setRestart(host: number, draining: boolean, run: { readonly id: string }): void {
    const id = this.#living(host)[0]?.id ?? '';
    this.apply({ type: 'set-maintenance', name: service, id, draining, restart: true, force: true, run });
  }
}
