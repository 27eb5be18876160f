import type { Facilities } from '../../client/calls/facilities.ts';
import { isCrashReason, readReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import type { ContainerServices } from './container-services.ts';
import type { ContainerState, EngineEvent, InspectedContainer } from './engine.ts';
import { exitCodeIn, isAlive, killedCode, reasonOfEnd, signalName, stopSignalOf } from './states.ts';

/**
 * No event says how long `docker stop --time` waits. So a stop can take this long, or the container's own time if that is
 * longer. A container that still runs afterwards has ignored the signal, and is registered again.
 */
const longStopSeconds = 300;
const killingMs = 2_000;

/** A container can survive the kill of one of its processes, so a lack of memory explains only an end within this time. */
const memoryMs = 10_000;

/** A killed container waits this long for the inspection that shows whether it lacked memory. */
const inspectionMs = 500;

/** After these events, an inspection shows the new state. */
const changes =
  /^(create|start|restart|stop|die|died|pause|unpause|rename|destroy|remove|health_status|connect|disconnect)\b/;

export interface ContainerParts {
  readonly facilities: Facilities;
  readonly services: ContainerServices;
  readonly stopped: AbortSignal;
  hidesStops(): boolean;
  inspect(id: string): Promise<InspectedContainer | null>;
  /** An inspection that an event has caused has failed. */
  onFailure(): void;
}

/** What is known about a container between one start and its end. */
interface Run {
  startedAt?: string | undefined;
  /** An event has shown the start, but no inspection has shown the container running. */
  isUnseen?: boolean;
  askedToStopAtMs?: number;
  signalledAtMs?: number;
  lackedMemoryAtMs?: number;
  exitCode?: number | undefined;
  /** The container stays unregistered while it shuts down. */
  isStopping?: boolean;
}

/** Follows one container. Only a current inspection registers it, and events make its end known sooner and explain it. */
export class FollowedContainer {
  /** Counts the events that make an earlier response of the engine useless. */
  version = 0;
  readonly #id: string;
  readonly #parts: ContainerParts;
  #run: Run = {};
  #stopSignal = 'SIGTERM';
  #stopMs = longStopSeconds * 1_000 + killingMs;
  /** The reason of a crash that has ended an unseen run. */
  #unrecorded: string | undefined;
  #looking: Promise<void> | undefined;
  #cancelTimer = () => {};

  constructor(id: string, parts: ContainerParts) {
    this.#id = id;
    this.#parts = parts;
  }

  get isBusy(): boolean {
    return this.#looking !== undefined;
  }

  take(event: EngineEvent): void {
    const { Action: action = '', Actor } = event;
    const nowMs = this.#parts.facilities.monotonicMs();
    const signal = Actor?.Attributes?.signal;
    if (action === 'kill' && signal && signalName(signal) === this.#stopSignal) this.#beginStop(nowMs);
    else if (action === 'kill') this.#run.signalledAtMs = nowMs;
    else if (action === 'oom') this.#run.lackedMemoryAtMs = nowMs;
    else if (action === 'stop') this.#run.askedToStopAtMs = nowMs;
    else if (action === 'die' || action === 'died') this.#die(exitCodeIn(event));
    else if (action === 'start') this.#beginRun({ isUnseen: !this.#parts.services.containerIds.includes(this.#id) });
    if (!changes.test(action)) return;
    this.version++;
    this.look().catch(this.#parts.onFailure);
  }

  /** Inspects the container, and brings its services up to date. @throws the error of the engine */
  look(): Promise<void> {
    this.#looking ??= this.#inspect();
    return this.#looking;
  }

  /** Removes the services of the container. */
  end(state?: ContainerState): void {
    const reason = this.#reason(state);
    if (this.#run.isUnseen && isCrashReason(readReason(reason))) this.#unrecorded = reason;
    this.#parts.services.end(this.#id, reason, state?.StartedAt);
    this.#run = {};
    this.#cancelTimer();
  }

  release(): void {
    this.#cancelTimer();
  }

  async #inspect(): Promise<void> {
    try {
      for (;;) {
        const { version } = this;
        const container = await this.#parts.inspect(this.#id);
        if (this.#parts.stopped.aborted) return;
        if (version !== this.version) continue;
        // If the container runs again, its earlier crash must be recorded first.
        if (!container || !this.#unrecorded) this.#apply(container);
        const reason = this.#unrecorded;
        this.#unrecorded = undefined;
        if (!container || !reason) return;
        await this.#parts.services.recordCrash(container, reason);
      }
    } finally {
      this.#looking = undefined;
    }
  }

  #apply(container: InspectedContainer | null): void {
    if (container) {
      this.#stopSignal = stopSignalOf(container);
      this.#stopMs = Math.max(container.Config?.StopTimeout ?? 0, longStopSeconds) * 1_000 + killingMs;
      this.#parts.services.learn(container);
    }
    if (!container || !isAlive(container.State)) {
      this.end(container?.State);
      return;
    }
    const { StartedAt } = container.State;
    if (this.#run.exitCode !== undefined || (this.#run.startedAt ?? StartedAt) !== StartedAt) this.#beginRun();
    this.#run.startedAt = StartedAt;
    this.#run.isUnseen = false;
    if (!this.#run.isStopping && !this.#unrecorded) this.#parts.services.put(container);
  }

  #beginRun(run: Run = {}): void {
    if (this.#run.exitCode !== undefined) this.end();
    this.#run = run;
    this.#cancelTimer();
  }

  /** The services are deregistered at once, because a failing check would make a planned stop look like a failure. */
  #beginStop(nowMs: number): void {
    this.#run = { startedAt: this.#run.startedAt, askedToStopAtMs: nowMs, isStopping: true };
    this.#parts.services.end(this.#id, this.#reason());
    this.#after(this.#stopMs, () => {
      this.#run.isStopping = false;
      this.look().catch(this.#parts.onFailure);
    });
  }

  #die(code: number | undefined): void {
    this.#run.exitCode = code;
    if (code !== undefined && code !== killedCode) this.end();
    else this.#after(inspectionMs, () => this.end());
  }

  #reason(state?: ContainerState): string {
    const { exitCode, askedToStopAtMs, signalledAtMs, lackedMemoryAtMs } = this.#run;
    const isWithin = (atMs: number | undefined, durationMs: number) =>
      atMs !== undefined && this.#parts.facilities.monotonicMs() - atMs < durationMs;
    const wasAskedToStop = isWithin(askedToStopAtMs, this.#stopMs);
    const wasSignalled = isWithin(signalledAtMs, killingMs);
    const lackedMemory = isWithin(lackedMemoryAtMs, memoryMs);
    const hidesStops = this.#parts.hidesStops();
    return reasonOfEnd({ exitCode, hidesStops, wasAskedToStop, wasSignalled, lackedMemory }, state, this.#stopSignal);
  }

  #after(delayMs: number, callback: () => void): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#parts.facilities.after(delayMs, callback);
  }
}
