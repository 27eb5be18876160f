/** The programs that look for a service, each through one interface. */

import dnsPacket from 'dns-packet';
import type { ServiceView } from '../../../src/client/discovery/service-view.ts';
import type { Member } from '../../../src/member/member.ts';
import { findingCandidates, type Group, grouping } from '../../../src/server/api/xds/groups.ts';
import { matcherOfName, parseXdsName, type XdsName } from '../../../src/server/api/xds/names.ts';
import type { ListingView } from '../../../src/shared/model/consul/compat-service.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { datacenter, healthAt, resolveAt } from '../agents/member-api.ts';
import { expectRefusal } from '../hosts.ts';
import type { SimulatedProcess } from '../process.ts';
import type { Service } from './day.ts';
import type { Fleet } from './fleet.ts';
import type { Machine } from './machine.ts';

/** The addresses, as `IP:port`, to which a caller would send its calls. It is `undefined` if the caller got no answer. */
export type Choice = readonly string[] | undefined;

export interface Caller {
  readonly name: string;
  readonly service: Service;
  readonly machine: Machine;
  /** Whether the caller takes an unhealthy instance when it has no other one. */
  readonly takesAnything?: true;
  /** Whether the caller uses DNS or xDS, which keep the last addresses of a mass silence. */
  readonly getsLastAddresses?: true;
  ask(): Promise<Choice>;
  /** Returns the view of the caller's current process, if the caller uses one. */
  view?(): ServiceView | undefined;
}

/** Some callers of a service are beside the members, and the others share the cuts of the first host. */
export function callersOf(fleet: Fleet, service: Service): Caller[] {
  const { desk, machines, members } = fleet;
  const host = machines[0] as Machine;
  const query = dnsPacket.encode({ questions: [{ type: 'A', name: `${nameOf(service)}.service.consul` }] });
  const atMember = (name: string, read: (member: Member) => Promise<Choice>): Caller => ({
    ...{ name, service, machine: desk },
    async ask() {
      const member = members.any();
      return member && read(member).catch((error: unknown) => void expectRefusal(error));
    },
  });
  const askAgent = async () => addressesIn(await host.agent.resolve(query), service);
  return [
    {
      ...atMember('DNS', async (member) => addressesIn(await resolveAt(member, query), service)),
      getsLastAddresses: true,
    },
    atMember('?passing', (member) => passingAt(member, service)),
    { ...atMember('xDS', (member) => assignedAt(member, service)), getsLastAddresses: true },
    { name: `DNS on ${host.name}`, service, machine: host, ask: askAgent, getsLastAddresses: true },
    viewOn(desk, service),
    viewOn(host, service),
  ];
}

const nameOf = ({ name, environment }: Service): string => (environment ? `${environment}.${name}` : name);

function addressesIn(response: Buffer | null, { port }: Service): Choice {
  const packet = response && dnsPacket.decode(response);
  if (!packet || Object(packet).rcode === 'SERVFAIL') return undefined;
  return packet.answers?.flatMap((answer) => (answer.type === 'A' ? `${answer.data}:${port}` : []));
}

export async function passingAt(member: Member, { name, environment }: Service): Promise<Choice> {
  const body = await healthAt(member, name, environment ? [environment] : [], true);
  const entries: { Service: { Address: string; Port: number } }[] = JSON.parse(String(body));
  return entries.map(({ Service }) => `${Service.Address}:${Service.Port}`);
}

async function assignedAt({ registry }: Member, service: Service): Promise<Choice> {
  const name = parseXdsName(nameOf(service), datacenter) as XdsName;
  const view: ListingView<Group[]> = {
    key: `groups of ${service.label}`,
    *make(instances) {
      return yield* grouping(yield* findingCandidates(instances, matcherOfName(name, instances, undefined)), '');
    },
    isEmpty: (groups) => groups.length === 0,
    bytesOf: () => 0,
  };
  const { value } = await registry.compat.listing({ of: 'service', name: service.name }, view, {
    consistency: 'stale',
  });
  return value.flatMap(({ priority, endpoints }) =>
    priority > 0 ? [] : endpoints.map(({ host, port }) => `${host}:${port}`),
  );
}

function viewOn(machine: Machine, service: Service): Caller {
  const { name, environment } = service;
  let running: { readonly process: SimulatedProcess; readonly view: ServiceView } | undefined;
  const ask = async (): Promise<Choice> => {
    if (!machine.isOn) return undefined;
    if (!running?.process.isAlive) {
      const { process, client } = machine.spawn();
      running = { process, view: client.follow({ services: [name], environment }) };
    }
    return choiceIn(running.view, name);
  };
  return { name: `pick on ${machine.name}`, service, machine, takesAnything: true, ask, view: () => running?.view };
}

export function choiceIn(view: ServiceView, name: string): Choice {
  if (view.state === 'starting') return undefined;
  return view.get(name).flatMap(() => addressOf(view.pick(name)) ?? []);
}

export function addressOf(record: InstanceRecord | null): string | undefined {
  return /[\d.]+:\d+/.exec(Object.values(record?.interfaces ?? {}).join())?.[0];
}
