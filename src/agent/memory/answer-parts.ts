/** Splits an answer into the parts that stand for instances, so that parts of two answers can be joined. */

import dnsPacket from 'dns-packet';
import { dnsQueryPath } from '../../shared/listeners/agent-protocol.ts';
import { nativeNamesOf } from '../../shared/model/consul/native-names.ts';
import type { WatchedRecord } from '../../shared/model/results.ts';
import { endpointOf, endpointsOf } from '../../shared/replicated/endpoints.ts';
import { agentCheckId, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import { headerBytes } from '../forward/dns-messages.ts';
import { readJson } from '../json.ts';
import { withoutLeadership } from './no-leader.ts';
import { type Answer, listsNames } from './questions.ts';

export interface Part {
  /** Two versions of one part have the same key. */
  readonly key: string;
  readonly content: unknown;
  isOf(record: WatchedRecord): boolean;
}

interface DnsContent {
  readonly answer: dnsPacket.Answer;
  /** The address of the target of an SRV record. */
  readonly additional: dnsPacket.Answer | undefined;
}

export function partsOf(target: string, { status, body }: Answer): Part[] {
  if (target.startsWith(dnsQueryPath)) return dnsParts(body);
  const json = status === 200 ? readJson(body) : undefined;
  if (!json) return [];
  if (!listsNames(target)) return [json].flat().map((content) => ({ content, ...identityOf(content) }));
  return Object.entries(json).map(([key, content]) => ({
    key,
    content,
    isOf: ({ name }) => nativeNamesOf(key).includes(name),
  }));
}

/** Returns a body in the form of the old answer. It has the kept parts of that answer, and all other fresh parts. */
export function joined(target: string, old: Answer, kept: readonly Part[], fresh: readonly Part[]): Buffer {
  const isDns = target.startsWith(dnsQueryPath);
  const contents = new Map(fresh.map(({ key, content }) => [key, content]));
  for (const { key, content } of kept) contents.set(key, isDns ? content : withoutLeadership(content));
  // The old order stays, so that a watch sees no change where there is none.
  const keys = [...new Set([...partsOf(target, old), ...fresh].map(({ key }) => key))].filter((key) =>
    contents.has(key),
  );
  const list = keys.map((key) => contents.get(key));
  if (isDns) return dnsBody(old.body, list as DnsContent[]);
  if (listsNames(target))
    return Buffer.from(JSON.stringify(Object.fromEntries(keys.map((key, at) => [key, list[at]]))));
  // Manifest's lookup returns a single instance without a list around it.
  return Buffer.from(JSON.stringify(Array.isArray(readJson(old.body)) || list.length > 1 ? list : list[0]));
}

function identityOf(content: unknown): Omit<Part, 'content'> {
  const { Node, Service, CheckID, ServiceID, ServiceName, ServiceAddress, ServicePort, labels, name, id } =
    Object(content);
  if (CheckID !== undefined) {
    const isOf = (record: WatchedRecord) =>
      CheckID === agentCheckId
        ? nodeNameOf(record) === Node
        : record.id === ServiceID && nativeNamesOf(ServiceName).includes(record.name);
    return { key: `${Node}/${CheckID}`, isOf };
  }
  if (Service) return ofService(`${Node?.Node}/${Service.ID}`, Service.Service, Service.Address, Service.Port);
  if (ServiceID) return ofService(`${Node}/${ServiceID}`, ServiceName, ServiceAddress, ServicePort);
  if (labels) return ofRecord(labels.__meta_manifest_service, labels.__meta_manifest_instance_id);
  return id === undefined ? { key: JSON.stringify(content), isOf: () => false } : ofRecord(name, id);
}

function ofService(key: string, name: string, host: string, port: number): Omit<Part, 'content'> {
  return { key, isOf: (record) => nativeNamesOf(name).includes(record.name) && isAt(record, host, port) };
}

function ofRecord(name: string, id: string): Omit<Part, 'content'> {
  return { key: `${name}/${id}`, isOf: (record) => record.name === name && record.id === id };
}

/** @param port is 0 for any port */
function isAt({ interfaces }: WatchedRecord, host: string, port: number): boolean {
  const endpoints = endpointsOf(interfaces);
  // A service of Consul's API can lack a port.
  if (endpoints.length === 0)
    return Object.values(interfaces).some((address) => endpointOf(address.replace(/(:0)?$/, ':1'))?.host === host);
  return endpoints.some((each) => each.host === host.toLowerCase() && (port === 0 || each.port === port));
}

function dnsParts(body: Buffer): Part[] {
  const { answers = [], additionals = [] } = dnsPacket.decode(body);
  // An alias and the addresses behind it stand for one instance.
  const alias = answers.find(({ type }) => type === 'CNAME');
  return answers.map((answer) => {
    const service = answer.type === 'SRV' ? answer.data : undefined;
    const additional = additionals.find(({ name }) => name === service?.target);
    const host = service && !additional ? service.target : dataOf(additional ?? alias ?? answer);
    const port = service?.port ?? 0;
    const content: DnsContent = { answer, additional };
    return { key: service ? `${host} ${port}` : dataOf(answer), content, isOf: (record) => isAt(record, host, port) };
  });
}

function dataOf(record: dnsPacket.Answer): string {
  return 'data' in record ? String(record.data) : '';
}

function dnsBody(old: Buffer, contents: readonly DnsContent[]): Buffer {
  const addresses = new Map(contents.flatMap(({ additional }) => (additional ? [[additional.name, additional]] : [])));
  const packet = { ...dnsPacket.decode(old), answers: [], authorities: [], additionals: [] };
  const head = dnsPacket.encode(packet);
  const encode = (record: dnsPacket.Answer) => dnsPacket.encode({ answers: [record] }).subarray(headerBytes);
  // A pointer replaces the name of the question, as at a member. Otherwise fewer records would fit into a datagram.
  const compress = (record: dnsPacket.Answer) =>
    record.name === packet.questions?.[0]?.name
      ? Buffer.concat([Buffer.of(0xc0, headerBytes), encode({ ...record, name: '.' }).subarray(1)])
      : encode(record);
  head.writeUInt16BE(contents.length, 6);
  head.writeUInt16BE(addresses.size, 10);
  return Buffer.concat([
    head,
    ...contents.map(({ answer }) => compress(answer)),
    ...[...addresses.values()].map(encode),
  ]);
}
