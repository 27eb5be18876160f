import { displacesPreview } from '../../shared/replicated/environment-refusals.ts';
import {
  type InstanceHeader,
  type RegistrationHeader,
  unpackRegistration,
} from '../../shared/replicated/instance-header.ts';
import type { CommandRefusal, Instance, RegisterCommand, Tombstone } from '../../shared/replicated/machine.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { takesIdBack } from '../../shared/replicated/taken-ids.ts';
import type { Catalog } from './catalog/catalog.ts';
import { type Renewal, renewed } from './catalog/renewal.ts';
import { missingDependencies } from './command-results.ts';
import { departureOf } from './drains/departures.ts';
import { checksAfterLateHeartbeat, isOfOtherBoot } from './drains/hosted-drains.ts';
import type { InstanceDrains } from './drains/instance-drains.ts';
import { nodeOfRemains, remainsOf } from './drains/removed-drains.ts';
import { refusalOfEnvironment } from './further-environments.ts';
import type { ChangeHost } from './instance-changes.ts';
import type { Inheritance, LifecycleFeatures } from './instance-lifecycle.ts';
import { adaptPresumption } from './legacy/older-presumptions.ts';
import { adaptDeparture, adaptTombstone } from './legacy/older-removals.ts';
import type { Elections } from './locks/elections.ts';
import type { Tombstones } from './memories.ts';
import { presumptionOf } from './presumptions.ts';
import type { Copies } from './sources/copies.ts';
import type { SourceTable } from './sources/source-table.ts';
import { refusalOfReservedId, yieldsTo, yieldsToCommand, yieldsToNode } from './yielding-previews.ts';

/** The parts of the state machine in which an id can have another holder. */
interface FeatureHost extends ChangeHost {
  readonly elections: Pick<Elections, 'handoversOf'>;
  readonly copies: Pick<Copies, 'all' | 'find'>;
  readonly sources: Pick<SourceTable, 'displaceCopy'>;
  removePreview(instance: Instance): void;
}

/**
 * Connects environments, drains, dependencies, regions and the older feature levels to the four points of the lifecycle.
 * Their rules are in their own files. This class has no state of its own.
 */
export class InstanceFeatures implements LifecycleFeatures {
  readonly #host: FeatureHost;
  readonly #catalog: Catalog;
  readonly #tombstones: Tombstones;
  readonly #drains: InstanceDrains;

  constructor(host: FeatureHost, catalog: Catalog, tombstones: Tombstones, drains: InstanceDrains) {
    this.#host = host;
    this.#catalog = catalog;
    this.#tombstones = tombstones;
    this.#drains = drains;
  }

  // 1. Refuse

  refusalOf(command: RegisterCommand, listed: Instance | undefined): CommandRefusal | null {
    const isFree = !listed || yieldsToCommand(listed.registration, command, this.#host.has);
    return (
      (isFree ? this.#refusalOfFreeId(command) : null) ??
      refusalOfEnvironment(command, listed?.registration, this.#catalog) ??
      (command.validateDependencies ? this.#refusalOfDependencies(command.registration) : null)
    );
  }

  outranks(registration: Registration, { registration: listed }: Instance): boolean {
    if (displacesPreview(listed.metadata.environment, registration.metadata.environment)) return true;
    return this.#host.has.guardedIds && takesIdBack(registration, listed);
  }

  /** An id that no listed instance defends can still be needed by one that has left, or that runs in another region. */
  #refusalOfFreeId({ registration, within }: RegisterCommand): CommandRefusal | null {
    const details = refusalOfReservedId(registration, this.#host, this.#tombstones);
    if (details) return { type: 'refused', code: 'environment_refused', details };
    const refusal = this.#drains.refusalOf(registration, within);
    return refusal && this.#hasRemainsOfPreview(registration) ? null : refusal;
  }

  #refusalOfDependencies({ name, metadata }: RegistrationHeader): CommandRefusal | null {
    const copies = this.#host.has.copiedDependencies ? [...this.#host.copies.all()] : [];
    const isListed = (service: string) =>
      this.#catalog.has(service) || copies.some(([, region]) => region.has(service));
    const missing = (metadata.dependencies ?? []).filter((dependency) => dependency !== name && !isListed(dependency));
    return missing.length > 0 ? missingDependencies(missing) : null;
  }

  // 2. Inherit

  inherit(command: RegisterCommand, listed: Instance | undefined): Inheritance {
    const { registration, leaseId } = command;
    const replaced = this.#withoutPreview(command, listed);
    // A preview that does not yield, as at older levels, is replaced like any instance, but passes nothing on.
    const isOfPreview = displacesPreview(
      replaced?.registration.metadata.environment,
      registration.metadata.environment,
    );
    const earlier = isOfPreview ? undefined : replaced;
    const maintenance = this.#drains.takeFor(registration, earlier, leaseId);
    if (!replaced) this.#host.sources.displaceCopy(registration.name, registration.id);
    // Results from before a reboot say nothing about the programs that run now.
    const checked = earlier && isOfOtherBoot(earlier, unpackRegistration(registration)) ? undefined : earlier;
    return { replaced, checked, registeredAtMs: earlier?.registeredAtMs, maintenance };
  }

  inheritUnchanged(listed: Instance): Instance {
    return this.#drains.registeredAgain(listed);
  }

  inheritPresumption(before: InstanceHeader): Instance['presumed'] {
    return adaptPresumption(presumptionOf(before), before, this.#host.has);
  }

  /** Removes a preview that yields the id, or what it has left under the id. Returns the instance that is still listed. */
  #withoutPreview(command: RegisterCommand, listed: Instance | undefined): Instance | undefined {
    const { registration } = command;
    if (listed && !yieldsToCommand(listed.registration, command, this.#host.has)) return listed;
    if (listed) this.#host.removePreview(listed);
    else if (this.#hasRemainsOfPreview(registration)) this.#tombstones.clear(registration.name, registration.id);
    return undefined;
  }

  /** Whether a preview has left a drain or a weight under the id, which this registration discards. */
  #hasRemainsOfPreview(registration: RegistrationHeader): boolean {
    const tombstone = this.#tombstones.find(registration.name, registration.id);
    return yieldsTo(tombstone?.drain ?? tombstone?.kept, registration, this.#host.has);
  }

  // 3. Leave in a tombstone

  leaveIn(tombstone: Tombstone, instance: Instance, reason: string | undefined): Tombstone {
    const whole = instance.maintenance
      ? Object.assign({}, tombstone, nodeOfRemains(instance), remainsOf(instance, tombstone.cause, reason))
      : tombstone;
    return adaptTombstone(whole, instance, this.#host.has);
  }

  // 4. Observe

  observeHeartbeat(before: InstanceHeader, renewal: Renewal): void {
    if (!before.maintenance?.holders) return;
    const checks = checksAfterLateHeartbeat(before, this.#host);
    if (checks) this.#catalog.replace(before, { ...renewed(before, renewal), checks });
    this.#drains.afterHeartbeat(before.leaseId);
  }

  observeRemoval(instance: Instance, cause: Tombstone['cause'], reason: string | undefined): void {
    const { has } = this.#host;
    // A departure can refuse the drain of its node, and hide that of another environment's instance with the same id.
    const departure = yieldsToNode(instance.registration, has)
      ? null
      : adaptDeparture(departureOf(instance, this.#host), has);
    if (departure) this.#tombstones.addDeparture(departure);
    this.#drains.afterRemoval(instance, cause, reason);
  }
}
