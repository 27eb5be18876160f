/** Reads what has changed around a problem: in the service, in its dependencies and callers, and on its hosts. */

import { append } from '../../../shared/base/groups.ts';
import { filtering, longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import type { StoredCallReport } from '../../../shared/model/causes/call-reports.ts';
import { addressOf } from '../../../shared/replicated/drains/addresses.ts';
import { endpointsOf } from '../../../shared/replicated/endpoints.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { type InstanceHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { agentService, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { reaches } from '../reach.ts';
import { CallTrail } from './call-trail.ts';
import { type Change, findingChanges } from './changes.ts';
import { dependenciesOf, maxDependencies } from './dependencies.ts';
import type { Walk } from './event-reader.ts';
import type { Sources } from './investigation.ts';
import { mayBeNear, placeReaders } from './place-marks.ts';

/** The limits of one walk. Each service has its own, so that a crash loop cannot hide the changes of other services. */
const maxEvents = 2_500;
const budgetOfWalk = 30;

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

const instanceBefore = (event: RegistryEvent): InstanceHeader => event.previous ?? event.instance;

export class RelatedChanges {
  readonly changes: Change[] = [];
  /** This becomes false when a walk ends at a limit. */
  isComplete = true;
  readonly #sources: Sources;
  readonly #problem: Problem;
  /** The nodes, hosts and addresses of the service's instances. */
  readonly #places = new Set<unknown>();
  #examined: ReadonlySet<string> = new Set();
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
      const events = await this.#readEvents({ service: name });
      const declared = await reader.run(this.#findingDeclared(name, events));
      this.changes.push(...(await reader.run(this.#findingChanges(name, events))));
      for (const each of [...(await reader.run(trail.findingCalled(name, environment, fromMs))), ...declared])
        if (needed.size <= maxDependencies) needed.add(each);
    }
    const others = new Set([...callers, agentService].filter((name) => !needed.has(name)));
    for (const name of others)
      this.changes.push(...(await reader.run(this.#findingChanges(name, await this.#readEvents({ service: name })))));
    this.#examined = new Set([...needed, ...others]);
    return this;
  }

  /** Returns the registrations of the other services that depend on this one, or that share its nodes or its addresses. */
  async readNeighbours(): Promise<Change[]> {
    const events = await this.#readEvents({ isNeeded: mayBeNear(this.#places, this.#problem.service) });
    return this.#sources.reader.run(this.#findingNeighbours(events));
  }

  /** Both walks start at the beginning of the problem, so that their limits cut off only the changes far from it. */
  async #readEvents(selection: Pick<Walk, 'service' | 'isNeeded'>): Promise<RegistryEvent[]> {
    const [{ fromMs, untilMs }, from] = [this.#problem, this.#beganRevision];
    const before = await this.#walk({ ...selection, from, direction: -1, limitMs: fromMs });
    const during = await this.#walk({ ...selection, from: from + 1, direction: 1, limitMs: untilMs });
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

  /** Returns the dependencies that a service declares in the problem's environment, and notes the places of its own service. */
  *#findingDeclared(name: string, events: readonly RegistryEvent[]): Sliced<Set<string>> {
    const declared = new Set<string>();
    const isOwn = name === this.#problem.service;
    for (const instance of [...(this.#sources.catalog.service(name)?.headers() ?? []), ...events.map(instanceBefore)]) {
      if (slice.isOver(longStep / 4)) yield;
      const dependencies = dependenciesOf(instance);
      // Most instances repeat what their peers declare, and it takes longer to find out whether they are reached.
      if ((!isOwn && dependencies.every((each) => declared.has(each))) || !this.#concerns(instance)) continue;
      for (const each of dependencies) declared.add(each);
      if (isOwn) this.#notePlaces(instance);
    }
    return declared;
  }

  /** Returns the changes of a service that concern the problem's environment, or else the problem's hosts. */
  *#findingChanges(name: string, events: readonly RegistryEvent[]): Sliced<Change[]> {
    const isOfNodes = name === agentService;
    const shown = isOfNodes ? new Set(yield* filtering(events, this.#createHostTest())) : undefined;
    if (events.length === 0 || shown?.size === 0) return [];
    const changes = yield* findingChanges(events, yield* this.#findingVersions(name, events), shown);
    const concerns = ({ event: { instance }, replaced }: Change): boolean =>
      this.#concerns(instance) || (replaced !== undefined && this.#concerns(replaced));
    return isOfNodes ? changes : yield* filtering(changes, concerns);
  }

  /** Returns the versions that ran before the events. It reads the listed instances only until it has seen each version. */
  *#findingVersions(name: string, events: readonly RegistryEvent[]): Sliced<Set<string>> {
    const [versions, firstRevision] = [new Set<string>(), events[0]?.revision ?? 0];
    const note = (instance: InstanceHeader): void => {
      const { version } = instance.registration;
      if (instance.revision < firstRevision && !versions.has(version) && this.#concerns(instance))
        versions.add(version);
    };
    const listed = this.#sources.catalog.service(name);
    const { size } = new Set(Array.from(listed?.profiles() ?? [], ({ version }) => version));
    for (const row of listed?.headers() ?? []) {
      if (versions.size === size) break;
      note(row);
      if (slice.isOver()) yield;
    }
    for (const event of events) {
      note(instanceBefore(event));
      if (slice.isOver()) yield;
    }
    return versions;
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
    for (const place of [
      nodeNameOf(located),
      addressOf(located),
      endpointsOf(located.interfaces, undefined, 1)[0]?.host,
    ])
      if (place !== undefined) this.#places.add(place);
  }

  #createHostTest(): (event: RegistryEvent) => boolean {
    const [{ history }, mayBe] = [this.#sources, mayBeNear(this.#places, this.#problem.service)];
    return (event) => (!history.classAt(event.revision) || mayBe(event.revision, history)) && this.#isOnOwnHost(event);
  }

  #isOnOwnHost({ instance: { registration } }: RegistryEvent): boolean {
    return placeReaders.some((read) => this.#places.has(read(registration)));
  }

  *#findingNeighbours(events: readonly RegistryEvent[]): Sliced<Change[]> {
    const found: Change[] = [];
    const byService = new Map<string, RegistryEvent[]>();
    for (const event of events) {
      if (slice.isOver(longStep / 4)) yield;
      const { name } = event.instance.registration;
      const isNear = dependenciesOf(event.instance).includes(this.#problem.service) || this.#isOnOwnHost(event);
      if (isNear && !this.#examined.has(name)) append(byService, name, event);
    }
    for (const [name, own] of byService) {
      const changes = yield* this.#findingChanges(name, own);
      found.push(...changes.filter(({ kind }) => kind === 'added' || kind === 'release'));
    }
    return found;
  }
}
