/**
 * An instance has the weight 100 by default, and a service of Consul has 1. A canary with the weight 10 would need a
 * fraction there, so Consul's API raises the weights of the other instances instead.
 */

import { longStep, type Sliced, slice } from '../../base/slices.ts';
import type { ConsulService } from '../../replicated/consul/compat.ts';
import type { Instance } from '../../replicated/machine.ts';
import { defaultWeight, maxWeight } from '../../replicated/maintenance.ts';

export type Weights = ConsulService['weights'];

/** Returns the weights that Consul's API shows for an instance. */
export type WeightLookup = (instance: Instance) => Weights;

/** The scale is that of an instance's weight, but a value can be above `maxWeight`, and `warning` can be 0 or a fraction. */
export function weightsOf({ registration: { compat, reported }, maintenance }: Instance): Weights {
  const stored = maintenance?.weight ?? defaultWeight;
  if (!compat) return { passing: stored, warning: stored };
  const { weights, others } = compat.consul;
  const registered = { passing: weights.passing * defaultWeight, warning: weights.warning * defaultWeight };
  // A sync from Consul, whose instances name their node, reports the weight for warnings. It must not be scaled again.
  if (reported?.warning && others.Node && stored === Math.max(1, registered.warning))
    return { passing: registered.passing, warning: stored };
  // The stored weight is capped at `maxWeight`. If it differs from the registered one otherwise, an operator has set it.
  if (stored === Math.min(registered.passing, maxWeight)) return registered;
  return { passing: stored, warning: (stored * weights.warning) / weights.passing };
}

/** Divides the weights of each service by the greatest number up to 100 that leaves them all whole. */
export function* scalingWeights(instances: readonly Instance[]): Sliced<WeightLookup> {
  const scales = new Map<string, { divisor: number; greatest: number }>();
  for (const instance of instances) {
    if (slice.isOver(longStep)) yield;
    const { passing, warning } = weightsOf(instance);
    const scale = scales.get(instance.registration.name) ?? { divisor: defaultWeight, greatest: 0 };
    scale.divisor = commonDivisor(commonDivisor(scale.divisor, passing), Math.ceil(warning));
    scale.greatest = Math.max(scale.greatest, passing, warning);
    scales.set(instance.registration.name, scale);
  }
  return (instance) => {
    const { divisor = defaultWeight, greatest = 0 } = scales.get(instance.registration.name) ?? {};
    // Consul's weights have 16 bits. Rounding must not turn a small weight into 0, which means "no traffic" to a proxy.
    const shown = (weight: number) =>
      weight && Math.max(1, Math.round(weight / Math.max(divisor, greatest / maxWeight)));
    const { passing, warning } = weightsOf(instance);
    return { passing: shown(passing), warning: shown(warning) };
  };
}

function commonDivisor(one: number, other: number): number {
  return other === 0 ? one : commonDivisor(other, one % other);
}
