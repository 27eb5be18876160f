import { EventEmitter, on } from 'node:events';
import type { Engine, EngineEvent } from '../../../src/agent/containers/engine.ts';
import { epochMs, type SimulatedProcess } from '../process.ts';
import type { SimulatedRandom } from '../random.ts';
import { Container, type Emit } from './container.ts';
import type { Fleet } from './fleet.ts';
import { labelsOf } from './registrations.ts';
import type { Ending, Place, Program } from './truth.ts';

/** Events take a fixed time, which keeps their order. A response can take longer, so that events overtake it. */
const eventMs = 2;
const slowestResponseMs = 40;

/**
 * - `lose-events`: the streams stay open, and each event is lost with a chance of two in three.
 * - `break-events`: the streams break, and so does each new one, without having delivered an event.
 * - `kill-engine`: the engine refuses connections, and its containers keep running, as with `live-restore`.
 */
export type EngineFault = 'lose-events' | 'break-events' | 'kill-engine';

/** The Docker engine of one host. It has a container for each place whose service runs in containers. */
export class ContainerEngine {
  readonly #fleet: Fleet;
  readonly #random: SimulatedRandom;
  readonly #containers = new Map<Place, Container>();
  readonly #streams = new Set<(event: EngineEvent | Error) => void>();
  readonly #faultsUntilMs = new Map<EngineFault, number>();

  constructor(fleet: Fleet, random: SimulatedRandom) {
    this.#fleet = fleet;
    this.#random = random;
  }

  /** Does what `docker compose up` does: it recreates the container if its image has changed, and starts it. */
  up(place: Place, program: Program): void {
    if (this.#containers.get(place)?.program.version !== program.version) this.remove(place);
    (this.#containers.get(place) ?? this.#create(place, program)).start();
  }

  end(place: Place, how: Ending): void {
    this.#containers.get(place)?.end(how);
  }

  remove(place: Place): void {
    this.#containers.get(place)?.emit('destroy');
    this.#containers.delete(place);
  }

  disturb(fault: EngineFault, forMs: number): void {
    this.#faultsUntilMs.set(fault, Math.max(this.#faultsUntilMs.get(fault) ?? 0, this.#fleet.world.nowMs + forMs));
    if (fault !== 'lose-events') this.#breakStreams();
  }

  has(fault: EngineFault): boolean {
    return this.#fleet.world.nowMs < (this.#faultsUntilMs.get(fault) ?? 0);
  }

  /** Returns the engine as this process of an agent sees it. */
  connect(agent: SimulatedProcess): Engine {
    const all = () => [...this.#containers.values()];
    const respond = <T>(read: () => T) =>
      new Promise<T>((resolve, reject) => {
        if (this.has('kill-engine')) return void agent.clock.after(1, () => reject(new Error('connection refused')));
        const response = read();
        agent.clock.after(this.#random.between(1, slowestResponseMs), () => resolve(response));
      });
    const find = (id: string) => all().find((each) => each.id === id);
    return {
      list: () => respond(() => all().map((each) => each.listed())),
      inspect: (id) => respond(() => find(id)?.inspected() ?? null),
      events: (signal) => respond(() => this.#subscribe(agent, signal)),
    };
  }

  #create(place: Place, program: Program): Container {
    const ID = this.#random.hex(64);
    const emit: Emit = (Action, Attributes = {}) => {
      if (this.has('lose-events') && this.#random.chance(2 / 3)) return;
      const wallMs = epochMs + this.#fleet.world.nowMs;
      const times = { time: Math.floor(wallMs / 1_000), timeNano: wallMs * 1e6 };
      for (const send of this.#streams) send({ Type: 'container', Action, Actor: { ID, Attributes }, ...times });
    };
    const container = new Container(this.#fleet, place, program, ID, labelsOf(place, this.#fleet.day), emit);
    this.#containers.set(place, container);
    container.emit('create');
    return container;
  }

  #subscribe(agent: SimulatedProcess, signal: AbortSignal): AsyncIterable<EngineEvent> {
    const socket = new EventEmitter();
    const arrivals = on(socket, 'data', { signal });
    this.#streams.add((event) => agent.clock.after(eventMs, () => socket.emit('data', event)));
    if (this.has('break-events')) this.#breakStreams();
    return (async function* () {
      for await (const [event] of arrivals) {
        if (event instanceof Error) throw event;
        yield event;
      }
    })();
  }

  #breakStreams(): void {
    for (const send of this.#streams) send(new Error('connection reset'));
    this.#streams.clear();
  }
}
