/**
 * An instance has the weight 100 by default, and a service of Consul has 1. A canary with the weight 10 would need a
 * fraction there, so Consul's API raises the weights of the other instances instead.
 */

import { longStep, type Sliced, slice } from '../../base/slices.ts';
import type { ConsulService } from '../../replicated/consul/compat.ts';
import type { Instance } from '../../replicated/machine.ts';
import { defaultWeight, maxWeight } from '../../replicated/maintenance.ts';
import type { Registration } from '../../replicated/records.ts';

export type Weights = ConsulService['weights'];

/** Returns the weights that Consul's API shows for an instance. */
export type WeightLookup = (instance: Instance) => Weights;

/** HAProxy refuses its whole configuration if a template writes a greater weight into it. */
const maxProxyWeight = 256;

/** The weights of one service. `common` is their greatest common divisor with 100, and `least` omits those for warnings. */
interface Range {
  readonly common: number;
  readonly least: number;
  readonly greatest: number;
}

const emptyRange: Range = { common: defaultWeight, least: Number.POSITIVE_INFINITY, greatest: 0 };

type Weighted = Pick<Instance, 'maintenance'> & { readonly registration: Pick<Registration, 'compat' | 'reported'> };

export const usualWeights: Weights = { passing: defaultWeight, warning: defaultWeight };

export const isUsual = ({ passing, warning }: Weights): boolean =>
  passing === defaultWeight && warning === defaultWeight;

/** The scale is that of an instance's weight, but a value can be above `maxWeight`, and `warning` can be 0 or a fraction. */
export function weightsOf({ registration: { compat, reported }, maintenance }: Weighted): Weights {
  const stored = maintenance?.weight ?? defaultWeight;
  if (!compat) return { passing: stored, warning: stored };
  const { weights, others } = compat.consul;
  const registered = { passing: weights.passing * defaultWeight, warning: weights.warning * defaultWeight };
  // A sync from Consul, whose instances name their node, reports the weight for warnings. It must not be scaled again.
  if (reported?.warning && others.Node && stored === Math.max(1, registered.warning)) return registered;
  // The stored weight is capped at `maxWeight`. If it differs from the registered one otherwise, an operator has set it.
  if (stored === Math.min(registered.passing, maxWeight)) return registered;
  return { passing: stored, warning: (stored * weights.warning) / weights.passing };
}

/** Divides the weights of each service by the greatest number up to 100 that leaves them all whole, if proxies accept the result. */
export function* scalingWeights(instances: readonly Instance[]): Sliced<WeightLookup> {
  const ranges = new Map<string, Range>();
  for (const instance of instances) {
    if (slice.isOver(longStep)) yield;
    const { name } = instance.registration;
    ranges.set(name, widened(ranges.get(name) ?? emptyRange, weightsOf(instance)));
  }
  return (instance) => scaled(instance, ranges.get(instance.registration.name) ?? emptyRange);
}

/** Works like `scalingWeights`. @param weightsIn returns the distinct weights of the instances of a service */
export function scaledAmong(weightsIn: (service: string) => readonly Weights[]): WeightLookup {
  return (instance) => scaled(instance, weightsIn(instance.registration.name).reduce(widened, emptyRange));
}

function widened({ common, least, greatest }: Range, { passing, warning }: Weights): Range {
  return {
    common: commonDivisor(commonDivisor(common, passing), Math.ceil(warning)),
    least: Math.min(least, passing),
    greatest: Math.max(greatest, passing, warning),
  };
}

function scaled(instance: Instance, range: Range): Weights {
  const divisor = divisorFor(range);
  // Rounding must not turn a small weight into 0, which means "no traffic" to a proxy.
  const shown = (weight: number) => weight && Math.max(1, Math.round(weight / divisor));
  const { passing, warning } = weightsOf(instance);
  return { passing: shown(passing), warning: shown(warning) };
}

function divisorFor({ common, least, greatest }: Range): number {
  const needed = greatest / maxProxyWeight;
  if (common >= needed) return common;
  // Rounding would distort the least weight most, so that weight stays whole if it can.
  const fitting = least < needed ? needed : least / Math.floor(least / needed);
  // A service that has registered greater weights keeps them, as far as they fit into Consul's 16 bits.
  return Math.max(Math.min(fitting, defaultWeight), greatest / maxWeight);
}

function commonDivisor(one: number, other: number): number {
  return other === 0 ? one : commonDivisor(other, one % other);
}
