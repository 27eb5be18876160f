import type { LeaderVacancy } from './elections.ts';

/** The estimated heap of a vacancy with its handover and its entries in the maps, without their texts. */
const bytesPerHandover = 700;

function bytesOf(vacancy: LeaderVacancy | undefined): number {
  if (!vacancy?.handover) return 0;
  const { name, cause, handover } = vacancy;
  return bytesPerHandover + 2 * (name.length + cause.length + handover.id.length + (handover.node?.length ?? 0));
}

/** The vacancies of the elections. It counts the memory of their handovers, which can outlast all candidates by a day. */
export class VacancyMap extends Map<string, LeaderVacancy> {
  handoverBytes = 0;
  readonly #keysByService = new Map<string, Set<string>>();

  /** Returns the keys of the vacancies of a service, in no particular order. */
  keysOf(service: string): string[] {
    return [...(this.#keysByService.get(service) ?? [])];
  }

  override set(key: string, vacancy: LeaderVacancy): this {
    this.handoverBytes += bytesOf(vacancy) - bytesOf(this.get(key));
    this.#keysByService.set(vacancy.name, (this.#keysByService.get(vacancy.name) ?? new Set<string>()).add(key));
    return super.set(key, vacancy);
  }

  override delete(key: string): boolean {
    const vacancy = this.get(key);
    if (!vacancy) return false;
    this.handoverBytes -= bytesOf(vacancy);
    const keys = this.#keysByService.get(vacancy.name);
    if (keys?.delete(key) && keys.size === 0) this.#keysByService.delete(vacancy.name);
    return super.delete(key);
  }
}
