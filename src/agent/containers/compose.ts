/** Translates Compose's `depends_on` into the names under which those services are registered. */

import { RecentMap } from '../../base/recent-map.ts';
import { composeProjectLabel, type Networked } from './addresses.ts';
import type { InspectedContainer } from './engine.ts';
import { labelOf } from './labels.ts';
import { registratorServices } from './registrator.ts';
import { flagIn, itemsIn } from './wishes.ts';

/** Returns the registered names of a service of Compose. @param key has the form `PROJECT/SERVICE` */
export type NamesOf = (key: string) => readonly string[] | undefined;

/** The results of `NamesOf` for some keys. */
export type SavedNames = Readonly<Record<string, readonly string[]>>;

const maxRememberedServices = 10_000;

/** Whether `compose run` has created the container. It has the labels of its service, but runs another command. */
export function isOneOff({ Config }: Networked): boolean {
  return Config?.Labels?.['com.docker.compose.oneoff']?.toLowerCase() === 'true';
}

function neededKeys(container: Networked): string[] {
  const keys = itemsIn(container.Config?.Labels?.['com.docker.compose.depends_on']).flatMap((entry) => {
    const [service = '', condition] = entry.split(':');
    // Such a service is meant to end, so it would be missing for ever.
    return condition === 'service_completed_successfully' ? [] : keyOf(container, service);
  });
  // Compose writes the entries in a random order.
  return keys.sort();
}

export function composeDependencies(container: Networked, namesOf: NamesOf): string[] {
  return [...new Set(neededKeys(container).flatMap((key) => namesOf(key) ?? []))].sort();
}

function keyOf({ Config }: Networked, service: string): string {
  return `${Config?.Labels?.[composeProjectLabel]}/${service}`;
}

/** Remembers names beyond the end of their containers, because a dependency matters most when it is gone. */
export class ComposeNames {
  readonly #names = new RecentMap<string, readonly string[]>(maxRememberedServices);
  readonly #readsVariables: boolean;

  constructor(readsVariables = false) {
    this.#readsVariables = readsVariables;
  }

  readonly namesOf: NamesOf = (key) => this.#names.get(key);

  neededBy(container: Networked): SavedNames {
    const entries = neededKeys(container).map((key) => [key, this.namesOf(key) ?? []] as const);
    return Object.fromEntries(entries.filter(([, names]) => names.length > 0));
  }

  recall(saved: SavedNames): void {
    for (const [key, names] of Object.entries(saved)) this.#names.set(key, names);
  }

  learn(container: Networked & Partial<Pick<InspectedContainer, 'State'>>): void {
    const service = container.Config?.Labels?.['com.docker.compose.service'];
    if (service === undefined) return;
    const key = keyOf(container, service);
    // Registrator's names depend on the published ports, which a stopped container has lost.
    if (container.State?.Running === false && this.#names.get(key)) return;
    try {
      if (!isOneOff(container)) this.#names.set(key, this.#namesIn(container));
    } catch {
      // The plan of this container reports its wrong label.
    }
  }

  #namesIn(container: Networked): readonly string[] {
    const [ignore, service] = [labelOf(container, 'ignore'), labelOf(container, 'service')];
    if (ignore && flagIn(ignore)) return [];
    if (service) return [service.value];
    return registratorServices(container, this.#readsVariables).map(({ name }) => name);
  }
}
