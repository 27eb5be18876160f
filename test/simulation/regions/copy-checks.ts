import type { Command, Instance, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import { defaultWeight } from '../../../src/shared/replicated/maintenance.ts';
import type { InstanceKey } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { SimulatedWorld } from '../world.ts';
import type { Region } from './region.ts';
import { uncopiedService } from './services.ts';

/** After a region has lost its data, its copies stay for this long, so that its services can register again. */
export const graceMs = 5 * 60_000;

/** The clock of a follower can be this much faster or slower than the world's. */
export const clockError = 0.02;

/** What the origin has done with one instance. The steps count the events of the origin, across losses of its data. */
interface Past {
  /** All descriptions that the instance has had. */
  readonly described: Set<string>;
  /** The step that registered each version. */
  readonly registered: Map<string, number>;
  removed: number;
}

const isRemoval = ({ type }: RegistryEvent) => type === 'deregistered' || type === 'expired';

/** Returns all that a copy must take from its origin, except the status. */
function descriptionOf({ registration: { version, interfaces }, maintenance }: Instance): string {
  return JSON.stringify([version, interfaces, maintenance?.draining ?? false, maintenance?.weight ?? defaultWeight]);
}

/** Checks each committed change of the copies that one region keeps of another region, their origin. */
export class CopyChecks {
  readonly counts = { copyEvents: 0, copyRemovals: 0, removalsAfterLoss: 0 };
  readonly #world: SimulatedWorld;
  readonly #origin: Region;
  readonly #keeper: Region;
  /** The keys are those of the copies. */
  readonly #pasts = new Map<string, Past>();
  #step = 0;
  #loss: { readonly step: number; readonly atMs: number } | null = null;

  constructor(world: SimulatedWorld, origin: Region, keeper: Region) {
    this.#world = world;
    this.#origin = origin;
    this.#keeper = keeper;
  }

  get copies(): readonly Instance[] {
    return [...(this.#keeper.state.copies.of(this.#origin.name)?.all() ?? [])];
  }

  /** Returns the instances that only the origin has or only the copy has, or that differ between them. */
  get differences(): readonly string[] {
    // The copy of an instance that is presumed to be unhealthy has that status, so that it gets the same traffic.
    const statusOf = ({ status, presumed }: Instance) =>
      presumed === 'unhealthy' ? presumed : `${status}${presumed ? `, presumed ${presumed}` : ''}`;
    const lineOf = (key: string, instance: Instance) => `${key} ${statusOf(instance)} ${descriptionOf(instance)}`;
    const originals = [...this.#origin.state.catalog.all()]
      .filter(({ registration }) => registration.name !== uncopiedService)
      .map((instance) => lineOf(this.#keyOfCopy(instance), instance));
    const copies = this.copies.map((instance) => lineOf(keyOf(instance), instance));
    return [
      ...originals.filter((line) => !copies.includes(line)).map((line) => `missing ${line}`),
      ...copies.filter((line) => !originals.includes(line)).map((line) => `surplus ${line}`),
    ];
  }

  /** Returns the origin's keys of the instances that have a copy, but that are gone with the origin's data. */
  get lost(): readonly InstanceKey[] {
    const listed = new Set([...this.#origin.state.catalog.all()].map((instance) => this.#keyOfCopy(instance)));
    return this.copies
      .filter((copy) => !listed.has(keyOf(copy)) && this.#isLost(this.#pasts.get(keyOf(copy))?.removed ?? 0))
      .map(({ registration: { name, id } }) => ({ name, id: id.slice(`${this.#origin.name}-`.length) }));
  }

  /** The origin has stopped. It will begin again without data, or from a backup. */
  originLosesData(): void {
    this.#loss = { step: ++this.#step, atMs: this.#world.nowMs };
  }

  /** @param event a change of a local instance of the origin */
  originChanged(event: RegistryEvent): void {
    const { instance } = event;
    const { name, version } = instance.registration;
    if (name === uncopiedService) return;
    const key = this.#keyOfCopy(instance);
    const past = this.#pasts.get(key) ?? { described: new Set<string>(), registered: new Map(), removed: 0 };
    this.#pasts.set(key, past);
    this.#step++;
    if (isRemoval(event)) past.removed = this.#step;
    else past.described.add(descriptionOf(instance));
    if (!past.registered.has(version)) past.registered.set(version, this.#step);
  }

  copyChanged(command: Command, event: RegistryEvent): void {
    const key = keyOf(event.instance);
    const past = this.#pasts.get(key);
    this.counts.copyEvents++;
    if (!past) this.#violate('copied-copy', `${key} was never a local instance that may be copied`);
    else if (isRemoval(event)) this.#checkRemoval(event.instance, past);
    else this.#checkPut(command, event, past);
  }

  #checkPut(command: Command, { type, instance, previous }: RegistryEvent, past: Past): void {
    const [key, description] = [keyOf(instance), descriptionOf(instance)];
    if (!past.described.has(description))
      this.#violate('false-copy', `${key} is ${description}, which its origin never was`);
    if (command.type !== 'change-source' && instance.status !== 'unknown')
      this.#violate('needless-event', `the command ${command.type} makes ${key} ${instance.status}`);
    if (!previous) return;
    const stateOf = ({ status, presumed, registration }: Instance) =>
      [status, presumed, registration.reported?.presumed].join();
    const isSameState = stateOf(previous) === stateOf(instance);
    if (isSameState && descriptionOf(previous) === description)
      this.#violate('needless-event', `${key} has not changed, and gets the event ${type}`);
    const [before, after] = [registeredStep(past, previous), registeredStep(past, instance)];
    // A restore takes the origin itself back to older versions.
    if (after < before && !this.#isLost(before))
      this.#violate('outdated-put', `${key} goes back from ${descriptionOf(previous)} to ${description}`);
  }

  #checkRemoval(copy: Instance, past: Past): void {
    const [key, step] = [keyOf(copy), registeredStep(past, copy)];
    this.counts.copyRemovals++;
    if (past.removed > step) return;
    const isListed = [...this.#origin.state.catalog.all()].some((instance) => this.#keyOfCopy(instance) === key);
    if (!this.#loss || !this.#isLost(step) || isListed) {
      this.#violate('wanted-removed', `${key} is removed, although its origin has not removed it`);
      return;
    }
    this.counts.removalsAfterLoss++;
    const waitedMs = Math.round(this.#world.nowMs - this.#loss.atMs);
    if (waitedMs < graceMs * (1 - clockError))
      this.#violate('early-removal', `${key} is removed ${waitedMs} ms after its origin lost its data`);
  }

  #isLost(step: number): boolean {
    return step < (this.#loss?.step ?? 0);
  }

  #keyOfCopy({ registration: { name, id } }: Instance): string {
    return `${name}/${this.#origin.name}-${id}`;
  }

  #violate(check: string, message: string): void {
    this.#world.violate(check, `in ${this.#keeper.name}, ${message}`);
  }
}

function keyOf({ registration: { name, id } }: Instance): string {
  return `${name}/${id}`;
}

function registeredStep({ registered }: Past, { registration }: Instance): number {
  return registered.get(registration.version) ?? 0;
}
