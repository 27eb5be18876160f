import { SimulatedRandom } from '../random.ts';
import { SimulatedWorld } from '../world.ts';
import type { Day, Service } from './day.ts';
import { noteGraces } from './graces.ts';
import { Kubernetes } from './kubernetes.ts';
import { Machine } from './machine.ts';
import { Members } from './members.ts';
import { Story } from './story.ts';
import { Place, type Program, Truth } from './truth.ts';
import { Unit } from './unit.ts';

export const firstProgram: Program = { version: '1.0.0', startMs: 1_000, livesMs: Infinity };

/** The members, hosts and processes of one day. Its chance has a fixed seed, so the text of a day decides everything. */
export class Fleet {
  readonly world = new SimulatedWorld(null);
  readonly random = new SimulatedRandom('fleet');
  readonly truth = new Truth(this.world);
  readonly story = new Story(this.world);
  readonly kubernetes = new Kubernetes(this);
  readonly day: Day;
  readonly members: Members;
  readonly machines: readonly Machine[];
  /** The operators' own machine, which nothing cuts from the members. */
  readonly desk: Machine;

  constructor(day: Day) {
    this.day = day;
    this.members = new Members(this.world, this.random.fork('members'), this.truth, day);
    const hasAgents = day.services.some(({ isHosted }) => isHosted);
    this.machines = day.hosts.map((name) => new Machine(this, name, hasAgents));
    this.desk = new Machine(this, 'desk', false);
  }

  start(): void {
    if (this.day.graceSeconds > 0) noteGraces(this);
    for (const machine of [...this.machines, this.desk]) machine.powerOn();
    this.kubernetes.startSync();
    for (const service of this.day.services) {
      for (const machine of this.machinesOf(service.hosts)) this.add(service, machine, firstProgram);
    }
  }

  /** Begins to run a service on a host, unless the host is off or has had the service before. */
  add(service: Service, machine: Machine, program: Program): void {
    if (!machine.isOn || machine.units.some(({ place }) => place.service === service)) return;
    const unit = new Unit(this, machine, new Place(this.truth, service, machine.name), program);
    this.truth.places.push(unit.place);
    machine.units.push(unit);
    unit.install(program);
    unit.start();
    machine.tellTruth();
  }

  machinesOf(names: readonly string[]): Machine[] {
    return this.machines.filter(({ name }) => names.includes(name));
  }

  sleep(forMs: number): Promise<void> {
    return new Promise((resolve) => this.world.after(forMs, resolve));
  }

  every(intervalMs: number, work: () => unknown): void {
    this.world.after(intervalMs, () => {
      this.every(intervalMs, work);
      work();
    });
  }
}
