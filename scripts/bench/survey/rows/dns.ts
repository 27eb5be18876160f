import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { decode, encode, type RecordType } from 'dns-packet';
import { host } from '../../consul/servers.ts';
import { after, type Expected, fill, nativeIdOf, only, type Round, type Row, shared, type TableOf } from '../row.ts';

/** The query allows a large response, so that neither system truncates the ten records of a service. */
export function dnsQueryOf(name: string, type: RecordType): Buffer {
  const options = {
    type: 'OPT',
    name: '.',
    udpPayloadSize: 4_096,
    extendedRcode: 0,
    ednsVersion: 0,
    flags: 0,
    flag_do: false,
  } as const;
  return encode({ type: 'query', id: 1, questions: [{ name, type }], additionals: [{ ...options, options: [] }] });
}

export function dns(name: string, type: RecordType, expected: Expected): Row {
  const send = async (round: Round) => {
    const socket = createSocket('udp4');
    try {
      socket.send(dnsQueryOf(fill(name, round), type), round.at.dnsPort, host);
      const [bytes] = await once(socket, 'message', { signal: AbortSignal.timeout(30_000) });
      const { questions: _asked, ...response } = decode(bytes);
      return { text: JSON.stringify(response) };
    } finally {
      socket.close();
    }
  };
  return { kind: 'read', send, expected };
}

/** The keys are the kinds of names that `parseName` knows, and `reverse`. */
export const dnsRows: TableOf = ({ chosen, ofService, shape, hasNodes }) => {
  const { service, node, address } = chosen;
  const [addresses, own] = [only('address', ofService), only('address', [chosen])];
  const reversed = `${address.split('.').reverse().join('.')}.in-addr.arpa`;
  return {
    'service, A': shared(dns(`${service}.service.consul`, 'A', addresses)),
    'service, SRV': shared(dns(`${service}.service.consul`, 'SRV', addresses)),
    'service, by tag': shared(dns(`fleet.${service}.service.consul`, 'A', addresses)),
    'service, unknown': shared(dns('unknown.service.consul', 'A', /NXDOMAIN/)),
    'service, nearest': dns(`${service}.query.consul`, 'A', addresses),
    'service, one instance': after(nativeIdOf(chosen), dns(`{made}.${service}.instance.manifest`, 'A', own)),
    ...(shape === 'environments' && {
      'service, in a preview': dns(`pr-9-on-staging.or-base.${service}.service.manifest`, 'A', addresses),
    }),
    node: shared(dns(`${node}.node.consul`, 'A', own)),
    address: shared(dns(`${Buffer.from(address.split('.').map(Number)).toString('hex')}.addr.dc1.consul`, 'A', own)),
    // The fleet has loopback addresses, and only those of nodes have names.
    reverse: hasNodes ? shared(dns(reversed, 'PTR', /"PTR".*\.(consul|manifest)"/)) : dns(reversed, 'PTR', /REFUSED/),
    zone: shared(dns('consul', 'SOA', /"SOA"/)),
    empty: dns('service.consul', 'A', /NOERROR/),
    unknown: dns('nothing.dc1.consul', 'A', /NXDOMAIN/),
  };
};
