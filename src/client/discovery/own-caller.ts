import {
  boundaryOfCaller,
  type Caller,
  effectiveCaller,
  kindOfCaller,
  parseCaller,
} from '../../shared/model/selector/caller.ts';
import { namesPlace } from '../../shared/model/selector/named-places.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Environment } from '../../shared/replicated/records.ts';

/**
 * Returns who asks in a lookup, or `undefined` if the lookup gets all instances that match its filter.
 * @param told the field `caller` of the records, in which a member names the environment of the agent or the token
 */
export type CallerOf = (told?: string) => Caller | undefined;

/** Knows who a client is: by its setting, by what members report of its agent or token, and by its own registrations. */
export class OwnCaller {
  /** The client's own setting. */
  readonly environment: Environment | undefined;
  /** These functions are called when a registration has changed the caller. */
  readonly listeners = new Set<() => void>();
  readonly #wantsAll: boolean;
  /** The environment of all instances that the client has registered for its own program. */
  #registeredIn: Environment | 'several' | undefined;
  #told: string | undefined;

  /** @param setting `''` asks for all standard environments */
  constructor(setting: Environment | '' | undefined) {
    this.environment = setting || undefined;
    this.#wantsAll = setting === '';
  }

  /** The environment of the client's agent or token, once a member has reported it to a view. */
  get toldEnvironment(): Environment | undefined {
    return boundaryOfCaller(parseCaller(this.#told));
  }

  noteRegistered(environment: Environment): void {
    const earlier = this.#own;
    this.#registeredIn = (this.#registeredIn ?? environment) === environment ? environment : 'several';
    if (this.#own !== earlier) for (const listener of this.listeners) listener();
  }

  /** Returns who asks in a lookup for traffic, or `undefined` if the lookup gets all instances that match its filter. */
  ofLookup(filter: InstanceFilter): CallerOf | undefined {
    if (this.#wantsAll || namesEnvironments(filter)) return undefined;
    if (this.environment) return () => this.environment;
    if (!namesPlace(filter)) return (told) => effectiveCaller(this.#own, told);
    if (namesPlace({ ...filter, tags: undefined })) return undefined;
    // A tag such as `qa` can mean an environment, but it must not lead out of the environment of the agent.
    return (told) => {
      const caller = effectiveCaller('plain', told);
      return kindOfCaller(caller) === 'inside' ? caller : undefined;
    };
  }

  /** Works like `ofLookup`. A view always uses the client's own token, so what it learns is true of the client. */
  ofView(filter: InstanceFilter): CallerOf | undefined {
    const callerOf = this.ofLookup(filter);
    if (!callerOf) return undefined;
    return (told) => {
      this.#told = told ?? this.#told;
      return callerOf(told);
    };
  }

  /** A list is an inventory, so only the client's own setting narrows it. */
  ofList(filter: InstanceFilter): CallerOf | undefined {
    return this.environment && this.ofLookup(filter);
  }

  get #own(): Caller {
    const only = this.#registeredIn ?? 'production';
    return this.environment ?? (only === 'production' || only === 'several' ? 'plain' : `prefers:${only}`);
  }
}

function namesEnvironments({ environment, include_environment }: InstanceFilter): boolean {
  return (environment ?? include_environment) !== undefined;
}
