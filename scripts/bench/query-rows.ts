import { MemoryFiles } from '../../src/consensus/storage/memory-files.ts';
import type { Member } from '../../src/member/member.ts';
import { cursorAfter } from '../../src/shared/model/queries/cursor.ts';
import type { Question } from './query-asker.ts';
import {
  bodyOf,
  changing,
  type Fleet,
  hotId,
  hotService,
  loneMember,
  registerExpiring,
  serviceName,
  untilExpired,
} from './query-fleet.ts';

/** Leases in a batch of heartbeats, and instances that expire together. */
const batch = 5_000;
const expiring = 1_000;

/** One request of a client, or work of the member itself. */
export interface Row {
  readonly what: string;
  /** @param round tells one from the next */
  readonly question?: (round: number) => Question;
  /** Takes long, and is done only once. */
  readonly work?: () => Promise<unknown>;
  /** Requests at the same time. */
  readonly times?: number;
  /** Done before each round, and not measured. */
  readonly before?: (round: number) => Promise<unknown>;
}

const get = (what: string, path: string): Row => ({ what, question: () => ({ face: 'rest', path }) });
const grpc = (what: string, method: string, request: object = {}): Row => ({
  what,
  question: () => ({ face: 'grpc', method, request }),
});
const stream = (what: string, question: Question): Row => ({ what, question: () => question });
const send = (what: string, method: string, path: string | ((round: number) => string), body?: unknown): Row => ({
  what,
  question: (round) => ({
    face: 'rest',
    method,
    path: typeof path === 'string' ? path : path(round),
    body: typeof body === 'function' ? body(round) : body,
  }),
});

const all = { tags: [], metadata: {} };

export function readsOf(member: Member, { instances, services }: Fleet): readonly Row[] {
  const middle = cursorAfter({ name: serviceName(Math.floor(services * 0.8)), id: 'x' });
  const changeGraph = (shape: boolean) => (round: number) => member.registry.register(changing(round, shape));
  return [
    get('first page', '/services'),
    get('first page, stale', '/services?consistency=stale'),
    get('page of 1000', '/services?limit=1000'),
    get('page of 1000, few fields', '/services?limit=1000&fields=version,status'),
    get('by offset, deep', `/services?offset=${Math.floor(instances * 0.9)}`),
    get('by cursor, deep', `/services?cursor=${middle}`),
    get('status that all have', '/services?status=up'),
    get('status that none has', '/services?status=unhealthy'),
    get('tag of all', '/services?tag=fleet'),
    get('tag of half', '/services?tag=even'),
    get('tag of half, by offset, deep', `/services?tag=even&offset=${Math.floor(instances * 0.45)}`),
    get('tag of few', '/services?tag=rack-7'),
    get('two tags', '/services?tag=even&tag=fleet'),
    get('two tags, stale', '/services?tag=even&tag=fleet&consistency=stale'),
    get('two tags, page of 1000', '/services?tag=even&tag=fleet&limit=1000'),
    get('environment', '/services?environment=production'),
    get('environment, deep cursor', `/services?environment=production&cursor=${middle}`),
    get('interface of all', '/services?interface=REST'),
    get('interface of a quarter', '/services?interface=gRPC'),
    get('dependency', `/services?dependency=${serviceName(7)}`),
    get('version range', '/services?version=^2.3'),
    get('version range of all', '/services?version=>=1'),
    get('region', '/services?region=region-3'),
    get('owner', '/services?owner=team-7'),
    get('metadata that is not indexed', '/services?metadata.shard=17'),
    get('metadata that nobody has', '/services?metadata.colour=red'),
    get('instance id', '/services?instance_id=hot-1'),
    get('name prefix', '/services?name=service-005'),
    get('name prefix and tag', '/services?name=service-00&tag=even'),
    get('many at once', '/services?environment=production&interface=REST&status=up&version=^2&region=region-1'),
    { ...get('metadata, 10 at a time', '/services?metadata.shard=17'), times: 10 },
    get('small service', `/services/${serviceName(42)}/instances`),
    get('large service', `/services/${hotService}/instances`),
    get('large service, few fields', `/services/${hotService}/instances?fields=status`),
    get('large service, by tag', `/services/${hotService}?tag=rack-3`),
    get('instance of a large service', `/services/${hotService}/${hotId}`),
    get('catalog', '/catalog'),
    get('catalog, largest page', '/catalog?limit=10000'),
    get('catalog, by tags', '/catalog?tag=even&tag=fleet&limit=10000'),
    get('catalog, by interface and owner', '/catalog?interface=gRPC&owner=team-7'),
    get('catalog, by cursor, deep', `/catalog?cursor=${middle}`),
    { ...get('catalog after a change', '/catalog?limit=10000'), before: changeGraph(false) },
    get('overview', '/overview'),
    { ...get('overview after a change', '/overview'), before: changeGraph(false) },
    get('history', '/history'),
    get('history, page of 1000', '/history?limit=1000'),
    get('history, in groups', '/history?grouped=true&limit=1000'),
    get('history of a service', `/history?service=${hotService}&limit=1000`),
    get('history of a service, in groups', `/history?service=${hotService}&grouped=true&limit=1000`),
    get('history, by type and metadata', '/history?type=expired&metadata.shard=17'),
    get('search', '/search?q=service-005'),
    get('search, nothing found', '/search?q=nothing'),
    get('dependencies', '/dependencies'),
    { ...get('dependencies, new revision', '/dependencies'), before: changeGraph(false) },
    { ...get('dependencies, new shape', '/dependencies'), before: changeGraph(true) },
    get('impact', `/services/${serviceName(1)}/dependents?transitive=true`),
    get('readiness', `/services/${hotService}/dependencies?transitive=true`),
    get('health (counts)', '/health'),
    get('alive', '/livez'),
    get('ready', '/readyz'),
    get('status', '/cluster'),
    get("state's hash", '/cluster?hash=true'),
    get('figures', '/cluster/figures'),
    get('watchers', `/services/${hotService}/watchers`),
    get('metrics', '/metrics'),
    get('backup', '/snapshot'),
    get('targets for Prometheus', '/sd/prometheus'),
    get('OpenAPI document', '/openapi.json'),
    stream('watch, state of all', { face: 'sse', path: '/watch?initial=true' }),
    stream('watch, state by metadata', { face: 'sse', path: '/watch?initial=true&metadata.shard=17' }),
    stream('watch, state of a service', { face: 'sse', path: `/watch?initial=true&service=${hotService}` }),
    grpc('gRPC first page', 'ListServices', { filter: all }),
    grpc('gRPC page of 1000', 'ListServices', { filter: all, limit: 1_000 }),
    grpc('gRPC two tags', 'ListServices', { filter: { ...all, tags: ['even', 'fleet'] } }),
    grpc('gRPC small service', 'GetService', { name: serviceName(42), filter: all }),
    grpc('gRPC large service', 'GetService', { name: hotService, filter: all }),
    grpc('gRPC catalog', 'GetCatalog', { filter: all, limit: 10_000 }),
    grpc('gRPC overview', 'GetOverview'),
    grpc('gRPC history', 'GetHistory', { filter: all, limit: 1_000 }),
    grpc('gRPC history, in groups', 'GetHistory', { filter: all, limit: 1_000, grouped: true }),
    grpc('gRPC search', 'Search', { text: 'service-005' }),
    grpc('gRPC dependencies', 'GetDependencies'),
    grpc('gRPC status', 'Status', { state_hash: true }),
    grpc('gRPC health', 'Health'),
    grpc('gRPC figures', 'Figures'),
    grpc('gRPC watchers', 'Watchers', { service: hotService }),
    stream('gRPC watch, state of all', { face: 'grpc-watch', request: { filter: all, initial: true } }),
  ];
}

