/** The follower keeps the services of a host equal to its containers. It subscribes to the events first, and then lists. */

import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import { inParallel } from '../../shared/base/in-parallel.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { Probe } from '../services/check-runner.ts';
import type { HostParts } from '../services/host.ts';
import { untilAborted } from '../services/member-calls.ts';
import { inspectWithNetwork } from './addresses.ts';
import { type ContainerHost, ContainerServices, compareSeconds } from './container-services.ts';
import type { Engine, EngineEvent, ListedContainer } from './engine.ts';
import { FollowedContainer } from './followed-container.ts';
import type { PortAccess } from './listening-test.ts';
import { mayRegister } from './plan.ts';
import { isOfPodman } from './states.ts';

export interface ContainerOptions {
  readonly engine: Engine;
  /** Whether registrator's variables count like its labels. */
  readonly readsVariables?: boolean | undefined;
  /** A container that has no check gets traffic while it runs, unless the agent has this access to its ports. */
  readonly ports?: PortAccess | undefined;
}

const patienceMs = 10_000;
const retryMs = 1_000;

/** The pause between two lists while the engine gives no events, for example because a proxy forbids them. */
const pollMs = 5_000;

/** An engine counts as silent after it has given no list for this long, so that a quick restart changes nothing. */
const silenceMs = 5_000;
const probeMs = 4_000;

/**
 * The list hides some changes, such as Podman's health status. So each list also repeats this many of the oldest
 * inspections, which keeps the work at rest small on a host with many containers.
 */
const repeatedInspections = 16;

const parallelInspections = 4;

const hasEnded = ({ State = '' }: ListedContainer): boolean =>
  ['created', 'exited', 'stopped', 'dead', 'removing', 'restarting'].includes(State);

/** A growing uptime is no change. An uptime of seconds stays in the text, because it shows a restart. */
function summaryOf({ State, Status = '', Names }: ListedContainer): string {
  return `${State} ${Status.replace(/\d+ (minutes|hours|days)/, '')} ${Names}`;
}

export class EngineFollower {
  readonly #engine: Engine;
  readonly #host: ContainerHost;
  readonly #readsVariables: boolean;
  readonly #facilities: Facilities;
  readonly #probe: Probe;
  readonly #stopping = new AbortController();
  readonly #stopped: AbortSignal = this.#stopping.signal;
  readonly #services: ContainerServices;
  readonly #followed = new Map<string, FollowedContainer>();
  readonly #requests = new Set<AbortController>();
  /** How each container was listed before its latest inspection. */
  readonly #inspectedAs = new Map<string, string>();
  /** The events identify Podman even behind a proxy that drops its headers. */
  #hasPodmanEvents = false;
  #failure: string | undefined;
  /** It is aborted when the expected list arrives. */
  #expectation: AbortController | undefined;
  #subscription: AbortController | undefined;
  /** It is aborted to compare the list before its time. */
  #pause = new AbortController();

  constructor(options: ContainerOptions, host: ContainerHost, parts: Pick<HostParts, 'facilities' | 'log' | 'probe'>) {
    const { facilities, log, probe } = parts;
    this.#probe = probe;
    this.#engine = options.engine;
    this.#host = host;
    this.#readsVariables = options.readsVariables ?? false;
    this.#facilities = facilities;
    host.stopped.addEventListener('abort', () => this.#stopping.abort());
    this.#services = new ContainerServices(
      host,
      log,
      this.#readsVariables,
      options.ports && { facilities, ports: options.ports },
    );
  }

