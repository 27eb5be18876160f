/** Reads the service `web` through each interface, and says what the model expects there. */

import type { InstanceRecord } from '../../../../src/shared/replicated/records.ts';
import type { Interfaces } from './interfaces.ts';
import { type Modelled, preferred, type Shown } from './model.ts';
import { allTags } from './writes.ts';

interface Read {
  read(apis: Interfaces): Promise<readonly Shown[]>;
  expected(instances: readonly Modelled[]): readonly Shown[];
}

interface ConsulService {
  readonly Address: string;
  readonly Port: number;
  readonly Tags: readonly string[];
  readonly Meta: { readonly version: string; readonly team?: string };
  readonly Weights: { readonly Passing: number };
}

interface HealthEntry {
  readonly Service: ConsulService;
  readonly Checks: readonly { readonly Type: string; readonly Status: string }[];
}

interface XdsGroup {
  readonly priority: number;
  readonly lb_endpoints: readonly {
    readonly endpoint: { readonly address: { readonly socket_address: object } };
    readonly load_balancing_weight: { readonly value: number };
  }[];
}

const everything = (instances: readonly Modelled[]) =>
  instances.map(({ owner: _owner, registered: _registered, ...shown }) => shown);

const withoutStatus = (instances: readonly Modelled[]) =>
  everything(instances).map(({ isUp: _isUp, isDraining: _isDraining, ...shown }) => shown);

const targets = (instances: readonly Modelled[]) =>
  preferred(instances).map(({ address, weight }) => ({ address, weight }));

const tagged = (instances: readonly Modelled[], tag: string) => instances.filter(({ tags }) => tags.includes(tag));

function ofRecord({ interfaces, version, status, draining = false }: InstanceRecord): Shown {
  return { address: interfaces.TCP ?? '', version, isUp: status === 'up', isDraining: draining };
}

function ofWholeRecord(record: InstanceRecord): Shown {
  const { tags = [], team } = record.metadata;
  return { ...ofRecord(record), tags, team: team as string | undefined, weight: record.weight ?? 100 };
}

function ofService({ Address, Port, Tags, Meta, Weights }: ConsulService): Shown {
  return { address: `${Address}:${Port}`, version: Meta.version, tags: Tags, team: Meta.team, weight: Weights.Passing };
}

function ofHealth({ Service, Checks }: HealthEntry): Shown {
  const isUp = Checks.every(({ Type, Status }) => Type === 'maintenance' || Status === 'passing');
  return { ...ofService(Service), isUp, isDraining: Checks.some(({ Type }) => Type === 'maintenance') };
}

function ofCatalog(entry: object): Shown {
  const fields = Object.entries(entry).flatMap(([key, value]) => (/^Service/.test(key) ? [[key.slice(7), value]] : []));
  return ofService(Object.fromEntries(fields));
}

async function readDns({ dns }: Interfaces, name: string): Promise<Shown[]> {
  const { answers = [], additionals = [] } = await dns.ask(`${name}.service.consul`, 'SRV');
  const hosts = new Map(additionals.flatMap((record) => (record.type === 'A' ? [[record.name, record.data]] : [])));
  return answers.flatMap((record) =>
    record.type === 'SRV'
      ? { address: `${hosts.get(record.data.target)}:${record.data.port}`, weight: record.data.weight ?? 0 }
      : [],
  );
}

async function readXds({ xds }: Interfaces, name: string): Promise<Shown[]> {
  const asking = xds.open().ask('assignment', [`${name}#TCP`]);
  const [assignment] = (await asking.next()).messages as { endpoints: readonly XdsGroup[] }[];
  asking.stream.close();
  return (assignment?.endpoints ?? [])
    .flatMap(({ priority, lb_endpoints }) => (priority === 0 ? lb_endpoints : []))
    .map(({ endpoint, load_balancing_weight }) => ({
      address: Object.values(endpoint.address.socket_address).join(':'),
      weight: load_balancing_weight.value,
    }));
}

const readsOfTag = (tag: string): [string, Read][] =>
  Object.entries<Read>({
    [`REST with ${tag}`]: {
      read: async ({ rest }) => (await rest.list({ tags: [tag] })).map(ofWholeRecord),
      expected: (instances) => everything(tagged(instances, tag)),
    },
    [`Consul's health with ${tag}`]: {
      read: async ({ consul }) => (await consul('GET', `health/service/web?tag=${tag}`)).body.map(ofHealth),
      expected: (instances) => everything(tagged(instances, tag)),
    },
    [`DNS with ${tag}`]: { read: (apis) => readDns(apis, `${tag}.web`), expected: (all) => targets(tagged(all, tag)) },
    [`xDS with ${tag}`]: { read: (apis) => readXds(apis, `${tag}.web`), expected: (all) => targets(tagged(all, tag)) },
  });

export const reads: Readonly<Record<string, Read>> = {
  REST: { read: async ({ rest }) => (await rest.getInstances('web')).map(ofWholeRecord), expected: everything },
  gRPC: { read: async ({ grpc }) => (await grpc.getInstances('web')).map(ofWholeRecord), expected: everything },
  "Consul's health": {
    read: async ({ consul }) => (await consul('GET', 'health/service/web')).body.map(ofHealth),
    expected: everything,
  },
  "Consul's catalog": {
    read: async ({ consul }) => (await consul('GET', 'catalog/service/web')).body.map(ofCatalog),
    expected: withoutStatus,
  },
  "Consul's query": {
    read: async ({ consul }) => (await consul('GET', 'query/web/execute')).body.Nodes.map(ofHealth),
    expected: (instances) => everything(instances.filter(({ isUp, isDraining }) => isUp && !isDraining)),
  },
  DNS: { read: (apis) => readDns(apis, 'web'), expected: targets },
  xDS: { read: (apis) => readXds(apis, 'web'), expected: targets },
  MCP: {
    read: async ({ mcp }) => ((await mcp.ask('get_service', { service: 'web' })).instances ?? []).map(ofRecord),
    expected: (instances) =>
      instances.map(({ address, version, isUp, isDraining }) => ({ address, version, isUp, isDraining })),
  },
  ...Object.fromEntries(readsOfTag(allTags[0])),
};
