import { crossingOf, isWithin } from '../../../shared/replicated/access/environments.ts';
import { writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isPartOfNode, keyOfNode } from '../../../shared/replicated/consul/compat.ts';
import { countOf, environmentOf, type Shortfall, type SpelledHeader } from '../../../shared/replicated/drains/guard.ts';
import { minUpOf } from '../../../shared/replicated/drains/min-up.ts';
import { isLaterStep } from '../../../shared/replicated/drains/runs.ts';
import { shortFailureOf } from '../../../shared/replicated/drains/short-failures.ts';
import type {
  CommandRefusal,
  CommandResult,
  SetMaintenanceCommand,
  SetNodeMaintenanceCommand,
} from '../../../shared/replicated/machine.ts';
import { holdersOf } from '../../../shared/replicated/maintenance.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import {
  assumedEnvironment,
  type DrainGuard,
  type Environment,
  type Registration,
} from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import type { ListedService } from '../catalog/listed-service.ts';
import { anyNodeNamed } from '../catalog/node-instances.ts';
import type { Row } from '../catalog/rows.ts';
import { notListed } from '../command-results.ts';
import { unitAt } from '../legacy/older-drains.ts';
import { yieldsToNode } from '../yielding-previews.ts';
import { type Departure, findRecentNeeds, shortfallOfDepartures } from './departures.ts';
import { hasDrainFromNode } from './hosted-drains.ts';
import type { InstanceDrains, Via } from './instance-drains.ts';
import type { Restarting } from './related-instances.ts';
import { isRival, needsNewTurn, needsNoTurn } from './runs.ts';
import { sampleAround } from './spare-instances.ts';
import { heldBy, type Now, shortfallFor } from './turns.ts';

type Stored = Pick<InstanceDrains, 'related' | 'departuresFrom'>;

/** The services that the caller may change, each with the environments to which the caller is limited. */
type Limits = ReadonlyMap<string, readonly string[] | undefined>;

/** Changes one instance, and records `reason` with the event. */
type Write = (command: SetMaintenanceCommand, reason: string | undefined, via?: Via) => CommandResult;

/**
 * Applies the commands that drain instances. The count and the change are part of one log entry, so two drains cannot both
 * use the last spare instance. What a source reports about its instances is a fact, and does not pass here.
 */
export class Drains {
  readonly #position: Now;
  readonly #stored: Stored;
  readonly #catalog: ReadonlyCatalog;
  readonly #write: Write;

  constructor(position: Now, catalog: ReadonlyCatalog, stored: Stored, write: Write) {
    this.#position = position;
    this.#catalog = catalog;
    this.#stored = stored;
    this.#write = write;
  }

  ofInstance(command: SetMaintenanceCommand): CommandResult {
    const { has } = this.#position;
    if (!has.reasons) return this.#write(command, undefined);
    const decided = command.restart && this.#ofRun(command);
    if (decided) return decided;
    const ids = this.#idsReachedBy(command);
    const isGuarding = begins(command) && has.guardedDrains;
    const shortfall = isGuarding ? this.#shortfall(command, command.name, ids) : null;
    if (shortfall && !command.force) return refusalFor(shortfall);
    return this.#writeAll(command, ids, reasonFor(command, shortfall));
  }

