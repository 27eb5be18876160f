/** Reads what has changed around a problem: in the service, in its dependencies and callers, and on its hosts. */

import { append } from '../../../shared/base/groups.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import type { StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import { addressOf } from '../../../shared/replicated/drains/addresses.ts';
import { endpointsOf } from '../../../shared/replicated/endpoints.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { agentService, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { reaches } from '../reach.ts';
import { CallTrail } from './call-trail.ts';
import { type Change, findingChanges } from './changes.ts';
import { dependenciesOf, maxDependencies } from './dependencies.ts';
import type { Walk } from './event-reader.ts';
import type { Sources } from './investigation.ts';

/** The limits of one walk. Each service has its own, so that a crash loop cannot hide the changes of other services. */
const maxEvents = 2_500;
const budgetOfWalk = 30;
/** With more hosts, parsing an address is cheaper than searching it for each of them. */
const maxComparedHosts = 30;

/** How much all walks together may read from the archive. */
const totalBudget = 200;

export interface Problem {
  readonly service: string;
  readonly environment: Environment | undefined;
  /** The services whose calls to this service fail. */
  readonly callers: readonly string[];
  /** The changes between these times count. */
  readonly fromMs: number;
  readonly untilMs: number;
  readonly beganMs: number;
}

export class RelatedChanges {
  readonly changes: Change[] = [];
  /** The registrations of the services that depend on this one, or that share its nodes or its addresses. */
  readonly ofNeighbours: Change[] = [];
  /** This becomes false when a walk ends at a limit. */
  isComplete = true;
  readonly #sources: Sources;
  readonly #problem: Problem;
  /** The nodes, hosts and addresses of the service's instances. */
  readonly #places = new Set<unknown>();
  /** An address can be one of those places only if it contains one of these hosts. An IPv6 address has many spellings. */
  readonly #hosts = new Set(['[']);
  #beganRevision = 0;
  #budgetLeft = totalBudget;

  constructor(sources: Sources, problem: Problem) {
    this.#sources = sources;
    this.#problem = problem;
  }

