/**
 * The agent has no tokens of its own to compare with, so it asks a member who a caller is. While no member responds, it
 * relies on the last response for that token. A token about which it knows nothing may use only what it registered itself.
 */

import type { Facilities } from '../../client/calls/facilities.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import { detached } from '../../shared/base/text/own-copy.ts';
import { hiddenInstance } from '../../shared/model/access/limited-reads.ts';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import { environmentsOf, mayChange, obstacleFor } from '../../shared/model/access/write-rights.ts';
import { nativeNamesOf } from '../../shared/model/consul/native-names.ts';
import { readGrantOf, seesShared } from '../../shared/replicated/access/read-limits.ts';
import { environmentIn } from '../../shared/replicated/consul/meta.ts';
import { agentService } from '../../shared/replicated/nodes/nodes.ts';
import type { OwnedService } from './definitions.ts';
import { type MemberCalls, RefusalError } from './member-calls.ts';

/** A deleted or changed token keeps its rights at the agent's own endpoints for this long. */
export const identityMs = 10_000;

/** A 401 or 403 is cached only briefly, because the token may be created at any moment. */
const refusalMs = 1_000;

const maxRemembered = 2_000;
const maxLookups = 64;

interface Known {
  readonly identity: IdentityRecord | RefusalError;
  readonly untilMs: number;
}

/** The token of a node reads all services of that node, as it does at a member. */
function mayRead(record: IdentityRecord, service: OwnedService | null, node: string): boolean {
  if (!record.read_services || record.node?.toLowerCase() === node.toLowerCase()) return true;
  const limit = { grants: record.read_grants ?? [readGrantOf(record)] };
  const names = service ? nativeNamesOf(service.name) : [agentService];
  return names.some((name) => seesShared(limit, name, environmentIn(service?.meta)));
}

export class Callers {
  readonly #members: MemberCalls;
  readonly #facilities: Facilities;
  readonly #areRemote: boolean;
  /** Refusals have their own map, so that a program with ever new wrong tokens cannot push out the valid tokens. */
  readonly #valid = new RecentMap<string | undefined, Known>(maxRemembered);
  readonly #refused = new RecentMap<string | undefined, Known>(
    maxRemembered,
    (token) => 1 + Math.floor((token?.length ?? 0) / 1_000),
  );
  readonly #lookups = new Map<string | undefined, Promise<void>>();

  constructor(members: MemberCalls, facilities: Facilities, areRemote = false) {
    this.#areRemote = areRemote;
    this.#members = members;
    this.#facilities = facilities;
  }

  /**
   * Returns a test for what the token may read on this agent's node, or `null` if that is unknown. The test takes `null`
   * for the node itself.
   * @throws RefusalError if the members refuse the token
   */
  async readableBy(
    token: string | undefined,
    node: string,
  ): Promise<((service: OwnedService | null) => boolean) | null> {
    const record = await this.#identityOf(token);
    return record && ((service) => mayRead(record, service, node));
  }

  /**
   * Checks a token that is not the owner's.
   * @param service is `null` for the node
   * @param node the name of this agent's node
   * @throws RefusalError unless the token may change the service
   */
  async requireRight(token: string | undefined, service: OwnedService | null, node: string): Promise<void> {
    const record = await this.#identityOf(token);
    if (!record) {
      const owner = service ? 'the token that registered the service' : 'the token of the agent';
      throw new RefusalError(503, `No member can check this token now. Try again later, or use ${owner}.`);
    }
    if (record.node !== undefined && record.node.toLowerCase() !== node.toLowerCase())
      throw new RefusalError(
        403,
        `This token is limited to the node ${record.node}, and this is ${node}. Use another token.`,
      );
    const names = service ? nativeNamesOf(service.name) : [];
    const name = names.find((each) => mayChange(record, each)) ?? names[0] ?? agentService;
    if (!obstacleFor(record, name, environmentIn(service?.meta), node)) return;
    if (service && !mayRead(record, service, node)) throw new RefusalError(403, hiddenInstance(record).message);
    const what = service
      ? `The service ID ${JSON.stringify(service.id)} belongs to another token`
      : 'This changes the node';
    throw new RefusalError(
      403,
      `${what}. Use a token that may write the service "${name}"${environmentsOf(record, name) ? ' in its environment' : ''}.`,
    );
  }

  /** @throws RefusalError unless a member has confirmed that the token may change some service */
  async requireWriter(token: string | undefined): Promise<void> {
    const record = await this.#identityOf(token);
    if (!record) throw new RefusalError(503, 'No member can check the rights of this caller now. Try again later.');
    if (record.admin || record.node !== undefined || record.write.length > 0) return;
    throw new RefusalError(
      403,
      'The agent lends its token only to programs on its own machine. Send a token that may write the service.',
    );
  }

  async #identityOf(sent: string | undefined): Promise<IdentityRecord | null> {
    // A token that is a part of a URL would keep the whole URL in memory.
    const token = sent && detached(sent);
    const known = () => this.#valid.get(token) ?? this.#refused.get(token);
    const before = known();
    if (!before || before.untilMs <= this.#facilities.monotonicMs()) {
      const lookup = this.#lookUp(token);
      if (!before || !this.#members.isCutOff) await lookup;
    }
    const identity = known()?.identity ?? null;
    if (identity instanceof RefusalError) throw identity;
    return identity;
  }

  async #lookUp(token: string | undefined): Promise<void> {
    if (!this.#lookups.has(token) && this.#lookups.size < maxLookups) {
      const lookup = this.#ask(token).finally(() => this.#lookups.delete(token));
      this.#lookups.set(token, lookup);
    }
    await this.#lookups.get(token);
  }

  async #ask(token: string | undefined): Promise<void> {
    const remember = (identity: Known['identity'], forMs: number) => {
      const map = identity instanceof RefusalError && !this.#valid.get(token) ? this.#refused : this.#valid;
      map.set(token, { identity, untilMs: this.#facilities.monotonicMs() + forMs });
    };
    try {
      const ask = (signal: AbortSignal) =>
        this.#members.send<IdentityRecord>({
          method: 'GET',
          path: '/v1/whoami',
          token,
          isForRemoteCaller: this.#areRemote,
          signal,
        });
      remember(await this.#members.forCaller(ask), identityMs);
    } catch (error) {
      if (error instanceof RefusalError && [401, 403].includes(error.status)) remember(error, refusalMs);
    }
  }
}