/** Writes, and what a member does by itself. In this order: some need what others left. */
export function writesOf(member: Member, fleet: Fleet, files: MemoryFiles): readonly Row[] {
  const path = `/services/${hotService}/${hotId}`;
  const added = (round: number) => bodyOf(fleet, fleet.instances + round);
  const leases = Array.from({ length: Math.min(batch, fleet.instances) }, (_, i) => {
    const { name, id } = bodyOf(fleet, i);
    return { name, id };
  });
  const { tags = [], dependencies = [] } = bodyOf(fleet, fleet.instances * 2).metadata ?? {};
  const changed = (round: number) => ({
    metadata: {
      tags: tags.map((tag) => `${round % 2}${tag.slice(1)}`),
      dependencies: dependencies.slice(round % 2),
      zeros: null,
    },
  });
  let restarted: Member | null = null;
  let snapshot = files;
  let left = 0;
  const restart = async (from: MemoryFiles, snapshotEveryEntries?: number) => {
    await restarted?.stop();
    const copy = new MemoryFiles(from.contents);
    restarted = await loneMember(copy, snapshotEveryEntries);
    await restarted.registry.getInstances(hotService, { instance_id: hotId });
    return copy;
  };
  const reads = {
    catalog: (of: Member) => of.registry.catalog({ limit: 10_000 }),
    'page of instances': (of: Member) => of.registry.list({}),
    overview: (of: Member) => of.registry.overview(),
    dependencies: (of: Member) => of.registry.dependencies(),
    search: (of: Member) => of.registry.search({ text: 'nothing' }),
  };
  return [
    send('register', 'POST', '/services', added),
    send('register again', 'POST', '/services', () => added(0)),
    { ...send('register, 100 at a time', 'POST', '/services', () => added(0)), times: 100 },
    send('update', 'PATCH', path, changed),
    send('drain', 'PATCH', `${path}/maintenance`, (round: number) => ({ draining: round % 2 === 0 })),
    send('heartbeat', 'PUT', `${path}/heartbeat`),
    send('heartbeats', 'POST', '/heartbeats', { instances: leases }),
    grpc('gRPC heartbeats', 'Heartbeats', { instances: leases }),
    send('deregister', 'DELETE', (round) => {
      const { name, id } = added(round);
      return `/services/${name}/${id}`;
    }),
    {
      what: `expiry of ${expiring}`,
      before: async () => {
        left = member.quotas.used.instances;
        await registerExpiring(member, fleet, expiring);
      },
      work: () => untilExpired(member, left),
    },
    get('overview after the expiry', '/overview'),
    {
      what: 'restart with the log, and snapshots',
      work: async () => {
        snapshot = await restart(files, 1);
      },
    },
    { what: 'restart with a snapshot', work: () => restart(snapshot) },
    ...Object.entries(reads).map(([what, read]) => ({
      what: `first ${what} after a restart`,
      before: () => restart(snapshot),
      work: async () => restarted && read(restarted),
    })),
  ];
}