  async read(): Promise<this> {
    const trail = new CallTrail(this.#sources, new Map());
    const { reader } = this.#sources;
    const { service, environment, callers, fromMs, beganMs } = this.#problem;
    this.#beganRevision = await reader.revisionAt(beganMs);
    const needed = new Set([service]);
    for (const name of needed) {
      const { changes, declared } = await reader.run(this.#examining(name, await this.#readEvents(name)));
      this.changes.push(...changes);
      for (const each of [...(await reader.run(trail.findingCalled(name, environment, fromMs))), ...declared])
        if (needed.size <= maxDependencies) needed.add(each);
    }
    const others = new Set([...callers, agentService].filter((name) => !needed.has(name)));
    for (const name of others)
      this.changes.push(...(await reader.run(this.#examining(name, await this.#readEvents(name)))).changes);
    await reader.run(this.#addingNeighbours(await this.#readEvents(), new Set([...needed, ...others])));
    return this;
  }

  /** Both walks start at the beginning of the problem, so that their limits cut off only the changes far from it. */
  async #readEvents(service?: string): Promise<RegistryEvent[]> {
    const [{ fromMs, untilMs }, from] = [this.#problem, this.#beganRevision];
    const before = await this.#walk({ service, from, direction: -1, limitMs: fromMs });
    const during = await this.#walk({ service, from: from + 1, direction: 1, limitMs: untilMs });
    return [...before.toReversed(), ...during].filter(({ atMs }) => fromMs < atMs && atMs <= untilMs);
  }

  async #walk(walk: Omit<Walk, 'budget'>): Promise<readonly RegistryEvent[]> {
    // The walks through all services come last, so they can use what is left.
    const granted = Math.min(walk.service === undefined ? totalBudget : budgetOfWalk, this.#budgetLeft);
    const budget = { left: granted };
    const { events, isComplete } = await this.#sources.reader.read({ ...walk, budget }, maxEvents);
    this.#budgetLeft -= granted - budget.left;
    // A neighbour that arrived long after the beginning is no trigger, and every long problem has such events.
    if (walk.service !== undefined || walk.direction < 0) this.isComplete &&= isComplete;
    return events;
  }

  /** Returns the changes of a service that concern the problem's environment, and the dependencies that it declares there. */
  *#examining(name: string, events: readonly RegistryEvent[]): Sliced<{ changes: Change[]; declared: Set<string> }> {
    const [versions, declared] = [new Set<string>(), new Set<string>()];
    const listed = this.#sources.catalog.service(name)?.headers() ?? [];
    for (const instance of [...listed, ...events.map((event) => event.previous ?? event.instance)]) {
      if (slice.isOver(longStep / 4)) yield;
      if (!this.#concerns(instance)) continue;
      if (instance.revision < (events[0]?.revision ?? 0)) versions.add(instance.registration.version);
      for (const each of dependenciesOf(instance)) declared.add(each);
      if (name === this.#problem.service) this.#notePlaces(instance);
    }
    const concerns = ({ event: { instance }, replaced = instance }: Change): boolean =>
      name === agentService ? this.#isOnOwnHost(instance) : this.#concerns(instance) || this.#concerns(replaced);
    return { changes: (yield* findingChanges(events, versions)).filter(concerns), declared };
  }

  /** Returns whether an instance is in the environment of the problem, or is reached from there. */
  #concerns(instance: InstanceHeader): boolean {
    const { name, metadata } = instance.registration;
    const { service, environment } = this.#problem;
    if (name === service) return (metadata.environment ?? assumedEnvironment) === (environment ?? assumedEnvironment);
    return reaches(this.#sources, environment, instance) || this.#isForeignCaller(instance);
  }

  #isForeignCaller({ registration: { name, metadata } }: InstanceHeader): boolean {
    const { service, callers } = this.#problem;
    const crossing = callers.includes(name) ? [...(this.#sources.calls?.callReports.crossingTo(service) ?? [])] : [];
    const isOwn = ({ caller }: StoredCallReport) => caller.name === name && caller.environment === metadata.environment;
    return !isPreview(metadata.environment) && crossing.some(isOwn);
  }

  #notePlaces({ registration }: InstanceHeader): void {
    const located = registration.locate?.() ?? unpackRegistration(registration);
    const endpoints = endpointsOf(located.interfaces);
    for (const { host } of endpoints) this.#hosts.add(host.toLowerCase());
    for (const place of [nodeNameOf(located), addressOf(located), endpoints[0]?.host])
      if (place !== undefined) this.#places.add(place);
  }

  #isOnOwnHost({ registration }: RegistryEvent['instance']): boolean {
    if (this.#places.has(nodeNameOf(registration)) || this.#places.has(registration.metadata.node_address)) return true;
    return this.#mayHaveOwnAddress(registration) && this.#places.has(addressOf(registration));
  }

  /** Thousands of registrations can precede a problem, and this test saves the parsing of nearly all their addresses. */
  #mayHaveOwnAddress({ interfaces }: Registration): boolean {
    if (this.#hosts.size > maxComparedHosts) return true;
    for (const type in interfaces) {
      const address = interfaces[type]?.toLowerCase();
      for (const host of this.#hosts) if (address?.includes(host)) return true;
    }
    return false;
  }

  *#addingNeighbours(events: readonly RegistryEvent[], known: ReadonlySet<string>): Sliced<void> {
    const byService = new Map<string, RegistryEvent[]>();
    for (const event of events) {
      if (slice.isOver(longStep / 4)) yield;
      const { name } = event.instance.registration;
      const isNear =
        this.#isOnOwnHost(event.instance) || dependenciesOf(event.instance).includes(this.#problem.service);
      if (isNear && !known.has(name)) append(byService, name, event);
    }
    for (const [name, own] of byService) {
      const { changes } = yield* this.#examining(name, own);
      this.ofNeighbours.push(...changes.filter(({ kind }) => kind === 'added' || kind === 'release'));
    }
  }
}
