/** Applies the rule of `shared/model/checks/not-checked.ts` to the catalog. */

import { isNotChecked } from '../../../shared/model/checks/not-checked.ts';
import { isCheckOfNode } from '../../../shared/replicated/consul/compat.ts';
import { agentCheckId } from '../../../shared/replicated/nodes/nodes.ts';
import type { PackedRegistration } from '../../../state/registry/catalog/packed-registration.ts';
import type { Profile } from '../../../state/registry/catalog/profiles.ts';

/** The stored text of a registration has this mark once for each check of its node, including that of the agent. */
const nodeCheckMark = '"ofNode":true';

/** Returns false if all instances with this profile are checked. Consul's API registers only permanent instances. */
export function mayLackChecks({ permanent, isHosted, source }: Profile): boolean {
  return (permanent === true || isHosted === true) && source === undefined;
}

/** Works like `isNotChecked`. It parses only an instance whose checks may all be checks of its node. */
export function isRowNotChecked(packed: PackedRegistration): boolean {
  if (!mayLackChecks(packed.profile)) return false;
  const { name, checks = [], consulKeys, middle, end } = packed;
  if (checks.length === 0) return isNotChecked({ name, permanent: true });
  if (packed.isHosted && checks.length === 1)
    return isNotChecked({ name, checks: [{ id: agentCheckId, type: 'ttl' }] });
  if (!consulKeys || checks.length > countMarks(middle) + countMarks(end)) return false;
  const registration = packed.unpack();
  const known = registration.checks?.map(({ id, type }, at) => ({
    id,
    type,
    of_node: isCheckOfNode(registration, at),
  }));
  return isNotChecked({ name, permanent: true, checks: known });
}

function countMarks(text: string): number {
  let count = 0;
  for (let at = text.indexOf(nodeCheckMark); at >= 0; at = text.indexOf(nodeCheckMark, at + 1)) count++;
  return count;
}
