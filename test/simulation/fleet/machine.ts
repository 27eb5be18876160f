import type { HostConfig } from '../../../src/agent/services/host.ts';
import { ManifestClient } from '../../../src/client/manifest-client.ts';
import { AgentMachine } from '../agents/agent-machine.ts';
import { SimulatedProcess } from '../process.ts';
import type { SimulatedRandom } from '../random.ts';
import { LinkTransport } from '../regions/link-transport.ts';
import { ContainerEngine, type EngineFault } from './container-engine.ts';
import type { Fleet } from './fleet.ts';
import { HostLink } from './host-link.ts';
import { connectOnHost, probeOnHost } from './probes.ts';
import { serviceFileOf } from './registrations.ts';
import type { Period } from './truth.ts';
import { defaultsOf } from './unchanged-programs.ts';
import type { Unit } from './unit.ts';

/** A running agent must know the new address of its host after this time. */
const followsWithinMs = 2_000;

export const quickRebootMs = 10_000;

/** A process that has a client of the registry. */
export interface ClientProcess {
  readonly process: SimulatedProcess;
  readonly client: ManifestClient;
}

/** A host of the fleet, with its agent, its processes and its connection to the members. */
export class Machine {
  readonly name: string;
  readonly units: Unit[] = [];
  readonly cuts: Period[] = [];
  /** The periods in which the agent may get no events from the engine. */
  readonly eventGaps: Period[] = [];
  /** The times of the boots that its agent can report. */
  readonly bootsMs: number[] = [];
  readonly agent: AgentMachine;
  readonly engine: ContainerEngine;
  address = '';
  isOn = false;
  agentRuns = false;
  readonly #fleet: Fleet;
  readonly #random: SimulatedRandom;
  readonly #link: HostLink;
  readonly #hasAgent: boolean;
  readonly #processes: SimulatedProcess[] = [];
  #addressOfAgent = '';

