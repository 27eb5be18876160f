import { PassThrough } from 'node:stream';
import type {
  ContainerState,
  Engine,
  EngineEvent,
  InspectedContainer,
  Labels,
  ListedContainer,
} from '../../src/agent/containers/engine.ts';

/** An engine whose containers and events a test sets. The id of a container is its name. */
export class ScriptedEngine implements Engine {
  readonly containers = new Map<string, InspectedContainer>();
  losesEvents = false;
  /** Each response is delayed until this function has resolved. The id is empty for a list. */
  beforeResponse: (id: string) => Promise<unknown> = async () => {};
  #events: PassThrough | undefined;
  #starts = 0;

  start(name: string, labels: Labels = {}, state: ContainerState = {}): void {
    this.containers.set(name, {
      ...{ Id: name, Name: `/${name}`, Config: { Labels: { 'manifest.service': name, ...labels } } },
      State: { Status: 'running', Running: true, ExitCode: 0, StartedAt: String(++this.#starts), ...state },
      NetworkSettings: {
        Ports: { '80/tcp': [{ HostIp: '0.0.0.0', HostPort: String(20_000 + (this.#starts % 10_000)) }] },
      },
    });
    this.emit(name, 'start');
  }

  die(name: string, ExitCode: number, state: ContainerState = {}, details: Labels = {}): void {
    this.change(name, { Status: 'exited', Running: false, ExitCode, ...state });
    this.containers.set(name, { ...(this.containers.get(name) as InspectedContainer), NetworkSettings: null });
    this.emit(name, 'die', { exitCode: String(ExitCode), ...details });
  }

  change(name: string, state: ContainerState): void {
    const container = this.containers.get(name) as InspectedContainer;
    this.containers.set(name, { ...container, State: { ...container.State, ...state } });
  }

  emit(ID: string, Action: string, details: Labels = {}): void {
    const Attributes = { ...this.containers.get(ID)?.Config?.Labels, ...details };
    this.send({ Type: 'container', Action, Actor: { ID, Attributes } });
  }

  send(event: EngineEvent): void {
    if (!this.losesEvents) this.#events?.write(event);
  }

  async list(): Promise<readonly ListedContainer[]> {
    const all = [...this.containers.values()];
    await this.beforeResponse('');
    return all.map(({ Id, Name, Config, State }) => ({
      Id,
      Names: [Name],
      Labels: Config?.Labels ?? null,
      State: State.Status ?? '',
    }));
  }

  async inspect(id: string): Promise<InspectedContainer | null> {
    const container = this.containers.get(id) ?? null;
    await this.beforeResponse(id);
    return container;
  }

  async events(signal: AbortSignal): Promise<AsyncIterable<EngineEvent>> {
    this.#events = new PassThrough({ objectMode: true, signal });
    return this.#events;
  }
}
