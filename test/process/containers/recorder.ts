import { writeFileSync } from 'node:fs';
import type { EngineEvent } from '../../../src/agent/containers/engine.ts';
import { SocketEngine } from '../../../src/agent/containers/socket-engine.ts';
import type { RecordedLine } from '../../agent/containers/recording.ts';

/** A recording has only these keys, so that it is small and has no paths of the machine. */
const keys = [
  ...['event', 'id', 'inspected', 'list', 'step', 'answering'],
  ...['Type', 'Action', 'Actor', 'ID', 'Attributes', 'name', 'signal', 'exitCode', 'containerExitCode', 'timeNano'],
  ...['Id', 'Name', 'Names', 'RestartCount', 'State', 'Status', 'Running', 'Paused', 'Restarting', 'OOMKilled'],
  ...['ExitCode', 'StartedAt', 'FinishedAt', 'Health', 'Config', 'Image', 'StopSignal', 'StopTimeout', 'ExposedPorts'],
  ...['HostConfig', 'NetworkMode', 'NetworkSettings', 'Ports', '8080/tcp', 'HostIp', 'HostPort'],
  ...['Labels', 'manifest.service', ...['project', 'service', 'depends_on'].map((key) => `com.docker.compose.${key}`)],
];

const textOf = (line: RecordedLine): string => JSON.stringify(line, keys).replace(/([\da-f]{12})[\da-f]{52}/g, '$1');

/** Records the events of an engine, each after the state that an inspection found when the event arrived. */
export class Recorder {
  readonly #engine: SocketEngine;
  readonly #ended = new AbortController();
  readonly #lines: string[] = [];
  readonly #inspections = new Map<string, string>();
  #failure: unknown;

  constructor(socket: string) {
    this.#engine = new SocketEngine(socket);
  }

  async start(): Promise<this> {
    this.#follow(await this.#engine.events(this.#ended.signal)).catch((error: unknown) => {
      this.#failure = error;
    });
    return this;
  }

  async endStep(step: string, answering: readonly string[]): Promise<void> {
    if (this.#failure) throw this.#failure;
    const list = await this.#engine.list(this.#ended.signal);
    this.#lines.push(textOf({ list }), textOf({ step, answering }));
  }

  save(path: string): void {
    this.#ended.abort();
    writeFileSync(path, `${this.#lines.join('\n')}\n`);
  }

  async #follow(events: AsyncIterable<EngineEvent>): Promise<void> {
    for await (const event of events) {
      const id = event.Actor?.ID ?? '';
      const inspected = await this.#engine.inspect(id, this.#ended.signal).catch(() => 'failed' as const);
      const text = textOf({ id, inspected });
      if (text !== this.#inspections.get(id)) this.#lines.push(text);
      this.#inspections.set(id, text);
      this.#lines.push(textOf({ event }));
    }
  }
}
