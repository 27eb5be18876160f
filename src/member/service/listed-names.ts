import { distinctName, nativeName } from '../../model/consul/native-names.ts';
import { serversLevel } from '../../registry/levels.ts';
import type { MemberContext } from '../context/member-context.ts';

/**
 * Chooses the name for a new instance of a service of Consul. A service stays under the name that it has, because its callers,
 * its minimum and its verdict depend on that name. Members of earlier releases do not look for a distinct name.
 */
export function listedNameOf(consulName: string, { catalog, rosters, position }: MemberContext['state']): string {
  const [native, distinct] = [nativeName(consulName), distinctName(consulName)];
  if (distinct === undefined || position.featureLevel < serversLevel) return native;
  if (catalog.service(distinct)) return distinct;
  const listed = catalog.service(native);
  if (listed) {
    const [first] = listed.headers();
    const spellings = listed.clashingSpellings() ?? [first?.registration.consulName];
    return spellings.includes(consulName.toLowerCase()) ? native : distinct;
  }
  // A roster outlasts the last instance, so a service also keeps its name through a restart.
  return rosters.of(distinct).length > 0 ? distinct : native;
}
