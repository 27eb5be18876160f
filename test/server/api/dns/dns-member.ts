import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, connect, type Socket } from 'node:net';
import dnsPacket, { type Answer, type DecodedPacket, type Packet, type RecordType } from 'dns-packet';
import { pino } from 'pino';
import { MemoryFiles, memoryStorage } from '../../../../src/consensus/storage/memory-files.ts';
import { MemoryNetwork } from '../../../../src/consensus/transport/memory-transport.ts';
import { Member } from '../../../../src/member/member.ts';
import { DnsServer } from '../../../../src/server/api/dns/server.ts';
import { createRestServer } from '../../../../src/server/api/rest/server.ts';
import { readOptions } from '../../../../src/server/config/options.ts';
import { compatOf, settingsOf } from '../../../../src/server/serve-member.ts';
import { systemRandom } from '../../../../src/shared/base/runtime/system-facilities.ts';
import { scopeOfService } from '../../../../src/shared/consul/members-alias.ts';
import type { Probes } from '../../../../src/shared/model/checks/probes.ts';
import type { ListingView } from '../../../../src/shared/model/consul/compat-service.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import { MovableClock } from '../../../../src/testing/movable-clock.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { call } from '../../../harness/rest.ts';
import { silentMetrics } from '../../../harness/silent-metrics.ts';

const host = '127.0.0.1';
const logger = pino({ level: 'silent' });
const baseFlags = { 'tick-ms': '100' };
const options = readOptions({ flags: baseFlags, environment: {} });

export function apisOf(member: Member) {
  const { registry, cluster } = member;
  return { registry, cluster, compat: compatOf(member, options), authToken: null, passTokenOn: false, logger };
}

/** One member in this process. Its probes connect to nothing. By default they have no result, so probed instances stay `unknown`. */
export async function startMember(
  probe: Probes['probe'] = async () => null,
  files = new MemoryFiles(),
  flags: Record<string, string> = {},
  settings: { readonly isStartedByDev?: boolean } = {},
) {
  const clock = new MovableClock();
  const probes: Probes = { vet: async () => 'allowed', probe, avoid() {}, close() {} };
  const member = await Member.start(
    {
      ...settingsOf(readOptions({ flags: { ...baseFlags, ...flags }, environment: {} })),
      ...settings,
      restAddress: '',
      grpcAddress: '',
    },
    {
      clock,
      random: systemRandom,
      storage: memoryStorage(files),
      transport: new MemoryNetwork((delayMs, deliver) => clock.after(delayMs, deliver)).transport(options.nodeId),
      probes,
      logger,
      metrics: silentMetrics,
    },
  );
  const rest = createRestServer({ ...apisOf(member), tokens: member.registry.tokens });
  await rest.listen({ host, port: 0 });
  while ((await member.cluster.health()).status !== 'healthy') await clock.advance(100);
  const url = `http://${host}:${(rest.server.address() as AddressInfo).port}`;
  return {
    member,
    clock,
    probes,
    url,
    register: (name: string, id: string, address: string, more: object = {}) =>
      member.registry.register({
        name,
        id,
        version: '1.0.0',
        interfaces: { REST: `http://${address}` },
        permanent: true,
        ...more,
      }),
    async putToConsul(path: string, body?: object) {
      const response = await call(url, 'PUT', `/v1/agent/${path}`, body);
      if (response.status !== 200) throw new Error(response.body);
    },
    async stop() {
      await rest.close();
      await member.stop();
    },
  };
}

export type Response = DecodedPacket & { readonly rcode: string };

export const decode = (packet: Buffer) => dnsPacket.decode(packet) as Response;

export const edns = (more: object = {}) => ({ type: 'OPT', name: '.', udpPayloadSize: 4_096, ...more }) as Answer;

export const queryOf = (name: string, type = 'A', more: Packet = {}) =>
  dnsPacket.encode({ id: 7, questions: [{ name, type: type as RecordType }], ...more });

export const framed = (packet: Buffer) => Buffer.concat([Buffer.of(packet.length >> 8, packet.length & 0xff), packet]);

/** The responses until the server closes the connection. */
export async function responsesOn(socket: Socket): Promise<Response[]> {
  const bytes = Buffer.concat(await socket.toArray());
  const responses: Response[] = [];
  for (let at = 0; at < bytes.length; at += 2 + bytes.readUInt16BE(at)) responses.push(decode(bytes.subarray(at + 2)));
  return responses;
}

/** A DNS server for a member, and its clients. */
export async function serveDns(member: Member, allowed: readonly string[] = [], datacenter = 'dc1') {
  const apis = apisOf(member);
  const memberAddresses = () => ['http://10.0.9.1:8500', 'http://10.0.9.1:8510', 'https://node-3.test:8500', ''];
  const server = new DnsServer({ ...apis, memberAddresses, compat: { ...apis.compat, datacenter }, allowed });
  const port = await server.reserve(host, (await freePorts(1))[0] ?? 0);
  await server.open();
  /** @returns the first response */
  const send = async (packets: readonly Buffer[], from = host): Promise<Buffer> => {
    const socket = createSocket('udp4').bind(0, from);
    for (const packet of packets) socket.send(packet, port, host);
    const [response] = await once(socket, 'message').finally(() => socket.close());
    return response;
  };
  const ask = async (name: string, type?: string, more?: Packet) => decode(await send([queryOf(name, type, more)]));
  return {
    port,
    send,
    ask,
    connect: (localAddress = host) => connect({ port, host, localAddress, noDelay: true }),
    /** The sorted data of the answers, with `weight port target` for SRV; the code if there is none. */
    async find(name: string, type?: string): Promise<string[] | string> {
      const { answers = [], rcode } = await ask(name, type);
      const textOf = (answer: Answer) =>
        answer.type === 'SRV'
          ? `${answer.data.weight} ${answer.data.port} ${answer.data.target}`
          : String('data' in answer && answer.data);
      return answers.length > 0 ? answers.map(textOf).sort() : rcode;
    },
    close: () => server.close(),
  };
}

const registrationsView: ListingView<readonly Registration[]> = {
  key: 'stored registrations',
  *make(instances) {
    yield;
    return instances.map(({ registration }) => registration);
  },
  bytesOf: () => 0,
};

/** Returns the registrations of a service with the secrets that reads hide. */
export async function storedAt(member: Member, name: string): Promise<readonly Registration[]> {
  return (await member.registry.compat.listing(scopeOfService(name), registrationsView, {})).value;
}
