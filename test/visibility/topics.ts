import type { SimulatedRandom } from '../simulation/random.ts';
import { type Life, nodes, region } from './history.ts';
import { furtherEnvironments, isLimited, mayName, releasedEnvironments, sees, type Viewer } from './viewers.ts';

/** What one request is about. Each protocol takes the parts that it knows. */
export interface Topic {
  /** The request asks for this instance, or for its service. */
  readonly life: Life;
  readonly node: string;
  /** Some query parameters of REST, with values that many instances meet. */
  readonly query: Readonly<Record<string, string>>;
  /** Labels for DNS, xDS and Consul's `?tag=`. */
  readonly labels: readonly string[];
  readonly random: SimulatedRandom;
}

export function randomTopic(random: SimulatedRandom, viewer: Viewer, lives: readonly Life[]): Topic {
  // Most requests name a service that the viewer may look up, because all others end in the same refusal.
  const life = random.pick(random.chance(0.8) ? lives.filter(({ name }) => mayName(viewer, name)) : lives);
  // A caller without a limit may see each further environment, if it names that environment or the id of an instance.
  const nameable = isLimited(viewer) ? [...releasedEnvironments, ...furtherEnvironments] : viewer.environments;
  const environment =
    life.environment && nameable.includes(life.environment) ? life.environment : random.pick(nameable);
  // A lookup by id also shows such a caller the claims of all further environments on the service.
  const isNameable =
    isLimited(viewer) || lives.every((each) => (each.id !== life.id && each.name !== life.name) || sees(viewer, each));
  const values = {
    status: random.pick(['up', 'unhealthy', 'serving']),
    tag: random.pick([life.colour, life.tag]),
    environment,
    dependency: 'billing',
    interface: 'gRPC',
    version: '^1',
    region: `zone-${life.colour}`,
    owner: `team-${life.colour}`,
    leader: 'true',
    datacenter: random.pick([region, '*', 'nearest']),
    service: life.name,
    name: life.name.slice(0, 4),
    limit: '3',
    consistency: 'stale',
    fields: 'interfaces,metadata',
    grouped: 'true',
    cluster_events: 'true',
    hash: 'true',
    consul: 'true',
    ...(isNameable && { instance_id: life.id }),
    ...(isLimited(viewer) && { source: region }),
  };
  const query: Record<string, string> = Object.fromEntries(Object.entries(values).filter(() => random.chance(0.08)));
  if (isLimited(viewer) && random.chance(0.5)) query.include_environment = random.pick(['*', '*', environment]);
  const labels = [environment, life.colour, 'leader', 'v1'].filter((_, at) => random.chance(at === 0 ? 0.5 : 0.1));
  return { life, node: life.node ?? random.pick([...nodes, life.address]), query, labels, random };
}
