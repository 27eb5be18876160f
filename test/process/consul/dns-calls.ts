/** The services and the DNS queries with which the comparison tests both agents. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import type { Answer } from 'dns-packet';
import { messagesIn } from '../../../src/agent/forward/dns-messages.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';
import { decode, edns, framed, queryOf } from '../../server/api/dns/dns-member.ts';

export const sizes = { few: 5, many: 40, most: 200 };

const service = (name: string, address: string, id = name) =>
  `services { id = "${id}", name = "${name}", address = "${address}", port = 8080, tags = ["blue"] }`;

/** Both agents read these lines. */
export const dnsSettings: readonly string[] = [
  'alt_domain = "corp.test"',
  'dns_config { service_ttl { "many" = "5s" } }',
  ...Object.entries(sizes).flatMap(([name, count]) =>
    Array.from({ length: count }, (_, at) => service(name, `127.0.1.${at + 1}`, `${name}-${at}`)),
  ),
  service('one', '127.0.0.7'),
  service('six', '::1'),
  service('alias', 'one.service.consul'),
  service('own-alias', 'one.service.corp.test'),
  service('outside', 'db.example.test'),
];

export const dnsQuestions: readonly (readonly [name: string, type: string])[] = [
  ...Object.keys(sizes).flatMap((name) => [
    [`${name}.service.consul`, 'A'] as const,
    [`_${name}._tcp.service.consul`, 'SRV'] as const,
    [`blue.${name}.service.dc1.consul`, 'SRV'] as const,
  ]),
  ['_few._blue.service.corp.test', 'SRV'],
  ['FEW.Service.Consul', 'A'],
  ['six.service.consul', 'AAAA'],
  ['six.service.consul', 'A'],
  ['red.few.service.consul', 'A'],
  ['absent.service.consul', 'SRV'],
  ['real.node.consul', 'A'],
  ['7f000105.addr.dc1.consul', 'A'],
  ['alias.service.consul', 'A'],
  ['own-alias.service.corp.test', 'A'],
  ['outside.service.consul', 'A'],
];

/** A number is the size that a UDP query names with EDNS. */
export type Transport = 'tcp' | 'udp' | number;

export interface DnsResult {
  readonly code: string;
  readonly isTruncated: boolean;
  readonly bytes: number;
  /** Each text has what a resolver takes from one record. The target of an SRV record is replaced by its address. */
  readonly records: readonly string[];
}

async function exchange(port: number, query: Buffer, isTcp: boolean): Promise<Buffer> {
  const signal = AbortSignal.timeout(processPatienceMs);
  if (isTcp) {
    const socket = connect({ port, host: '127.0.0.1', signal });
    socket.write(framed(query));
    return (
      await messagesIn(socket, 0xffff)
        .next()
        .finally(() => socket.destroy())
    ).value;
  }
  const socket = createSocket('udp4');
  socket.send(query, port, '127.0.0.1');
  return (await once(socket, 'message', { signal }).finally(() => socket.close()))[0];
}

export async function resolve(port: number, name: string, type: string, transport: Transport): Promise<DnsResult> {
  const more = typeof transport === 'number' ? { additionals: [edns({ udpPayloadSize: transport })] } : {};
  const packet = await exchange(port, queryOf(name, type, more), transport === 'tcp');
  const { rcode, flag_tc, answers = [], additionals = [] } = decode(packet);
  const textOf = (record: Answer): string => {
    if (record.type !== 'SRV') return 'data' in record ? `${record.type} ${record.ttl} ${record.data}` : '';
    const address = additionals.find((each) => each.type === 'A' && each.name === record.data.target);
    return `SRV ${record.ttl} ${record.data.port} ${address && textOf(address)}`;
  };
  return { code: rcode, isTruncated: flag_tc, bytes: packet.length, records: answers.map(textOf).sort() };
}
