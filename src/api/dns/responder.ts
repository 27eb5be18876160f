import { andThen, type Eventually } from '../../base/eventually.ts';
import { nativeName } from '../../model/consul/mapping.ts';
import { operations } from '../operations.ts';
import type { Call } from '../pipeline.ts';
import { parseName, zones } from './names.ts';
import { encodeNameless, encodeRecord, type Query, type Response } from './packets.ts';
import { type Answers, answersOfAddress, answersView } from './records.ts';

const ownState = { consistency: 'stale' } as const;

/** The types for which a service has records. All others share one empty result. */
const servedTypes: ReadonlySet<string> = new Set(['A', 'AAAA', 'SRV', 'CNAME', 'ANY']);

/** No negative response is cached: `minimum` is 0. */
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

/** Translates a query into a read of the member's own state. */
export function respond({ labels, type, refusal }: Query, call: Call, datacenter: string): Eventually<Response> {
  const zone = labels.at(-1) ?? '';
  const authority = authorities.get(zone);
  if (refusal || !authority) return { code: refusal ?? 'REFUSED' };
  const withAnswers = (answers: Answers): Response => {
    if (!answers?.length) return { code: answers ? 'NOERROR' : 'NXDOMAIN', authority };
    // Many clients use the first one.
    return { code: 'NOERROR', answers, first: Math.floor(Math.random() * answers.length) };
  };
  const name = parseName(labels.slice(0, -1), datacenter);
  switch (name.kind) {
    case 'service': {
      const scope = { of: 'service', name: nativeName(name.service) } as const;
      const view = answersView(name, servedTypes.has(type) ? type : '', `addr.${datacenter}.${zone}`);
      return andThen(call.run(operations.listing, { scope, view }, ownState), ({ value }) =>
        withAnswers(value as Answers),
      );
    }
    case 'address': {
      const isShort = name.hex.length === 8;
      const address = isShort ? Buffer.from(name.hex, 'hex').join('.') : (name.hex.match(/.{4}/g) ?? []).join(':');
      return withAnswers(answersOfAddress(address, type));
    }
    case 'zone':
      return withAnswers(type === 'SOA' ? [{ record: encodeNameless(soaOf(zone)) }] : []);
    default:
      return withAnswers(name.kind === 'empty' ? [] : null);
  }
}
