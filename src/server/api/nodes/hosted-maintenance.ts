/** Begins the maintenance that a host agent has asked for, under the guard of `min_up`. */

import { longStep, slice } from '../../../shared/base/slices.ts';
import { hiddenInstance } from '../../../shared/model/access/limited-reads.ts';
import type { CompatService, ListingView } from '../../../shared/model/consul/compat-service.ts';
import type { ServedOptions, ServedRegistry } from '../../../shared/model/service.ts';
import { asReason } from '../../../shared/replicated/causes/reasons.ts';
import { keyOfNode } from '../../../shared/replicated/consul/compat.ts';
import { environmentOf, minimumOf } from '../../../shared/replicated/drains/guard.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import type { Environment, Registration } from '../../../shared/replicated/records.ts';
import { isHidden } from '../access/hidden-instances.ts';
import type { Permissions } from '../operation-context.ts';

interface Parts {
  readonly registry: ServedRegistry;
  readonly compat: CompatService;
  readonly caller: Permissions;
}

/**
 * Drains a service's instance, or all instances of the node if the instance is the node's own.
 * @returns why the drain is refused. This is no error, because the agent's results and heartbeats must still count.
 */
export async function beginMaintenance(
  parts: Parts,
  { registration }: Instance,
  given: string,
  options: ServedOptions,
): Promise<string | undefined> {
  const { compat, caller } = parts;
  const { agent: node = '', id: serviceId } = registration.compat?.consul ?? {};
  const reason = given || 'maintenance';
  const drainAlone = () => compat.drain(registration, reason, caller.optionsFor(registration.name, options));
  try {
    if (serviceId !== '') await drainAlone();
    else {
      const lackedRight = await drainNode(parts, node, reason, options);
      if (!lackedRight) return undefined;
      const guarded = await guardedServiceOf(parts, node, options);
      if (guarded)
        return `${guarded} declares min_up, so all services of the node must be drained together. ${lackedRight}`;
      // Nothing can be refused, so the agent drains each service with the token of that service.
      await drainAlone();
    }
    return undefined;
  } catch (error) {
    if (error instanceof RegistryError && error.code === 'too_few_instances') return error.message;
    throw error;
  }
}

/** @returns which right the caller lacks, if it must not change all instances of the node */
async function drainNode(
  { registry, caller }: Parts,
  node: string,
  reason: string,
  options: ServedOptions,
): Promise<string | undefined> {
  const limitsFor = (instance: Registration) => {
    if (isHidden(instance, caller.identity)) throw hiddenInstance(caller.identity);
    const refusal = caller.refusalToChange(instance);
    if (refusal) throw refusal;
    return caller.optionsFor(instance.name, options).environments;
  };
  try {
    const update = { node, draining: true, reason: asReason(reason) };
    await registry.setNodeMaintenance(update, { ...options, environments: undefined, limitsFor, isOfAgent: true });
    return undefined;
  } catch (error) {
    if (error instanceof RegistryError && error.code === 'forbidden') return error.message;
    throw error;
  }
}

/** Returns the name of a service of the node that has a minimum, or other words for one that the caller may not see. */
async function guardedServiceOf(
  { registry, compat, caller }: Parts,
  node: string,
  options: ServedOptions,
): Promise<string | undefined> {
  const { value: services } = await compat.listing({ of: 'indexed', key: keyOfNode(node) }, servicesView, options);
  for (const { name, environment } of services) {
    // The listing has brought this member up to date.
    const { value } = await registry.getInstances(name, {}, { ...options, consistency: 'stale' });
    if (minimumOf(value, environment) === 0) continue;
    return isHidden({ name, id: '', metadata: { environment } }, caller.identity) ? 'A service' : name;
  }
  return undefined;
}

const servicesView: ListingView<readonly { readonly name: string; readonly environment: Environment }[]> = {
  key: 'services with their environments',
  *make(instances) {
    const found = [];
    for (const instance of instances) {
      if (slice.isOver(longStep)) yield;
      found.push({ name: instance.registration.name, environment: environmentOf(instance) });
    }
    return found;
  },
  bytesOf: (found) => JSON.stringify(found).length,
};
