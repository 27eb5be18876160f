/** Translates Compose's `depends_on` into the names under which those services are registered. */

import { RecentMap } from '../../shared/base/recent-map.ts';
import type { ComposeService } from '../services/inventory.ts';
import { composeProjectLabel, type Networked } from './addresses.ts';
import type { InspectedContainer } from './engine.ts';
import { labelOf } from './labels.ts';
import { registratorServices } from './registrator.ts';
import { itemsIn, readFlag } from './wishes.ts';

/** Returns the registered names of a service of Compose. @param key has the form `PROJECT/SERVICE` */
export type NameLookup = (key: string) => readonly string[] | undefined;

/** The results of `NameLookup` for some keys. */
export type SavedNames = Readonly<Record<string, readonly string[]>>;

const maxRememberedServices = 10_000;

const serviceLabel = 'com.docker.compose.service';
const oneOffLabel = 'com.docker.compose.oneoff';
const dependsOnLabel = 'com.docker.compose.depends_on';

/** Hooks and the images that Compose builds name a project and a service too, but have none of these labels. */
const replicaLabels = [oneOffLabel, dependsOnLabel, 'com.docker.compose.container-number'];

type Named = Networked & Partial<Pick<InspectedContainer, 'Name'>>;

/** Whether `compose run` has created the container. It has the labels of its service, but runs another command. */
export function isOneOff({ Config, Name = '' }: Named): boolean {
  const labels = Config?.Labels ?? {};
  if (labels[oneOffLabel]?.toLowerCase() === 'true') return true;
  // podman-compose marks such a container only by its name.
  const project = labels['io.podman.compose.project'];
  const [, stem, separator] = /^\/?(.+)([_-])tmp\d+$/.exec(Name) ?? [];
  return project !== undefined && stem === `${project}${separator}${labels[serviceLabel]}`;
}

/** Returns the key of the service of Compose of which the container is a replica. */
function ownKeyOf(container: Named): string | undefined {
  const labels = container.Config?.Labels ?? {};
  const service = labels[serviceLabel];
  const isReplica = replicaLabels.some((key) => key in labels) && !isOneOff(container);
  return service !== undefined && isReplica ? keyOf(container, service) : undefined;
}

/** `compose up --no-deps` writes an empty label, so such a container gets the label of its predecessor. */
export function withInheritedDependencies(
  container: InspectedContainer,
  known: readonly ComposeService[] = [],
): InspectedContainer {
  const { Config } = container;
  if (Config?.Labels?.[dependsOnLabel] !== '') return container;
  const key = ownKeyOf(container);
  const dependsOn = known.find(({ id }) => id === key)?.dependsOn ?? '';
  return { ...container, Config: { ...Config, Labels: { ...Config.Labels, [dependsOnLabel]: dependsOn } } };
}

function neededKeys(container: Networked): string[] {
  const keys = itemsIn(container.Config?.Labels?.[dependsOnLabel]).flatMap((entry) => {
    const [service = '', condition] = entry.split(':');
    // Such a service is meant to end, so it would be missing for ever.
    return condition === 'service_completed_successfully' ? [] : keyOf(container, service);
  });
  // Compose writes the entries in a random order.
  return keys.sort();
}

export function composeDependencies(container: Networked, namesOf: NameLookup): string[] {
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

  readonly namesOf: NameLookup = (key) => this.#names.get(key);

  neededBy(container: Networked): SavedNames {
    const entries = neededKeys(container).map((key) => [key, this.namesOf(key) ?? []] as const);
    return Object.fromEntries(entries.filter(([, names]) => names.length > 0));
  }

  /** Returns what a successor of the container can inherit. */
  serviceOf(container: Named): ComposeService | undefined {
    const id = ownKeyOf(container);
    const dependsOn = [...itemsIn(container.Config?.Labels?.[dependsOnLabel])].sort().join();
    return id && dependsOn ? { id, dependsOn, needs: this.neededBy(container) } : undefined;
  }

  recall(saved: SavedNames): void {
    for (const [key, names] of Object.entries(saved)) this.#names.set(key, names);
  }

  learn(container: Named & Partial<Pick<InspectedContainer, 'State'>>): void {
    const key = ownKeyOf(container);
    if (key === undefined) return;
    // Registrator's names depend on the published ports, which a stopped container has lost.
    if (container.State?.Running === false && this.#names.get(key)) return;
    try {
      this.#names.set(key, this.#namesIn(container));
    } catch {
      // The plan of this container reports its wrong label.
    }
  }

  #namesIn(container: Networked): readonly string[] {
    const [ignore, service] = [labelOf(container, 'ignore'), labelOf(container, 'service')];
    if (ignore && readFlag(ignore)) return [];
    if (service) return [service.value];
    return registratorServices(container, this.#readsVariables).map(({ name }) => name);
  }
}