  #idsReachedBy({ name, id, draining, holder, restart }: SetMaintenanceCommand): string[] {
    if (draining === undefined) return [id];
    if (holder) return this.#stored.related.idsOfMaintenance(name, id);
    return restart
      ? this.#stored.related.idsOfServer(name, id)
      : this.#stored.related.idsOfPlainDrain(name, id, draining);
  }

  /** Gives the drain of a command to all workers of a server. Only the named instance gets the weight. */
  #writeAll(command: SetMaintenanceCommand, ids: readonly string[], reason: string | undefined): CommandResult {
    let result: CommandResult = notListed;
    let revision = 0;
    for (const id of ids) {
      const written =
        id === command.id
          ? this.#write(command, reason)
          : this.#write({ ...command, id, weight: undefined }, reason, 'server');
      if (written.type === 'maintenance') revision = Math.max(revision, written.revision);
      if (id === command.id) result = written;
    }
    return result.type === 'maintenance' ? { ...result, revision } : result;
  }

  /** Returns the result of a restart's command if a run or a successor decides it. */
  #ofRun(command: SetMaintenanceCommand): CommandResult | null {
    const { name, id, run, within } = command;
    const { related } = this.#stored;
    const mayHaveMoved = run !== undefined && !begins(command);
    const subject = related.findRestarting(name, id) ?? (mayHaveMoved ? related.heldByRun(name, run.id)[0] : undefined);
    if (!subject) {
      const isReplaced = holdersOf(this.#catalog.find(name, id)?.maintenance).includes('successor');
      return isReplaced && begins(command) ? notListed : null;
    }
    const crossing = within && crossingOf(within, subject);
    if (crossing) return { type: 'refused', code: 'forbidden', details: crossing };
    const held = subject.settings.run;
    if (held && isRival(held, command, this.#position))
      return refusalFor(heldBy(held, subject, this.#instancesOf(name), this.#position));
    const ids = related.idsOfServer(name, subject.id);
    const shortfall = begins(command) ? this.#shortfallOfTakeover(command, subject, ids) : null;
    if (shortfall && !command.force) return refusalFor(shortfall);
    return this.#writeAll({ ...command, id: subject.id }, ids, reasonFor(command, shortfall));
  }

  #shortfallOfTakeover(guard: DrainGuard, subject: Restarting, ids: readonly string[]): Shortfall | null {
    const { name, id, settings, removedAtMs } = subject;
    if (!needsNewTurn(settings, guard)) return null;
    if (removedAtMs === undefined || ids.some((each) => this.#catalog.headerOf(name, each)))
      return this.#shortfall(guard, name, ids);
    const count = countOf(
      subject,
      this.#instancesOf(name),
      ids,
      guard.min_up,
      unitAt(this.#position),
      this.#position.has,
    );
    return shortFailureOf(id, this.#position.wallMs - removedAtMs, count, this.#position.wallMs);
  }

  #instancesOf(name: string): SpelledHeader[] {
    return this.#withSpellings(instancesOfService(this.#catalog, name));
  }

  /** Without the capability `spellings`, the guard does not learn the spellings, and so counts all instances together. */
  #withSpellings(rows: Row[]): SpelledHeader[] {
    return this.#position.has.spellings ? rows.map(withSpelling) : rows;
  }

  #shortfall(guard: DrainGuard, name: string, ids: readonly string[]): Shortfall | null {
    if (this.#hasEvidentRoom(guard, name, ids)) return null;
    return shortfallFor(guard, this.#instancesOf(name), ids, this.#position);
  }

  /** Returns true only for a drain that the count of all instances would accept too. */
  #hasEvidentRoom(guard: DrainGuard, name: string, ids: readonly string[]): boolean {
    const service = this.#catalog.service(name);
    if (!service) return true;
    const leaving = ids.flatMap((id) => service.headerOf(id) ?? []);
    const environments = [...new Set(leaving.map(environmentOf))];
    const min_up = Math.max(guard.min_up ?? 0, ...environments.map((each) => service.greatestMinimumIn(each)));
    if (min_up === 0) return true;
    const sample = this.#sampleOf(service, ids, environments, min_up);
    return sample !== undefined && shortfallFor({ ...guard, min_up }, sample, ids, this.#position) === null;
  }

  /** Works like `#hasEvidentRoom` for an instance that has left a node, which still has the instances with `ids`. */
  #canEvidentlySpare(guard: DrainGuard, departure: Departure, ids: readonly string[]): boolean {
    const { name, metadata } = departure;
    const service = this.#catalog.service(name);
    const environment = metadata.environment ?? assumedEnvironment;
    const minimum = Math.max(guard.min_up ?? 0, minUpOf(metadata) ?? 0, service?.greatestMinimumIn(environment) ?? 0);
    if (minimum === 0) return true;
    const sample = service && this.#sampleOf(service, ids, [environment], minimum);
    if (!sample) return false;
    // Without an id, the count takes the spelling of the departure, which can only lower the result.
    const count = countOf({ ...departure, id: '' }, sample, ids, minimum, unitAt(this.#position));
    return count.counting_total >= count.min_up;
  }

  /** Returns `undefined` if a sample would save nothing, or if the spellings make it unreliable. */
  #sampleOf(
    service: ListedService,
    ids: readonly string[],
    environments: readonly Environment[],
    minimum: number,
  ): SpelledHeader[] | undefined {
    if (!service.isLarge || service.clashingSpellings()) return undefined;
    const leaving = ids.flatMap((id) => service.headerOf(id) ?? []);
    return this.#withSpellings(sampleAround(service, leaving, environments, minimum));
  }

  /** This does not pause, so that no reader sees a node of which only a part drains. */
  ofNode(command: SetNodeMaintenanceCommand): CommandResult {
    const limits: Limits = new Map(command.services.map(({ name, environments }) => [name, environments]));
    const instances = this.#findInstancesOfNode(command, limits);
    if (instances.length === 0) return notListed;
    // A service has come to the node since the member checked the caller's rights. The member checks again, and retries.
    if (instances.some(({ name }) => !limits.has(name))) return { type: 'done' };
    const refusal = refuseCrossing(instances, limits) ?? this.#refuseRivalRun(command, instances);
    if (refusal) return refusal;
    if (command.draining === false && !command.restart && !command.holder) this.#releasePreviews(command, limits);
    if (!begins(command)) return this.#writeNode(command, instances, new Map());

    const idsByService = new Map(Array.from(groupByName(instances), ([name, own]) => [name, own.map(({ id }) => id)]));
    const minimums = new Map(command.services.map(({ name, min_up }) => [name, min_up ?? command.min_up]));
    const shortfalls = new Map<string, Shortfall | null>();
    for (const [name, ids] of idsByService) {
      // The node's own instance serves no requests, so it needs no spare.
      if (standsForNodes(name)) continue;
      const shortfall = this.#shortfall({ ...command, min_up: minimums.get(name) }, name, ids);
      if (shortfall && !command.force) return refusalFor(shortfall);
      shortfalls.set(name, shortfall);
    }
    const departed = this.#shortfallOfDeparted(command, idsByService);
    if (departed && !command.force) return refusalFor(departed);
    return this.#writeNode(command, instances, shortfalls);
  }

  /** A preview that the caller may not change stays as it is, and the result does not name it. */
  #findInstancesOfNode({ node, holder }: SetNodeMaintenanceCommand, limits: Limits): Registration[] {
    return instancesOfNode(this.#catalog, node, holder === 'maintenance').filter((each) => !this.#omits(each, limits));
  }

  #omits(registration: Registration, limits: Limits): boolean {
    const mayChange = limits.has(registration.name) && coversInstance(limits.get(registration.name), registration);
    return !mayChange && yieldsToNode(registration, this.#position.has);
  }

  /** A preview that took the drain from its node loses it with the node, even if the caller may not change that preview. */
  #releasePreviews(command: SetNodeMaintenanceCommand, limits: Limits): void {
    const previews = instancesOfNode(this.#catalog, command.node, false).filter((registration) => {
      const instance = this.#omits(registration, limits) && this.#catalog.find(registration.name, registration.id);
      return instance && hasDrainFromNode(instance);
    });
    this.#writeNode(command, previews, new Map());
  }

  #refuseRivalRun(command: SetNodeMaintenanceCommand, instances: readonly Registration[]): CommandRefusal | null {
    for (const registration of instances) {
      const { name, id } = registration;
      const held = this.#catalog.find(name, id)?.maintenance?.nodeRun;
      if (held && isRival(held, command, this.#position))
        return refusalFor(heldBy(held, registration, this.#instancesOf(name), this.#position));
    }
    return null;
  }

  /** @param forced the shortfall of each service that the command overrides with `force` */
  #writeNode(
    command: SetNodeMaintenanceCommand,
    instances: readonly Registration[],
    forced: ReadonlyMap<string, Shortfall | null>,
  ): CommandResult {
    const { draining, holder, reason, note, restart, run } = command;
    let revision = 0;
    for (const { name, id } of instances) {
      const update = { type: 'set-maintenance', name, id, draining, holder, reason, note, restart, run } as const;
      const result = this.#write(update, reasonFor(command, forced.get(name) ?? null), 'node');
      if (result.type === 'maintenance') revision = Math.max(revision, result.revision);
    }
    return { type: 'node-maintenance', instances: instances.map(({ name, id }) => ({ name, id })), revision };
  }

  #shortfallOfDeparted(
    command: SetNodeMaintenanceCommand,
    idsByService: ReadonlyMap<string, readonly string[]>,
  ): Shortfall | null {
    if (needsNoTurn(anyNodeNamed(this.#catalog, command.node)?.maintenance, command)) return null;
    for (const [name, own] of groupByName(this.#stored.departuresFrom(command.node))) {
      const ids = idsByService.get(name) ?? [];
      if (findRecentNeeds(own, this.#position).every((each) => this.#canEvidentlySpare(command, each, ids))) continue;
      // A drained preview with the id of an instance that has left must not pass for that instance.
      const listed = this.#instancesOf(name).filter((each) => !yieldsToNode(each.registration, this.#position.has));
      const shortfall = shortfallOfDepartures(command, own, listed, ids, this.#position);
      if (shortfall) return shortfall;
    }
    return null;
  }
}

export function withSpelling(row: Row): SpelledHeader {
  const consul_name = row.registration.consulName;
  return consul_name === undefined ? row : { ...row, consul_name };
}

/** Returns the local instances of a service in the order of their leases. */
export function instancesOfService(catalog: ReadonlyCatalog, name: string): Row[] {
  return Array.from(catalog.service(name)?.headers() ?? []);
}

/**
 * Returns the services of a node and the node's own instance, sorted by name and id.
 * @param isOfAgent omits the external services, because a host agent would never end their maintenance
 */
export function instancesOfNode(catalog: ReadonlyCatalog, node: string, isOfAgent = false): Registration[] {
  return [...catalog.checked.withConsulKey(keyOfNode(node))]
    .flatMap((leaseId) => catalog.byLease(leaseId)?.registration ?? [])
    .filter((each) => isPartOfNode(each) && !(isOfAgent && each.compat?.consul.external))
    .sort((a, b) => ((a.name === b.name ? a.id < b.id : a.name < b.name) ? -1 : 1));
}

function groupByName<Item extends { readonly name: string }>(items: readonly Item[]): Map<string, Item[]> {
  const byName = new Map<string, Item[]>();
  for (const item of items) if (!byName.get(item.name)?.push(item)) byName.set(item.name, [item]);
  return byName;
}

function refuseCrossing(instances: readonly Registration[], limits: Limits): CommandRefusal | null {
  for (const registration of instances) {
    const environments = limits.get(registration.name);
    const crossing = environments && crossingOf(environments, registration);
    if (crossing) return { type: 'refused', code: 'forbidden', details: crossing };
  }
  return null;
}

function coversInstance(environments: readonly string[] | undefined, registration: Registration): boolean {
  return environments === undefined || isWithin(environments, registration);
}

function begins({ draining, run }: Pick<SetMaintenanceCommand, 'draining' | 'run'>): boolean {
  return draining === true && !isLaterStep(run);
}

function refusalFor(details: Shortfall): CommandRefusal {
  return { type: 'refused', code: 'too_few_instances', details };
}

function reasonFor(
  { note, reason }: Pick<SetMaintenanceCommand, 'note' | 'reason'>,
  forced: Shortfall | null,
): string | undefined {
  if (!forced) return note;
  return writeReason({ kind: 'forced-drain', minimum: String(forced.min_up), note: note ?? reason ?? '' });
}
