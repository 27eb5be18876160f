import type { InspectedContainer, Labels, ListedContainer } from '../../../src/agent/containers/engine.ts';
import { epochMs } from '../process.ts';
import { checkPace } from './bounds.ts';
import type { Fleet } from './fleet.ts';
import { probeOnHost } from './probes.ts';
import type { Ending, Place, Program } from './truth.ts';

/** A failed check does not count during this time, unless a check has passed before. */
const startPeriodMs = 60_000;

const innerPort = '8080/tcp';

/** The exit code alone does not tell a lack of memory from a kill, or a requested stop from a crash. */
const exitCodes: Readonly<Record<Ending, number>> = { crashed: 1, killed: 137, memory: 137, stopped: 143, power: 255 };

export type Emit = (action: string, details?: Labels) => void;

/** One container with a `HEALTHCHECK`, as Docker describes it. A restart keeps it, and a new program replaces it. */
export class Container {
  readonly id: string;
  readonly program: Program;
  readonly emit: Emit;
  readonly #fleet: Fleet;
  readonly #place: Place;
  readonly #labels: Labels;
  #startedMs = 0;
  #finishedMs: number | null = null;
  #ending: Ending | null = null;
  #health: 'starting' | 'healthy' | 'unhealthy' = 'starting';
  #log: { ExitCode: number; Output: string }[] = [];
  #cancelCheck: () => void = () => {};

  constructor(fleet: Fleet, place: Place, program: Program, id: string, labels: Labels, emit: Emit) {
    this.#fleet = fleet;
    this.#place = place;
    this.program = program;
    this.id = id;
    this.#labels = labels;
    this.emit = (action, details) => emit(action, { ...labels, name: place.service.label, ...details });
  }

  start(): void {
    this.#startedMs = this.#fleet.world.nowMs;
    this.#ending = null;
    this.#health = 'starting';
    this.emit('start');
    this.#checkLater();
  }

  end(how: Ending): void {
    this.#cancelCheck();
    this.#finishedMs = this.#fleet.world.nowMs;
    this.#ending = how;
    this.#health = 'unhealthy';
    if (how === 'power') return;
    if (how === 'memory') this.emit('oom');
    if (how === 'stopped') this.emit('kill', { signal: '15' });
    this.emit('die', { exitCode: String(exitCodes[how]) });
    if (how === 'stopped') this.emit('stop');
  }

  listed(): ListedContainer {
    const { Id, Name, State } = this.inspected();
    const seconds = Math.floor((this.#fleet.world.nowMs - Math.max(this.#startedMs, this.#finishedMs ?? 0)) / 1_000);
    const health = this.#health === 'starting' ? 'health: starting' : this.#health;
    const Status = this.#ending
      ? `Exited (${State.ExitCode}) ${seconds} seconds ago`
      : `Up ${seconds} seconds (${health})`;
    return { Id, Names: [Name], Labels: this.#labels, State: this.#ending ? 'exited' : 'running', Status };
  }

  inspected(): InspectedContainer {
    const { label, name, port } = this.#place.service;
    const ending = this.#ending;
    const bindings = ['0.0.0.0', '::'].map((HostIp) => ({ HostIp, HostPort: String(port) }));
    return {
      Id: this.id,
      Name: `/${label}`,
      State: {
        Status: ending ? 'exited' : 'running',
        Running: !ending,
        Paused: false,
        Restarting: false,
        OOMKilled: ending === 'memory',
        ExitCode: ending ? exitCodes[ending] : 0,
        StartedAt: timestampOf(this.#startedMs),
        FinishedAt: this.#finishedMs === null ? '0001-01-01T00:00:00Z' : timestampOf(this.#finishedMs),
        Health: { Status: this.#health, Log: this.#log },
      },
      Config: {
        Image: `${name}:${this.program.version}`,
        Labels: this.#labels,
        Env: null,
        ExposedPorts: { [innerPort]: {} },
      },
      HostConfig: { NetworkMode: 'fleet_default' },
      NetworkSettings: {
        Ports: ending ? {} : { [innerPort]: bindings },
        Networks: { fleet_default: { IPAddress: ending ? '' : '172.18.0.2' } },
      },
    };
  }

  #checkLater(): void {
    const { world } = this.#fleet;
    this.#cancelCheck = world.after(checkPace.interval * 1_000, () => {
      const { afterMs, result } = probeOnHost(this.#place);
      this.#cancelCheck = world.after(afterMs, () => {
        this.#noteCheck(result.status === 'passing', result.output);
        this.#checkLater();
      });
    });
  }

  #noteCheck(hasPassed: boolean, output: string): void {
    this.#log = [...this.#log.slice(-4), { ExitCode: hasPassed ? 0 : 1, Output: `${output}\n` }];
    const mayFail = this.#health === 'starting' && this.#fleet.world.nowMs < this.#startedMs + startPeriodMs;
    const health = hasPassed ? 'healthy' : 'unhealthy';
    if (health === this.#health || (mayFail && !hasPassed)) return;
    this.#health = health;
    this.emit(`health_status: ${health}`);
  }
}

const timestampOf = (atMs: number): string => new Date(epochMs + atMs).toISOString();
