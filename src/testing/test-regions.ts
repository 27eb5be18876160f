import type { SourceService } from '../shared/model/sources/source-service.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import { maxItemsPerChange, type SourceInstance } from '../shared/replicated/sources/sources.ts';

/** An instance as its own region lists it. Its copy has the name of the region and a hyphen before the id. */
export type RegionInstance = Omit<SourceInstance, 'consul'>;

export interface RegionOptions {
  /** `nearest` prefers the region with the lowest distance. The default is 100. */
  readonly distance?: number | undefined;
}

/** Writes the copies of other regions into a test registry, as `sync manifest` does in a real one. */
export class TestRegions {
  readonly #sources: () => SourceService;
  /** The copies that each region was given last. */
  readonly #written = new Map<string, readonly SourceInstance[]>();

  /** @param sources returns the service of the current member, which a restart replaces */
  constructor(sources: () => SourceService) {
    this.#sources = sources;
  }

  /** @throws RegistryError if the registry refuses the region or one of its instances */
  async set(name: string, instances: readonly RegionInstance[], { distance }: RegionOptions = {}): Promise<void> {
    const { lease_id } = await this.#sources().open({
      name,
      kind: 'manifest',
      holder_id: 'regions-of-the-test-registry',
      remote: true,
      distance,
    });
    const copies = instances.map((instance) => ({ ...instance, id: `${name}-${instance.id}` }));
    const wanted = new Set(copies.map((copy) => `${copy.name}/${copy.id}`));
    const ended = (this.#written.get(name) ?? []).filter((copy) => !wanted.has(`${copy.name}/${copy.id}`));
    this.#written.set(name, [...ended, ...copies]);
    for (const put of pagesOf(copies)) {
      const [refusal] = (await this.#sources().change({ name, lease_id, put })).refused;
      if (refusal) throw new RegistryError('validation_error', `${refusal.name}/${refusal.id}: ${refusal.message}`);
    }
    for (const remove of pagesOf(ended.map((copy) => ({ name: copy.name, id: copy.id })))) {
      await this.#sources().change({ name, lease_id, remove });
    }
    this.#written.set(name, copies);
    await this.#sources().change({ name, lease_id, in_sync: true });
  }
}

function* pagesOf<T>(items: readonly T[]): Generator<readonly T[], void> {
  for (let begin = 0; begin < items.length; begin += maxItemsPerChange)
    yield items.slice(begin, begin + maxItemsPerChange);
}