  constructor(fleet: Fleet, name: string, hasAgent: boolean) {
    this.name = name;
    this.#fleet = fleet;
    this.#hasAgent = hasAgent;
    this.#random = fleet.random.fork(name);
    this.#link = new HostLink(fleet.world, this.#random);
    this.#takeAddress();
    this.agent = new AgentMachine(fleet.world, this.#random, fleet.members.hosts, this.#config());
    this.engine = new ContainerEngine(fleet, this.#random.fork('engine'));
    if (fleet.day.services.some(({ health }) => health === 'container'))
      this.agent.connectToEngine = (process) => this.engine.connect(process);
    this.agent.findAddress = () => this.address;
    this.agent.probe = async ({ serviceId, kind }) => {
      const unit = this.units.find(({ place }) => place.service.label === serviceId.split(':')[0]);
      const { afterMs, result } = (kind === 'tcp' ? connectOnHost : probeOnHost)(unit?.place);
      await fleet.sleep(afterMs);
      return result;
    };
  }

  /** @param Client is `CommandClient` for the commands of operators, which see all environments */
  spawn(Client = ManifestClient): ClientProcess {
    const { world, members } = this.#fleet;
    const process = new SimulatedProcess(
      this.name,
      world,
      { rate: 1, wallOffsetMs: 0, turnMs: 0.1 },
      () => 0,
      () => {},
    );
    this.#processes.push(process);
    // Real timers round up too. A tiny rest of a delay would otherwise never move the clock.
    const after = (delayMs: number, work: () => void) => process.clock.after(Math.ceil(delayMs), work);
    const facilities = { ...process.clock, after, random: () => this.#random.fraction() };
    const transport = new LinkTransport(process, this.#link, members.hosts);
    return { process, client: new Client(transport, members.ids, { environment: facilities }) };
  }

  /** A container without a restart policy stays down after a boot. */
  powerOn(startsContainers = true): void {
    if (this.isOn) return;
    this.isOn = true;
    if (this.#hasAgent) this.bootsMs.push(this.#fleet.world.nowMs);
    for (const unit of this.units) if (!unit.isForgotten && (startsContainers || !unit.isContainer)) unit.start();
    this.startAgent();
  }

  powerOff(): void {
    this.isOn = false;
    this.agentRuns = false;
    for (const unit of this.units) unit.die('power');
    for (const process of this.#processes.splice(0)) process.kill();
    this.agent.powerOff();
    this.tellTruth();
  }

  /** Reboots without a drain. All processes stop cleanly, and this unit does not start at the boot. */
  rebootWithout(lost: Unit): void {
    const { world } = this.#fleet;
    const hasRun = lost.runs;
    for (const unit of this.units) unit.stopUnwanted();
    world.after(1_000, () => {
      this.powerOff();
      lost.isForgotten ||= hasRun && lost.isEnabled;
    });
    world.after(quickRebootMs, () => this.powerOn());
  }

  startAgent(): void {
    if (!this.isOn || this.agentRuns || !this.#hasAgent) return;
    this.agentRuns = true;
    this.#addressOfAgent = this.address;
    this.writeFiles();
    this.agent.start();
    this.tellTruth();
  }

  killAgent(): void {
    this.agentRuns = false;
    this.agent.kill();
    this.tellTruth();
  }

  hangAgent(forMs: number): void {
    this.agent.hang(forMs);
    for (const { place } of this.units.filter((unit) => unit.place.service.isHosted)) {
      const spell = place.begin('agent');
      this.#fleet.world.after(forMs, () => place.close(spell));
    }
  }

  /** Gives the host a new address. The processes that register themselves restart, and the agent keeps running. */
  move(): void {
    this.#takeAddress();
    for (const unit of this.units) if (!unit.place.service.isHosted && unit.runs) void unit.restart();
    this.tellTruth();
    const { address } = this;
    this.#fleet.world.after(followsWithinMs, () => {
      if (this.agentRuns && address === this.address) this.#addressOfAgent = address;
      this.tellTruth();
    });
  }

  /** Cuts the host from the members. Callers still reach its processes. */
  cut(forMs: number): void {
    const { world } = this.#fleet;
    this.cuts.push({ fromMs: world.nowMs, untilMs: world.nowMs + forMs });
    const update = () => {
      this.agent.isCut = this.cuts.some(({ untilMs }) => untilMs > world.nowMs);
      if (this.agent.isCut) this.#link.cut('requests', 'responses');
      else this.#link.heal();
      this.tellTruth();
    };
    update();
    world.after(forMs, update);
  }

  disturbEngine(fault: EngineFault, forMs: number): void {
    const { nowMs } = this.#fleet.world;
    this.eventGaps.push({ fromMs: nowMs, untilMs: nowMs + forMs });
    this.engine.disturb(fault, forMs);
    this.tellTruth();
    this.#fleet.world.after(forMs, () => this.tellTruth());
  }

  writeFiles(): void {
    this.agent.configure(this.#config());
  }

  /** Notes the condition of the host at each of its places. */
  tellTruth(): void {
    for (const { place, isForgotten } of this.units) {
      place.set('forgotten', isForgotten && this.agentRuns);
      place.set('cut', this.agent.isCut);
      if (!place.service.isHosted) continue;
      place.set('agent', !this.agentRuns);
      place.set('engine', place.service.health === 'container' && this.engine.has('kill-engine'));
      place.set('moved', this.#addressOfAgent !== this.address);
    }
  }

  #takeAddress(): void {
    const { addresses, nowMs } = this.#fleet.truth;
    const former = addresses.get(this.address);
    if (former) former.untilMs = nowMs;
    this.address = `10.0.0.${addresses.size + 1}`;
    addresses.set(this.address, { host: this.name, fromMs: nowMs, untilMs: Infinity });
  }

  #config(): HostConfig {
    const hosted = this.units.filter(({ place, isEnabled }) => isEnabled && place.service.health === 'agent');
    const inFiles = hosted.filter(({ place }) => !place.service.unchanged);
    return {
      ...{ nodeName: this.name, address: this.address, nodeMeta: {}, datacenter: null, tokens: {} },
      allowsScripts: false,
      serviceDefaults: this.#fleet.day.services.flatMap(defaultsOf),
      services: inFiles.map(({ place, program }) => serviceFileOf(place.service, program)),
      checks: [],
    };
  }
}