  /** Runs until the host stops, and never rejects. */
  async run(): Promise<void> {
    this.#services.start();
    this.#stopped.addEventListener('abort', () => {
      for (const each of [this.#pause, this.#subscription, this.#expectation, ...this.#requests]) each?.abort();
      for (const container of this.#followed.values()) container.release();
      this.#services.stop();
    });
    while (!this.#stopped.aborted) {
      if (!this.#expectation) void this.#expectList();
      this.#pause = new AbortController();
      try {
        if (!this.#subscription) await this.#subscribe().catch(() => {});
        await this.#compare();
        this.#services.noteCompared();
        const pauseMs = this.#subscription ? compareSeconds * 1_000 : pollMs;
        await sleep(this.#facilities, pauseMs - retryMs, this.#pause.signal);
      } catch (error) {
        if (this.#stopped.aborted) return;
        // The connection of the events may be dead without having been closed.
        this.#subscription?.abort();
        this.#subscription = undefined;
        this.#failure = errorText(error);
      }
      await sleep(this.#facilities, retryMs, this.#stopped);
    }
  }

  /** Stops following and deregisters all containers, because they end with the machine, possibly after the agent. */
  noteShutdown(): Promise<void> {
    this.#stopping.abort();
    return this.#services.endAll();
  }

  async #expectList(): Promise<void> {
    this.#expectation = new AbortController();
    const { signal } = this.#expectation;
    await sleep(this.#facilities, silenceMs, signal);
    while (!signal.aborted) {
      this.#inspectedAs.clear();
      this.#services.noteSilence(this.#failure ?? `It has sent no list for ${silenceMs / 1_000} s.`);
      await this.#services.probeDoubted(this.#probe, signal);
      await sleep(this.#facilities, probeMs, signal);
    }
  }

  async #subscribe(): Promise<void> {
    const subscription = new AbortController();
    const events = await this.#ask((signal) => this.#engine.events(signal), subscription);
    this.#subscription = subscription;
    this.#inspectedAs.clear();
    const onEnd = () => {
      subscription.abort();
      if (this.#subscription !== subscription) return;
      this.#subscription = undefined;
      this.#pause.abort();
    };
    this.#read(events, subscription.signal).then(onEnd, onEnd);
  }

  async #read(events: AsyncIterable<EngineEvent>, signal: AbortSignal): Promise<void> {
    for await (const event of events) {
      if (signal.aborted || this.#stopped.aborted) return;
      const { ID: id, Attributes: labels } = event.Actor ?? {};
      if (event.Type === 'network') this.#followNetworkChange(event);
      if (!id || (event.Type ?? 'container') !== 'container') continue;
      this.#hasPodmanEvents ||= isOfPodman(event);
      // An engine need not send the labels with its events.
      const matters = this.#followed.has(id) || event.Action === 'start' || mayRegister(labels, this.#readsVariables);
      this.#inspectedAs.delete(id);
      if (matters) this.#container(id).take(event);
    }
  }

  /** Docker names the container in an attribute of the network's event. In Podman's event, the container is the actor. */
  #followNetworkChange(event: EngineEvent): void {
    const id = event.Actor?.Attributes?.container ?? event.Actor?.ID ?? '';
    // A container also joins its networks before it starts, and its own event follows then.
    if (this.#services.containerIds.includes(id)) this.#container(id).take(event);
  }

  /** The list only says which containers to inspect, so an old list can neither revive nor remove one. */
  async #compare(): Promise<void> {
    const listed = (await this.#list()).filter(({ Labels }) => mayRegister(Labels, this.#readsVariables));
    // The names of all containers must be known before any dependency is translated.
    await inParallel(
      listed.filter(({ Id }) => !this.#followed.has(Id)),
      parallelInspections,
      async ({ Id, Names, Labels = null }) => {
        const source = this.#readsVariables
          ? await this.#inspect(Id).catch(() => null)
          : { Name: Names?.[0] ?? '', Config: { Labels } };
        if (source) this.#services.learn(source);
        this.#container(Id);
      },
    );
    const running = new Map(
      listed
        .filter((each) => !hasEnded(each))
        .map((each) => [each.Id, `${summaryOf(each)} ${this.#host.node.address}`]),
    );
    for (const id of [...this.#inspectedAs.keys()].slice(0, repeatedInspections)) this.#inspectedAs.delete(id);
    const changed = [...running.keys()].filter((id) => this.#inspectedAs.get(id) !== running.get(id));
    // Those that have ended come first, because they still get traffic.
    const ended = this.#services.containerIds.filter((id) => !running.has(id));
    await inParallel([...ended, ...changed], parallelInspections, (id) => {
      this.#inspectedAs.set(id, running.get(id) ?? '');
      return this.#look(id);
    });
    const kept = new Set([...listed.map(({ Id }) => Id), ...this.#services.containerIds]);
    for (const [id, container] of this.#followed) {
      if (kept.has(id) || container.isBusy) continue;
      container.release();
      this.#followed.delete(id);
    }
  }

  /** If an inspection fails, a new list shows whether the engine has failed, or only this container is odd. */
  async #look(id: string): Promise<void> {
    const container = this.#container(id);
    try {
      await container.look();
    } catch (error) {
      this.#inspectedAs.delete(id);
      const { version } = container;
      const listed = (await this.#list()).find(({ Id }) => Id === id);
      if (version !== container.version) return;
      if (!listed || hasEnded(listed)) container.end();
      else this.#services.noteUnreadable(listed, errorText(error));
    }
  }

  #container(id: string): FollowedContainer {
    const container =
      this.#followed.get(id) ??
      new FollowedContainer(id, {
        facilities: this.#facilities,
        services: this.#services,
        stopped: this.#stopped,
        inspect: (each) => this.#inspect(each),
        hidesStops: () => this.#engine.isPodman || this.#hasPodmanEvents,
        onFailure: () => this.#pause.abort(),
      });
    this.#followed.set(id, container);
    return container;
  }

  async #list(): Promise<readonly ListedContainer[]> {
    const listed = await this.#ask((signal) => this.#engine.list(signal));
    this.#expectation?.abort();
    this.#expectation = undefined;
    this.#failure = undefined;
    this.#services.endSilence();
    return listed;
  }

  #inspect(id: string): ReturnType<Engine['inspect']> {
    return this.#ask((signal) => inspectWithNetwork(this.#engine, id, signal));
  }

  async #ask<T>(send: (signal: AbortSignal) => Promise<T>, request = new AbortController()): Promise<T> {
    this.#stopped.throwIfAborted();
    const response = send(request.signal);
    const cancel = this.#facilities.after(patienceMs, () => request.abort());
    this.#requests.add(request);
    await untilAborted(response, request.signal);
    this.#requests.delete(request);
    cancel();
    if (request.signal.aborted) throw new Error(`The engine has not responded within ${patienceMs / 1_000} s.`);
    return response;
  }
}
