import { Ending } from '../../client/calls/ending.ts';
import { RecentTexts } from '../../shared/base/recent-map.ts';
import { LogLimit } from '../../shared/base/runtime/log-limit.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { dnsQueryPath } from '../../shared/listeners/agent-protocol.ts';
import { parseName, reversedAddress } from '../../shared/listeners/dns-names.ts';
import { encodeResponse, type Query, type ResponseCode, readQuery } from '../../shared/listeners/dns-packets.ts';
import type { Endpoint } from '../../shared/replicated/endpoints.ts';
import type { AgentLog } from '../agent-log.ts';
import type { AgentConfig, DnsConfig } from '../config/agent-config.ts';
import { parseObject } from '../json.ts';
import { memoryLimits } from '../memory/answer-memory.ts';
import { namesLeader, questionOf } from '../memory/questions.ts';
import { queryFor, withOutsideAddresses } from './dns-aliases.ts';
import { answerCountOf, hasAnswers, plainQueryOf, withName } from './dns-messages.ts';
import { encodeRecords, type Records, recordsOf, renamed, rotated, unresolvedHostOf, withTtl } from './dns-records.ts';
import { OutageError } from './failover.ts';
import type { ForwarderOptions } from './forwarder.ts';
import { type AgentLimits, agentLimits } from './limits.ts';
import { bearer, type Reply } from './member-connection.ts';
import { probeTickMs } from './member-pool.ts';
import { recurse } from './recursors.ts';

export interface DnsResolverOptions extends Omit<ForwarderOptions, 'nodeName' | 'environment'> {
  readonly log: AgentLog;
  /** Returns the current settings, which a reload can change. */
  readonly settings: () => Pick<AgentConfig, 'domain' | 'altDomain' | 'dnsConfig' | 'recursors'>;
  readonly limits?: AgentLimits | undefined;
}

/** The members serve these domains. Another domain of the agent is translated into the first. */
const memberDomains = ['consul', 'manifest'] as const;

const isOwnZone = (zone: string): boolean => !memberDomains.some((each) => each === zone);

/** Resolvers give up after 2 to 5 s, so a query leaves a slow member much sooner than an HTTP request does. */
const attemptMs = 600;

/** The resolver of Node.js adapts to a fast server, and then loses some of the responses that take more than a second. */
const limitMs = { unknown: 4_000, remembered: 800, duringOutage: 300 };

/** How long a query without a remembered answer waits for a member to return. */
const patienceMs = 1_500;

/** The agent fills a UDP response up to the size that the caller names, as Consul does. No packet can be larger than this. */
const maxUdpBytes = 65_507;

/** Limits the work for one query, however the aliases of services point to each other. */
const maxFollowedAliases = 8;

/** The agent warns once for each name whose response omits records, and remembers at most this many names. */
const maxShortenedNames = 1_000;

/** Answers DNS queries from the members, from memory, or from the recursors. */
export class DnsResolver {
  readonly #options: DnsResolverOptions;
  readonly #warnings = new LogLimit();
  readonly #shortenedNames = new RecentTexts<true>(maxShortenedNames);
  #recursions = 0;

  constructor(options: DnsResolverOptions) {
    this.#options = options;
  }

