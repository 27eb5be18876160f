import type { ListedService } from './listed-service.ts';

/** A service as it was at one time. */
export type TakenService = Pick<ListedService, 'name' | 'size' | 'slotsById'>;

/**
 * Captures the current lists of the next `most` services, so that a search can pause. It keeps only two references for
 * each service, because thousands of searches can be in progress.
 */
export function takenFrom(services: Iterator<TakenService>, most: number): Iterator<TakenService> {
  const names: string[] = [];
  const lists: (readonly number[])[] = [];
  while (lists.length < most) {
    const next = services.next();
    if (next.done) break;
    names.push(next.value.name);
    lists.push(next.value.slotsById());
  }
  return servicesOf(names, lists);
}

function* servicesOf(names: readonly string[], lists: readonly (readonly number[])[]): Iterator<TakenService> {
  for (const [at, list] of lists.entries()) yield { name: names[at] ?? '', size: list.length, slotsById: () => list };
}
