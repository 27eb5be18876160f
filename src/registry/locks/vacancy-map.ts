import type { LeaderVacancy } from './elections.ts';

/** The estimated heap of a vacancy with its handover and its entry in the map, without their texts. */
const bytesPerHandover = 500;

function bytesOf(vacancy: LeaderVacancy | undefined): number {
  if (!vacancy?.handover) return 0;
  const { name, cause, handover } = vacancy;
  return bytesPerHandover + 2 * (name.length + cause.length + handover.id.length + (handover.node?.length ?? 0));
}

/** The vacancies of the elections. It counts the memory of their handovers, which can outlast all candidates by a day. */
export class VacancyMap extends Map<string, LeaderVacancy> {
  handoverBytes = 0;

  override set(key: string, vacancy: LeaderVacancy): this {
    this.handoverBytes += bytesOf(vacancy) - bytesOf(this.get(key));
    return super.set(key, vacancy);
  }

  override delete(key: string): boolean {
    this.handoverBytes -= bytesOf(this.get(key));
    return super.delete(key);
  }
}
