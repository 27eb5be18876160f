import { andThen, type Eventually } from '../../../shared/base/eventually.ts';
import { scopeOfService } from '../../../shared/consul/members-alias.ts';
import { type Name, parseHost, parseName, reversedAddress, zones } from '../../../shared/listeners/dns-names.ts';
import { encodeNameless, encodeRecord, type Query, type Response } from '../../../shared/listeners/dns-packets.ts';
import { lookupOfAddress } from '../../../shared/model/consul/instance-indexes.ts';
import { noLimitMs, outdatedLeaderError } from '../../../shared/model/leader-limit.ts';
import { isPeerRegion } from '../../../shared/model/regions/listed-regions.ts';
import { keyOfNode } from '../../../shared/replicated/consul/compat.ts';
import { mayList } from '../access/limited-readers.ts';
import type { Call } from '../call.ts';
import { operations } from '../operations.ts';
import {
  type Alias,
  type Answers,
  answersOfAddress,
  answersView,
  type Domain,
  nameServers,
  nodeAnswersView,
  type ProductionMark,
} from './records.ts';
import { nameView } from './reverse.ts';

/** What a response needs to know about the cluster, besides its instances. */
export interface DnsCluster {
  readonly datacenter: string;
  hasRegion(name: string): boolean;
  /** The REST addresses of the members. */
  memberAddresses(): readonly string[];
}

const ownState = { consistency: 'stale' } as const;

/** Only these types have results of their own. All other types share one cached result, which is empty or an alias. */
const servedTypes: ReadonlySet<string> = new Set(['A', 'AAAA', 'SRV', 'ANY']);

/** Limits the work for one query, however the aliases of services point to each other. */
const maxFollowedAliases = 8;

/** `minimum` is 0, so that resolvers do not cache negative responses. */
const soaOf = (zone: string) => ({
  type: 'SOA' as const,
  data: {
    mname: `ns.${zone}`,
    rname: `hostmaster.${zone}`,
    serial: 1,
    refresh: 3_600,
    retry: 600,
    expire: 86_400,
    minimum: 0,
  },
});

const authorities = new Map(
  [...zones].map((zone = '') => [zone, encodeRecord({ ...soaOf(zone), name: zone, ttl: 0 })]),
);

/** Translates a query into reads of the member's own state. */
export function respond(
  query: Query,
  call: Call,
  cluster: DnsCluster,
  onlyPassing = false,
): Eventually<Response & ProductionMark> {
  const { labels, type, refusal } = query;
  const address = refusal ? null : reversedAddress(query);
  if (address) return respondWithName(address, call, cluster);
  const zone = labels.at(-1) ?? '';
  if (refusal || !zones.has(zone)) return { code: refusal ?? 'REFUSED' };
  const name = parseName(labels.slice(0, -1), cluster.datacenter);
  const lookup = new Lookup(type, call, cluster, labels, onlyPassing);
  return andThen(lookup.resolve(name, zone), (found) =>
    found && lookup.hidesOthers ? { ...found, hidesOthers: true } : (found ?? responseWith([], zone)),
  );
}

/** An unknown address is refused, because the reverse zones belong to other servers, which may know it. */
function respondWithName(address: string, call: Call, { datacenter }: DnsCluster): Eventually<Response> {
  const read = {
    scope: { of: 'indexed', lookups: [lookupOfAddress(address)] },
    view: nameView(address, datacenter),
  } as const;
  return andThen(call.run(operations.listing, read, ownState), ({ value }): Response => {
    const data = value as string | null;
    return data
      ? { code: 'NOERROR', answers: [{ record: encodeNameless({ type: 'PTR', data }) }] }
      : { code: 'REFUSED' };
  });
}

/** Resolves the name of one query. Aliases within the zones of this server are followed (RFC 1034, 4.3.2). */
class Lookup {
  readonly #type: string;
  readonly #call: Call;
  readonly #cluster: DnsCluster;
  readonly #question: readonly string[];
  readonly #onlyPassing: boolean;
  readonly #followed: string[] = [];
  /** See `ProductionMark`. It is about the name of the question, and not about its aliases. */
  hidesOthers = false;

  constructor(type: string, call: Call, cluster: DnsCluster, question: readonly string[], onlyPassing: boolean) {
    this.#type = type;
    this.#call = call;
    this.#cluster = cluster;
    this.#question = question;
    this.#onlyPassing = onlyPassing;
  }