  /**
   * @param isBusy whether the agent has no room for another query that waits
   * @returns `null` if the packet gets no response
   */
  async resolve(packet: Buffer, isTcp: boolean, isBusy: boolean): Promise<Buffer | null> {
    const query = readQuery(packet, isTcp, maxUdpBytes);
    if (!query) return null;
    const { recursors } = this.#options.settings();
    const response = query.refusal ?? (isBusy ? 'SERVFAIL' : await this.#orFailure(this.#ask(query, packet, isTcp)));
    const result = typeof response === 'string' ? encodeResponse(query, { code: response }) : response;
    // The flag RA tells a resolver that it may send all its queries here.
    if (recursors.length > 0) result.writeUInt8(result.readUInt8(3) | 0x80, 3);
    return result;
  }

  async #ask(query: Query, packet: Buffer, isTcp: boolean): Promise<Buffer | ResponseCode> {
    const { recursors, domain } = this.#options.settings();
    const encode = (records: Records) => this.#encode(records, query, isTcp);
    const zone = this.#zoneOf(query.labels.join('.'));
    if (zone) {
      const found = await this.#askInZone(query, zone);
      return typeof found === 'string' ? found : encode(await this.#withAliasesFollowed(found, query));
    }
    if (reversedAddress(query)) {
      const found = await this.#orFailure(this.#askMembers(query, plainQueryOf(query), 'reverse'));
      if (typeof found !== 'string' && found.answers.length > 0) return encode(this.#translated(found, domain));
      if (found === 'SERVFAIL' && recursors.length === 0) return found;
    }
    return this.#askRecursors(recursors, packet, isTcp);
  }

  /** A caller cannot notice that a response without the mark of truncation omits records, so the log says it. */
  #encode(records: Records, query: Query, isTcp: boolean): Buffer {
    const isLastWord = !isTcp && !this.#options.settings().dnsConfig?.marksTruncation;
    const response = encodeRecords(records, query, isLastWord);
    const [sent, total] = [answerCountOf(response), records.answers.length];
    if (!isLastWord || sent >= total) return response;
    const name = query.labels.join('.');
    if (!this.#shortenedNames.get(name) && this.#warnings.take()) {
      this.#shortenedNames.set(name, true);
      this.#options.log.warn(
        { question: name, type: query.type, sent, total },
        'a DNS response omits records that do not fit into the packet of its caller. If a program needs all of them, set dns_config { enable_truncate = true }',
      );
    }
    return response;
  }

