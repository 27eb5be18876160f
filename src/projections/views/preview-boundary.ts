import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';

/**
 * Whether an event belongs to the past of the instances in an environment. An instance can move between other environments,
 * but a preview that uses the same id or address is always another process.
 */
export function isInPastOf(environment: string | undefined, event: RegistryEvent): boolean {
  const other = eventHeaderOf(event).instance.registration.metadata.environment;
  return other === environment || !(isPreview(environment) || isPreview(other));
}
