import { RecentMap } from '../../shared/base/recent-map.ts';
import { distinctName, nativeName } from '../../shared/model/consul/native-names.ts';
import type { MemberContext } from '../context/member-context.ts';

const maxChoices = 1_000;

/**
 * Chooses the name for a new instance of a service of Consul. A service stays under the name that it has, because its callers,
 * its minimum and its verdict depend on that name.
 */
export class ListedNames {
  readonly #context: MemberContext;
  /** The services that were given a free native name, and whose registrations may still be on their way into the log. */
  readonly #choices = new RecentMap<string, { readonly spelling: string; readonly untilMs: number }>(maxChoices);

  constructor(context: MemberContext) {
    this.#context = context;
  }

  of(consulName: string): string {
    const { catalog, rosters } = this.#context.state;
    const [native, distinct, spelling] = [nativeName(consulName), distinctName(consulName), consulName.toLowerCase()];
    if (distinct === undefined) return native;
    if (catalog.service(distinct)) return distinct;
    const listed = catalog.service(native);
    if (listed) {
      const [first] = listed.headers();
      const spellings = listed.clashingSpellings() ?? [first?.registration.consulName];
      return spellings.includes(spelling) ? native : distinct;
    }
    // A roster outlasts the last instance, so a service also keeps its name through a restart.
    return rosters.of(distinct).length === 0 && this.#take(native, spelling) ? native : distinct;
  }

  /** Returns false if another service has just been given this native name. */
  #take(native: string, spelling: string): boolean {
    const [chosen, nowMs] = [this.#choices.get(native), this.#context.nowMs()];
    if (chosen && chosen.spelling !== spelling && nowMs < chosen.untilMs) return false;
    this.#choices.set(native, { spelling, untilMs: nowMs + this.#context.settings.requestTimeoutMs });
    return true;
  }
}