  #orFailure<Result>(asking: Promise<Result>): Promise<Result | 'SERVFAIL'> {
    return asking.catch((error: unknown) => {
      // The pool has logged which members have failed.
      if (!(error instanceof OutageError)) this.#warn(errorText(error));
      return 'SERVFAIL' as const;
    });
  }

  /** One domain can end with another, so the longest one wins. */
  #zoneOf(name: string): string | undefined {
    const { domain, altDomain = domain } = this.#options.settings();
    const zones = [domain, altDomain, ...memberDomains].filter((each) => `.${name}`.endsWith(`.${each}`));
    return zones.sort((one, other) => other.length - one.length)[0];
  }

  /** The memory has the responses as the members gave them, so it stays valid when a domain or a TTL changes. */
  async #askInZone(query: Query, zone: string): Promise<Records | ResponseCode> {
    const { dnsConfig } = this.#options.settings();
    const isOwn = isOwnZone(zone);
    const plain = plainQueryOf(query);
    const asked = isOwn ? withName(plain, (name) => name.slice(0, -zone.length) + memberDomains[0]) : plain;
    const found = await this.#askMembers(query, asked, dnsConfig?.onlyPassing ? 'passing' : 'usual');
    if (typeof found === 'string') return found;
    const ttl = dnsConfig ? ttlOfName(query.labels.slice(0, -zone.split('.').length), dnsConfig) : 0;
    return withTtl(isOwn ? this.#translated(found, zone) : found, ttl);
  }

  /** Moves the names of a member's response into a zone of the agent. */
  #translated(records: Records, zone: string): Records {
    const [from] = memberDomains;
    return renamed(records, (name) => (this.#zoneOf(name) === from ? name.slice(0, -from.length) + zone : name));
  }

  /**
   * The members follow only the aliases in their zones. The agent follows those in its own zones, and asks the recursors for
   * outside hosts, whose addresses it never remembers.
   */
  async #withAliasesFollowed(first: Records, { type, labels }: Query): Promise<Records> {
    if (type === 'CNAME' || type === 'ANY') return first;
    const followed = [labels.join('.')];
    for (let records = first; ;) {
      const host = unresolvedHostOf(records)?.toLowerCase();
      if (host === undefined || followed.includes(host) || followed.length > maxFollowedAliases) return records;
      const zone = this.#zoneOf(host);
      if (zone === undefined) return this.#withOutsideAddresses(records, host, type);
      const query = isOwnZone(zone) && queryFor(host, type);
      if (!query) return records;
      followed.push(host);
      const rest = await this.#askInZone(query, zone);
      if (typeof rest === 'string') return { ...records, code: rest };
      records = { ...rest, answers: [...records.answers, ...rest.answers] };
    }
  }

  async #withOutsideAddresses(records: Records, host: string, type: string): Promise<Records> {
    if (type !== 'A' && type !== 'AAAA') return records;
    return withOutsideAddresses(records, host, type, async (packet, isTcp) => {
      const found = await this.#askRecursors(this.#options.settings().recursors, packet, isTcp);
      return typeof found === 'string' ? null : found;
    });
  }

  async #askRecursors(recursors: readonly Endpoint[], packet: Buffer, isTcp: boolean): Promise<Buffer | ResponseCode> {
    if (recursors.length === 0) return 'REFUSED';
    if (this.#recursions >= (this.#options.limits ?? agentLimits).recursions) return 'SERVFAIL';
    this.#recursions++;
    const response = await recurse(recursors, packet, isTcp, this.#options.facilities).finally(
      () => this.#recursions--,
    );
    return response ?? 'SERVFAIL';
  }

  /** Returns the response of a member to `plain`, or the remembered response during an outage. */
  async #askMembers(
    query: Query,
    plain: Buffer,
    kind: 'usual' | 'passing' | 'reverse',
  ): Promise<Records | ResponseCode> {
    const { failover, memory, pool, facilities, defaultToken, settings } = this.#options;
    const target = `${dnsQueryPath}?dns=${plain.toString('base64url')}${kind === 'passing' ? '&passing=true' : ''}`;
    const question = query.labels.some(namesLeader) ? null : questionOf(target, undefined);
    const isKnown = question !== null && memory.recall(question) !== undefined;
    const hasFallback = isKnown || (kind === 'reverse' && settings().recursors.length > 0);
    const shortMs = pool.hasWorking ? limitMs.remembered : limitMs.duringOutage;
    const ending = new Ending([], hasFallback ? shortMs : limitMs.unknown, facilities);
    let reply: Reply;
    try {
      const served = await failover.send({
        lane: 'dns',
        request: () => ({
          method: 'GET',
          target,
          headers: bearer(defaultToken()),
          hasFallback: isKnown,
          bufferBytes: memoryLimits.answerBytes,
        }),
        isRepeatable: true,
        patienceMs: hasFallback ? 0 : patienceMs,
        attemptMs: ({ isLast }) => (isLast ? limitMs.unknown : attemptMs),
        probeEveryMs: () => probeTickMs,
        signal: ending.signal,
      });
      served.rest?.destroy();
      const isResult = served.status === 200;
      // A server can look up each of its visitors, and the agent would keep refreshing all those questions.
      const isForeignAddress = kind === 'reverse' && isResult && !isKnown && !hasAnswers(served.body);
      reply = question && !isForeignAddress ? await memory.learn(question, served) : served;
    } catch (error) {
      const recalled = error instanceof OutageError && question && memory.recallInOutage(question);
      if (!recalled) throw error;
      return rotated(recordsOf(recalled.body), facilities.random());
    } finally {
      ending.release();
    }
    if (reply.status === 200) return recordsOf(reply.body);
    const isGateway = reply.status === 404;
    this.#warn(
      isGateway ? 'The member is a gateway, which answers no DNS queries.' : String(parseObject(reply.body).message),
    );
    return reply.status === 401 || reply.status === 403 ? 'REFUSED' : 'SERVFAIL';
  }

  #warn(reason: string): void {
    const line = this.#warnings.take();
    if (line) this.#options.log.warn({ reason, ...line }, 'cannot answer a DNS query');
  }
}

/**
 * Returns for how many seconds a client may cache the records of a name.
 * @param labels the name without its zone
 */
function ttlOfName(labels: readonly string[], { nodeTtl, serviceTtls }: DnsConfig): number {
  const name = parseName(labels, '');
  if (name.kind === 'node' || name.kind === 'address') return nodeTtl;
  // A cache would send clients to a former leader.
  if (name.kind !== 'service' || namesLeader(name.conditions ?? '')) return 0;
  let ttl = serviceTtls.get(name.service);
  for (let length = name.service.length; ttl === undefined && length >= 0; length--)
    ttl = serviceTtls.get(`${name.service.slice(0, length)}*`);
  return ttl ?? 0;
}