  /** @returns `null` if the name has only aliases that lead in a circle, or too far */
  resolve(name: Name, zone: string): Eventually<Response | null> {
    return andThen(this.#answersOf(name, { datacenter: this.#cluster.datacenter, zone }), (answers) => {
      if (answers?.hidesOthers && this.#followed.length === 0) this.hidesOthers = true;
      if (!areAliases(answers)) return responseWith(answers, zone);
      const followed = this.#follow(answers);
      if (!answers[0]?.isFallback) return followed;
      return followed.then((response) => (response && !response.authority ? response : responseWith([], zone)));
    });
  }

  #answersOf(name: Name, domain: Domain): Eventually<Answers> {
    const type = this.#type;
    const { datacenter } = name;
    // An unknown region has no instances, so the name of a service needs no such check.
    const isOfRegion = name.kind !== 'service' && datacenter !== undefined && isPeerRegion(datacenter);
    if (isOfRegion && !this.#cluster.hasRegion(datacenter)) return null;
    switch (name.kind) {
      case 'service': {
        const scope = scopeOfService(name.service, datacenter);
        const asked = this.#onlyPassing ? { ...name, onlyPassing: true } : name;
        const view = answersView(asked, servedTypes.has(type) ? type : '', domain);
        // A hidden service is answered like an unknown name, and also at once while the cluster has no leader.
        const { readLimit } = this.#call.identity;
        if (readLimit && !mayList(readLimit, scope)) return null;
        return andThen(this.#call.run(operations.listing, { scope, view }, ownState), ({ value, stalenessMs }) => {
          const answers = value as Answers;
          if ((stalenessMs ?? 0) >= (answers?.leaderLimitMs ?? noLimitMs)) throw outdatedLeaderError();
          return answers;
        });
      }
      case 'node': {
        // A sync copies no nodes, so those of other regions have no names here.
        if (isOfRegion) return null;
        const read = { scope: { of: 'indexed', key: keyOfNode(name.node) }, view: nodeAnswersView(type) } as const;
        return andThen(this.#call.run(operations.listing, read, ownState), ({ value }) => value as Answers);
      }
      case 'address':
        return answersOfAddress(name.address, type);
      case 'zone':
        return [
          ...(type === 'SOA' || type === 'ANY' ? [{ record: encodeNameless(soaOf(domain.zone)) }] : []),
          ...(type === 'NS' || type === 'ANY' ? nameServers(this.#cluster.memberAddresses(), domain) : []),
        ];
      default:
        return name.kind === 'empty' ? [] : null;
    }
  }

  /** Takes a random alias. If that alias leads to no record, another instance of the service may still have one. */
  async #follow(aliases: readonly Alias[]): Promise<Response | null> {
    const first = Math.floor(Math.random() * aliases.length);
    let negative: Response | null = null;
    for (let tried = 0; tried < Math.min(aliases.length, maxFollowedAliases); tried++) {
      const { host, record } = aliases[(first + tried) % aliases.length] as Alias;
      const plain = host.replace(/\.$/, '');
      if (plain === this.#question.join('.') || this.#followed.includes(plain)) continue;
      const name = parseHost(plain, this.#cluster.datacenter);
      if (!name || this.#type === 'CNAME' || this.#type === 'ANY') return { code: 'NOERROR', aliases: [record] };
      if (this.#followed.length === maxFollowedAliases) break;
      this.#followed.push(plain);
      const rest = await this.resolve(name, plain.slice(plain.lastIndexOf('.') + 1));
      if (!rest) continue;
      const response = { ...rest, aliases: [record, ...(rest.aliases ?? [])] };
      if (!rest.authority) return response;
      // NXDOMAIN for one type would make a resolver discard the addresses of the other type.
      if (negative?.code !== 'NOERROR') negative = response;
    }
    return negative;
  }
}

function areAliases(answers: Answers): answers is readonly Alias[] {
  return answers?.[0] !== undefined && 'host' in answers[0];
}

function responseWith(answers: Answers, zone: string): Response {
  if (!answers?.length) return { code: answers ? 'NOERROR' : 'NXDOMAIN', authority: authorities.get(zone) };
  // The first record is random, because many clients use only that record.
  return { code: 'NOERROR', answers, first: Math.floor(Math.random() * answers.length) };
}
