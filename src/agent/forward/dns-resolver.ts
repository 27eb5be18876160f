import { dnsQueryPath } from '../../api/access/agent-protocol.ts';
import { encodeResponse, type Query, type ResponseCode, readQuery } from '../../api/dns/packets.ts';
import { LogLimit } from '../../base/runtime/log-limit.ts';
import { errorText } from '../../base/text/error-text.ts';
import { Ending } from '../../client/calls/ending.ts';
import type { Environment } from '../../client/calls/environment.ts';
import type { AgentLog } from '../agent-log.ts';
import { type AnswerMemory, memoryLimits } from '../memory/answer-memory.ts';
import { namesLeader, questionOf } from '../memory/questions.ts';
import { withAliasResolved } from './dns-aliases.ts';
import { fitted, plainQueryOf, rotated, withDomain } from './dns-messages.ts';
import { type Failover, Outage } from './failover.ts';
import { bearer, objectIn, type Reply } from './member-connection.ts';
import { type MemberPool, probeTickMs } from './member-pool.ts';
import { type Recursor, recurse } from './recursors.ts';

export interface DnsResolverOptions {
  readonly pool: MemberPool;
  readonly failover: Failover;
  readonly memory: AnswerMemory;
  readonly environment: Environment;
  readonly log: AgentLog;
  readonly defaultToken: () => string | undefined;
  /** Returns the current settings, which a reload can change. */
  readonly settings: () => { readonly domain: string; readonly recursors: readonly Recursor[] };
}

/** The members serve these domains. Another domain of the agent is translated into the first. */
const memberDomains = ['consul', 'manifest'] as const;

/** Resolvers give up after 2 to 5 s, so a query leaves a slow member much sooner than an HTTP request does. */
const attemptMs = 600;

/** The resolver of Node.js adapts to a fast server, and then loses some of the responses that take more than a second. */
const limitMs = { unknown: 4_000, remembered: 800, duringOutage: 300 };

/** How long a query without a remembered answer waits for a member to return. */
const patienceMs = 1_500;

/** Each query to a recursor takes a socket. The limit also ends a loop between the agent and its recursor. */
const maxRecursions = 256;

/** Answers DNS queries from the members, from memory, or from the recursors. */
export class DnsResolver {
  readonly #options: DnsResolverOptions;
  readonly #warnings = new LogLimit();
  #recursions = 0;

  constructor(options: DnsResolverOptions) {
    this.#options = options;
  }

  /**
   * @param isBusy whether the agent has no room for another query that waits
   * @returns `null` if the packet gets no response
   */
  async resolve(packet: Buffer, isTcp: boolean, isBusy: boolean): Promise<Buffer | null> {
    const query = readQuery(packet, isTcp);
    if (!query) return null;
    const { recursors } = this.#options.settings();
    const zone = this.#zoneOf(query.labels.join('.'));
    let response: Buffer | ResponseCode = query.refusal ?? 'SERVFAIL';
    try {
      if (!query.refusal && !isBusy) {
        response = await (zone ? this.#askMembers(query, zone) : this.#askRecursors(recursors, packet, isTcp));
      }
    } catch (error) {
      // The pool has logged which members have failed.
      if (!(error instanceof Outage)) this.#warn(errorText(error));
    }
    const result = typeof response === 'string' ? encodeResponse(query, { code: response }) : response;
    // The flag RA tells a resolver that it may send all its queries here.
    if (recursors.length > 0) result.writeUInt8(result.readUInt8(3) | 0x80, 3);
    return result;
  }

  #zoneOf(name: string): string | undefined {
    return [this.#options.settings().domain, ...memberDomains].find((each) => `.${name}`.endsWith(`.${each}`));
  }

  /** Turns a member's response into the response to this query. The addresses from recursors are never remembered. */
  async #complete(response: Buffer, query: Query): Promise<Buffer> {
    const [{ recursors }, { type }] = [this.#options.settings(), query];
    if (recursors.length === 0 || (type !== 'A' && type !== 'AAAA')) return fitted(response, query);
    const resolved = await withAliasResolved(response, type, async (host, packet, isTcp) => {
      // The members have followed the aliases in their zones, and a recursor could send such a name back here.
      const found = this.#zoneOf(host.toLowerCase()) ? null : await this.#askRecursors(recursors, packet, isTcp);
      return typeof found === 'string' ? null : found;
    });
    return fitted(resolved, query);
  }

  async #askRecursors(recursors: readonly Recursor[], packet: Buffer, isTcp: boolean): Promise<Buffer | ResponseCode> {
    if (recursors.length === 0) return 'REFUSED';
    if (this.#recursions >= maxRecursions) return 'SERVFAIL';
    this.#recursions++;
    const response = await recurse(recursors, packet, isTcp, this.#options.environment).finally(
      () => this.#recursions--,
    );
    return response ?? 'SERVFAIL';
  }

  async #askMembers(query: Query, zone: string): Promise<Buffer | ResponseCode> {
    const { failover, memory, pool, environment, defaultToken } = this.#options;
    const isTranslated = !memberDomains.some((each) => each === zone);
    const plain = isTranslated ? withDomain(plainQueryOf(query), zone, memberDomains[0]) : plainQueryOf(query);
    const inZone = (response: Buffer) => (isTranslated ? withDomain(response, memberDomains[0], zone) : response);
    const target = `${dnsQueryPath}?dns=${plain.toString('base64url')}`;
    const question = query.labels.some(namesLeader) ? null : questionOf(target, undefined);
    const isKnown = question !== null && memory.recall(question) !== undefined;
    const knownMs = pool.hasWorking ? limitMs.remembered : limitMs.duringOutage;
    const ending = new Ending([], isKnown ? knownMs : limitMs.unknown, environment);
    let reply: Reply;
    try {
      const served = await failover.send({
        lane: 'dns',
        request: () => ({
          method: 'GET',
          target,
          headers: bearer(defaultToken()),
          bufferBytes: memoryLimits.answerBytes,
        }),
        isRepeatable: true,
        patienceMs: isKnown ? 0 : patienceMs,
        attemptMs: ({ isLast }) => (isLast ? limitMs.unknown : attemptMs),
        probeEveryMs: () => probeTickMs,
        signal: ending.signal,
      });
      served.rest?.destroy();
      reply = question ? await memory.learn(question, served) : served;
    } catch (error) {
      const recalled = error instanceof Outage && question && memory.recallInOutage(question);
      if (!recalled) throw error;
      return this.#complete(rotated(inZone(recalled.body), query, environment.random()), query);
    } finally {
      ending.release();
    }
    if (reply.status === 200) return this.#complete(inZone(reply.body), query);
    const isTooOld = reply.status === 404;
    this.#warn(isTooOld ? 'The member is a gateway, or runs an older release.' : String(objectIn(reply.body).message));
    return reply.status === 401 || reply.status === 403 ? 'REFUSED' : 'SERVFAIL';
  }

  #warn(reason: string): void {
    const line = this.#warnings.take();
    if (line) this.#options.log.warn({ reason, ...line }, 'cannot answer a DNS query');
  }
}
