import type { Shortfall } from '../../../shared/replicated/drains/guard.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';

/** Replaces the ids in a refusal by names such as "web on h1", as far as the page knows the instances. */
export function withLabels(shortfall: Shortfall, instances: readonly InstanceRecord[]): Shortfall {
  const labelOf = (id: string): string => {
    const instance = instances.find((each) => each.id === id && each.name === shortfall.service);
    return instance ? instanceLabel(instance) : id;
  };
  return {
    ...shortfall,
    counting: shortfall.counting.map(labelOf),
    not_counting: shortfall.not_counting.map((each) => ({ ...each, id: labelOf(each.id) })),
  };
}
