import type { HostNode } from '../../shared/model/nodes/node-records.ts';
import { Callers } from './callers.ts';
import type { HostConfig, HostParts } from './host-parts.ts';
import type { Inventory } from './inventory.ts';
import type { RefusalError } from './member-calls.ts';
import { type DefinitionOrigin, rulesOf } from './origins.ts';
import { nodeSlot } from './slot.ts';

interface HostState {
  readonly config: HostConfig;
  readonly inventory: Inventory;
  /** A token's rights depend on the environment, which a service can have from its host. */
  readonly filled: Inventory;
  readonly node: HostNode;
}

/**
 * Decides which token stands for a caller or a service, and what a caller owns and sees. A `caller` is the token of a request
 * as it was sent, and a `key` is the id of a service or `nodeSlot`.
 */
export class HostAccess {
  readonly callers: Callers;
  readonly #remoteCallers: Callers;
  readonly #parts: HostParts;
  readonly #host: HostState;

  constructor(parts: HostParts, host: HostState) {
    this.callers = new Callers(parts.members, parts.facilities);
    this.#remoteCallers = new Callers(parts.members, parts.facilities, true);
    this.#parts = parts;
    this.#host = host;
  }

  isOwner(caller: string | undefined, key: string): boolean {
    const token = this.tokenOfCaller(caller);
    const tokens = this.#tokens;
    if (key === nodeSlot) return token === (tokens.agent ?? tokens.default);
    const service = this.#host.inventory.service(key);
    return service !== undefined && token === this.tokenOfOrigin(service);
  }

  /**
   * Checks a caller on another machine. While no member responds, the agent accepts a new service with any token, and runs
   * its checks. An agent with a token gives that trust only to local callers.
   * @throws RefusalError unless the caller owns a service here, or the members admit its request
   */
  async admitRemote(caller: string | undefined, isWrite: boolean): Promise<void> {
    const keys = [nodeSlot, ...this.#host.inventory.record.services.map(({ id }) => id)];
    if (caller && keys.some((key) => this.isOwner(caller, key))) return;
    const hasToken = Boolean(this.#tokens.default || this.#tokens.agent);
    if (isWrite && hasToken) await this.#remoteCallers.requireWriter(caller);
    else await this.#remoteCallers.readableBy(caller, this.#host.node.name);
  }

  /** Why the members refuse the token that DNS queries and requests without a token get, if they do. */
  refusalOfDefaultToken(): Promise<RefusalError | null> {
    const token = this.#tokens.default;
    if (!token) return Promise.resolve(null);
    return this.callers.readableBy(token, this.#host.node.name).then(
      () => null,
      (refusal: RefusalError) => refusal,
    );
  }

  /** Returns a function that tells which services the caller may see. @throws RefusalError */
  async visibleTo(caller: string | undefined): Promise<(key: string) => boolean> {
    const mayRead = await this.callers.readableBy(this.tokenOfCaller(caller), this.#host.node.name);
    return (key) => mayRead?.(this.#host.filled.service(key) ?? null) || this.isOwner(caller, key);
  }

  /** Returns the ids of the services that the caller may not see. An unknown token sees only its own. */
  async hiddenFrom(caller: string | undefined): Promise<readonly string[]> {
    const mayRead = await this.callers.readableBy(this.tokenOfCaller(caller), this.#host.node.name).catch(() => null);
    const hidden = this.#host.filled.record.services.filter((service) => !mayRead?.(service));
    return hidden.map(({ id }) => id).filter((id) => !this.isOwner(caller, id));
  }

  /** A local caller without a token gets the default token, but never `acl.tokens.agent`. An empty token stands for none. */
  tokenOfCaller(caller: string | undefined): string | undefined {
    const tokens = this.#tokens;
    return caller ?? tokens.default ?? (tokens.agent === undefined ? undefined : '');
  }

  get #tokens(): HostConfig['tokens'] {
    const own = this.#parts.token?.();
    return own ? { default: own, agent: own } : this.#host.config.tokens;
  }

  tokenOfOrigin(origin: DefinitionOrigin): string | undefined {
    if (rulesOf(origin).token === 'caller') return this.tokenOfCaller(origin.token);
    return origin.token ?? this.#tokens.default ?? this.#tokens.agent;
  }

  /** The node, and a removed service without a token, use the token of the agent. */
  tokenOfOwner(key: string, stored: string | undefined): string | undefined {
    const service = this.#host.inventory.service(key);
    if (service) return this.tokenOfOrigin(service);
    return key === nodeSlot ? undefined : (stored ?? this.#tokens.default);
  }
}
