import type { SourceInstance, SourceTimes } from '../../../src/shared/replicated/sources/sources.ts';
import type { SimulatedRandom } from '../random.ts';

export const sourceName = 'prod';

/** These times are short, so that the faults of a world outlast each of them. */
export const sourceTimes: SourceTimes = { takeover_after: 2, unknown_after: 6, remove_after: 30 };

/**
 * The system that owns the instances. It keeps three rules on which the checks rely: each service keeps its size, an id
 * is never used again, and each change of an instance raises its version.
 */
export class Origin {
  readonly #random: SimulatedRandom;
  readonly #services = new Map<string, readonly SourceInstance[]>();
  #created = 0;

  constructor(random: SimulatedRandom) {
    this.#random = random;
  }

  get instances(): readonly SourceInstance[] {
    return [...this.#services.values()].flat();
  }

  instancesOf(service: string): readonly SourceInstance[] {
    return this.#services.get(service) ?? [];
  }

  add(service: string, size: number): void {
    const instances = Array.from({ length: size }, () => this.#create(service));
    this.#services.set(service, instances);
  }

  /** Replaces or updates one instance of the service. */
  changeOne(service: string): void {
    const instances = this.instancesOf(service);
    const old = this.#random.pick(instances);
    const next = this.#random.chance(0.5)
      ? this.#create(service)
      : { ...old, version: `${generationOf(old) + 1}.0.0`, ...this.#condition() };
    const changed = instances.map((instance) => (instance === old ? next : instance));
    this.#services.set(service, changed);
  }

  replaceAll(service: string): void {
    this.add(service, this.instancesOf(service).length);
  }

  #create(name: string): SourceInstance {
    const number = this.#created++;
    const interfaces = { REST: `http://10.0.${number >> 8}.${number & 255}:8080` };
    return { name, id: `${sourceName}-${number}`, version: '1.0.0', interfaces, ...this.#condition() };
  }

  #condition(): Pick<SourceInstance, 'status' | 'draining'> {
    return { status: this.#random.chance(0.2) ? 'unhealthy' : 'up', draining: this.#random.chance(0.2) };
  }
}

export function generationOf({ version }: { readonly version: string }): number {
  return Number.parseInt(version, 10);
}
