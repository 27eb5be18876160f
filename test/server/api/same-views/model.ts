/** What the instances of one service must look like after a sequence of writes. This file imports nothing of the product. */

/** Who registers an instance: a client of REST, of gRPC or of Consul's API, `catalog/register`, a host agent or a source. */
export const owners = ['rest', 'grpc', 'consul', 'catalog', 'agent', 'source'] as const;

export type Owner = (typeof owners)[number];

/** The fields that an update can change. */
export interface Fields {
  readonly address: string;
  readonly version: string;
  readonly tags: readonly string[];
  readonly team: string | undefined;
}

export interface Definition extends Fields {
  readonly weight: number;
  readonly isUp: boolean;
}

export interface Modelled extends Definition {
  readonly owner: Owner;
  readonly isDraining: boolean;
  /** What the owner has registered last, before updates and an operator's weight. */
  readonly registered: Definition;
}

/** What one interface shows of an instance. It omits the fields that it does not have. */
export type Shown = Pick<Fields, 'address'> & Partial<Definition & Pick<Modelled, 'isDraining'>>;

/** A registration replaces all updates. It keeps a drain, and also an operator's weight unless it brings another weight. */
export function afterRegistration(owner: Owner, before: Modelled | undefined, registered: Definition): Modelled {
  const weight = before?.registered.weight === registered.weight ? before.weight : registered.weight;
  return { ...registered, owner, weight, isDraining: before?.isDraining ?? false, registered };
}

/** Returns the instances that get traffic. A draining instance gets it only if no other one is up. */
export function preferred(instances: readonly Modelled[]): readonly Modelled[] {
  const up = instances.filter(({ isUp }) => isUp);
  return up.some(({ isDraining }) => !isDraining) ? up.filter(({ isDraining }) => !isDraining) : up;
}

/** Sorts the instances and their tags, and turns each weight into a percentage of the greatest weight. */
export function normalized(instances: readonly Shown[]): readonly Shown[] {
  const greatest = Math.max(...instances.map(({ weight = 0 }) => weight));
  return instances
    .map(({ tags, weight, ...rest }) => ({
      ...rest,
      ...(tags && { tags: tags.toSorted() }),
      ...(weight !== undefined && { weight: Math.round((100 * weight) / greatest) }),
    }))
    .sort((one, other) => one.address.localeCompare(other.address));
}
