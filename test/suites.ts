/** These lists decide which command runs which tests. A name is the path of a file below `test/`, without `.test.ts`. */

import { readdirSync } from 'node:fs';

export const pathOf = (name: string): string => `test/${name}.test.ts`;

/**
 * These files replace modules of Node.js or measure the heap, so each needs its own worker. All other files of a worker share
 * their modules, which halves the time.
 */
export const isolated: readonly string[] = [
  'api/accepted-requests',
  'api/admission/stuck-clients',
  'client/grpc/grpc-lookup',
  'config/owner-races',
  'history/call-report-store',
  'member/backup/hanging-backup-disk',
  'probes/probe-process',
  'storage/disk-files',
  'transport/grpc/listen-address',
];

/** These files try many combinations, random inputs or attacks. `npm test` and `npm run check` leave them out. */
export const searches: readonly string[] = [
  'api/admission/full-heap',
  'api/grpc/protocol/http2-attacks',
  'api/http/fast-path',
  'api/rest/openapi',
  'cli/commands/instances/apply-random',
  'cli/completion',
  'cli/member-credentials',
  'client-cases/cases',
  'history/archive/random-archives',
  'migration/migrate',
  'raft/fuzz',
  'raft/search/search',
  'registry/determinism',
  'server/security/matrix',
  'simulation/client-hours',
  'simulation/fleet/seeds',
  'storage/crash',
  'storage/every-byte',
  'storage/leveldb-tables',
  'storage/random-log',
  'visibility/property',
];

/** Returns the tests that lie directly in a folder, without the searches and the isolated files. */
function testsIn(folder: string, { except = [] }: { readonly except?: readonly string[] } = {}): string[] {
  const omitted = [...searches, ...isolated, ...except.map((name) => `${folder}/${name}`)];
  return readdirSync(new URL(folder, import.meta.url))
    .filter((file) => file.endsWith('.test.ts'))
    .map((file) => `${folder}/${file.replace('.test.ts', '')}`)
    .filter((name) => !omitted.includes(name));
}

/**
 * `npm test` runs these tests of the core, and the gate runs all others afterwards. The exceptions are slow, or they
 * measure the heap or CPU time, which depend on what else runs.
 */
export const core: readonly string[] = [
  ...testsIn('raft'),
  ...testsIn('raft/paper'),
  ...testsIn('raft/problems'),
  ...testsIn('raft/roles'),
  ...testsIn('storage', { except: ['durable-storage'] }),
  'transport/memory-transport',
  'transport/peer-codec',
  ...testsIn('registry', { except: ['key-store', 'refused-copies', 'whole-state'] }),
  ...testsIn('registry/catalog', { except: ['record-memory'] }),
  ...testsIn('registry/locks'),
  ...testsIn('roster', { except: ['days', 'flood', 'footprint'] }),
  ...testsIn('member/leases'),
  ...testsIn('member/log', { except: ['lag-detector', 'stored-state'] }),
  ...testsIn('model/queries'),
  'member/member',
  'member/membership/feature-levels',
  'member/membership/founding',
  'member/service/leaders',
  'simulation/core-worlds',
  'api/rest/rest-server',
  ...testsIn('client-cases'),
  // These files start real members.
  'process/readme',
  'process/python-client',
  // Any change can break these checks of the whole project.
  ...testsIn('structure'),
  'docs/generated',
  'docs/links',
  'mutations/lists',
  'suites',
];

/**
 * The gate runs these beside all other tests, whenever a core is idle. They only compute: they need no build, open no
 * socket, and depend neither on real time nor on the version of Node.js.
 */
export const background: readonly string[] = [
  'linearizability/random-histories',
  'model/sources/source-puts',
  'process/python-lint',
  'raft/fuzz',
  'raft/search/search',
  'registry/determinism',
  'registry/key-store',
  'registry/whole-state',
  'roster/days',
  'roster/flood',
  'simulation/fleet/seeds',
  'simulation/fleet/stories',
  'simulation/simulation',
  'views/verdict/histories',
];

/** The gate runs these on the other supported versions of Node.js, whose sockets, streams, HTTP, TLS and heaps differ. */
export const onEachNode: readonly string[] = [
  'api/admission/node-internals',
  'api/admission/socket-turns',
  'api/admission/stuck-clients',
  'api/grpc/grpc-clients',
  'api/grpc/protocol/client-connection',
  'api/http/fast-path',
  'api/http/rest-connections',
  'api/rest/watch',
  'base/runtime/young-generation',
  'client/calls/calls',
  'client/fake-timers',
  'client/serve/refusal',
  'client/serve/shutdown',
  'model/stored/logged-registration',
  'transport/grpc/grpc-transport',
  'transport/peer-codec',
  'transport/tls/peer-tls',
];

/**
 * These files of `onEachNode` cost the most. The gate runs them on the oldest and the newest supported version, and the
 * long checks on every version.
 */
export const onOuterNodes: readonly string[] = [
  'api/grpc/grpc-clients',
  'api/http/fast-path',
  'base/runtime/young-generation',
  'client/calls/calls',
  'transport/grpc/grpc-transport',
  'transport/peer-codec',
];

/** These supported versions of Node.js are neither the oldest nor the newest. */
export const innerNodes: readonly number[] = [22, 24];

const withConsulClient = ['process/consul-keys', 'process/consul-locks', 'api/consul/sessions'];

/** These need minutes, and programs that the gate does not install. */
const withPrograms: readonly OnRequest[] = [
  ...['go', 'lock-holders', 'patroni', 'rabbitmq', 'vault'].map((name) => ({
    file: `process/programs/${name}`,
    coveredBy: withConsulClient,
    knownBug: 'The keys of a session that has ended can be locked again without the lock delay',
  })),
  ...['catalog', 'commands', 'lock-holders', 'mass-silence', 'patroni', 'restarts'].map((name) => ({
    file: `process/host-agent/${name}`,
    coveredBy: ['process/host-agent/loopback'],
    knownBug: null,
  })),
  { file: 'process/programs/python', coveredBy: ['process/python-client', 'process/python-stubs'], knownBug: null },
  {
    file: 'process/programs/python-servers',
    coveredBy: ['process/python-client', 'process/python-stubs'],
    knownBug: null,
  },
  { file: 'process/programs/micronaut', coveredBy: withConsulClient, knownBug: null },
  { file: 'process/programs/spring', coveredBy: withConsulClient, knownBug: null },
  {
    file: 'process/programs/xds',
    coveredBy: ['api/xds/stream', 'process/xds/clients'],
    knownBug: 'An xDS client is not sent the changed endpoints of its service',
  },
  {
    file: 'process/xds/envoy',
    coveredBy: ['api/xds/envoy'],
    knownBug: 'A changed cluster of Envoy is not sent its endpoints again',
  },
  {
    file: 'process/xds/situations',
    coveredBy: ['api/xds/envoy', 'api/xds/regions', 'api/xds/zones', 'process/xds/clients'],
    knownBug: 'Envoy gets no weights of instances',
  },
  {
    file: 'process/programs/keycloak',
    coveredBy: ['server/sign-in/providers', 'server/security/jwt/recipes'],
    knownBug: null,
  },
  {
    file: 'process/slow-network/members',
    coveredBy: ['member/log/unsent-writes', 'process/faults'],
    knownBug: 'A write that never left its member has an unknown outcome',
  },
  { file: 'process/arm64', coveredBy: ['process/released-data'], knownBug: null },
];

/** Each of these starts a real Kubernetes API server, which the gate does not install. */
const kubernetes: readonly OnRequest[] = [
  { file: 'process/kubernetes/chart', coveredBy: ['docs/chart', 'server/security/jwt/recipes'], knownBug: null },
  { file: 'process/kubernetes/rollout', coveredBy: ['docs/chart-hooks'], knownBug: null },
  { file: 'process/kubernetes/pods', coveredBy: ['docs/chart'], knownBug: null },
  {
    file: 'process/kubernetes/sync',
    coveredBy: ['sync/kubernetes/mappings', 'sync/kubernetes/following', 'sync/contract'],
    knownBug: 'The Kubernetes sync ignores the watch event DELETED',
  },
];

interface OnRequest {
  readonly file: string;
  /** The gate skips the tests whose titles contain one of these texts. Without `titles`, it skips the whole file. */
  readonly titles?: readonly string[];
  /** Files of the gate that check the same promises. */
  readonly coveredBy: readonly string[];
  /**
   * The title of a bug in `mutations/lists/` that breaks such a promise, and that a file of `coveredBy` catches. It is
   * `null` if no known bug shows that the gate covers the skipped tests.
   */
  readonly knownBug: string | null;
}

/** Costly tests that the gate leaves to the long checks, `npm run test:long`. */
export const onRequest: readonly OnRequest[] = [
  {
    file: 'process/many-witnesses',
    coveredBy: ['history/call-report-store', 'api/access/call-reports'],
    knownBug: null,
  },
  {
    file: 'simulation/simulation',
    titles: ['under the fresh seed', 'in several worlds under seed', 'which once caused a false alarm'],
    coveredBy: ['simulation/simulation'],
    knownBug: null,
  },
  ...withPrograms,
  ...kubernetes,
  { file: 'process/containers/lookups', coveredBy: ['agent/forward/containers'], knownBug: null },
  ...['engines', 'example'].map((name) => ({
    file: `process/containers/${name}`,
    coveredBy: ['agent/containers/replay'],
    knownBug: 'A paused container keeps its traffic',
  })),
  {
    file: 'process/containers/deaf-release',
    coveredBy: ['agent/containers/port-watch'],
    knownBug: 'A container that does not listen gets traffic',
  },
  {
    file: 'process/drain/rollout',
    coveredBy: ['cli/drain/restart', 'cli/drain/command-line', 'process/dns-clients'],
    knownBug: 'A restart takes a dead instance for up while its old lease is alive',
  },
  { file: 'process/by-name/failures', coveredBy: ['client-cases/calls', 'process/by-name/adapters'], knownBug: null },
  {
    file: 'process/witnesses/incidents',
    coveredBy: ['simulation/fleet/stories', 'simulation/fleet/calls'],
    knownBug: null,
  },
  { file: 'process/previews/chain', coveredBy: ['visibility/property', 'client-cases/environment'], knownBug: null },
  { file: 'process/limited-token', coveredBy: ['visibility/property', 'api/access/filtered-reads'], knownBug: null },
  { file: 'process/dev-regions', coveredBy: ['cli/dev/dev-regions', 'process/start-stop'], knownBug: null },
  {
    file: 'process/docker',
    coveredBy: ['docs/container-files', 'process/faults', 'process/cold-start'],
    knownBug: null,
  },
  {
    file: 'process/linux-packages',
    coveredBy: ['docs/linux-files', 'process/installation', 'process/package-contents'],
    knownBug: null,
  },
  {
    file: 'process/systemd/cluster',
    coveredBy: ['cli/serve/until-started', 'agent/command', 'process/installation'],
    knownBug: null,
  },
  {
    file: 'process/systemd/lifetime',
    coveredBy: ['agent/enrolled-machine', 'cli/setup/enrolment', 'process/installation'],
    knownBug: null,
  },
  {
    file: 'process/install-from-git',
    titles: ['a global install from a git URL'],
    coveredBy: ['process/package-contents'],
    knownBug: null,
  },
  {
    file: 'process/wheel',
    titles: ['with a package index, the'],
    coveredBy: ['process/wheel', 'process/by-name/adapters'],
    knownBug: null,
  },
  {
    file: 'process/invitations',
    coveredBy: ['process/printed-commands', 'process/installation', 'member/membership/membership'],
    knownBug: null,
  },
  { file: 'process/client-cases', titles: ['under overload, the'], coveredBy: ['client-cases/cases'], knownBug: null },
  {
    file: 'process/outage/traffic',
    coveredBy: ['api/traffic', 'process/cold-start', 'process/dns-clients'],
    knownBug: 'The first probe without a result ends the traffic of a presumed instance',
  },
  {
    file: 'process/regions/origin-leader',
    coveredBy: ['process/regions/three-regions', 'process/watch'],
    knownBug: null,
  },
  {
    file: 'process/flood',
    coveredBy: ['member/log/proposals', 'member/log/quotas', 'api/admission/full-heap'],
    knownBug: 'A service that restarts gets no new lease while the rate of writes is limited',
  },
  {
    file: 'process/released-packages/rolling-upgrade',
    titles: ['cluster of a release with the feature level'],
    coveredBy: [
      'process/released-packages/rolling-upgrade',
      'process/released-data',
      'member/membership/feature-levels',
    ],
    knownBug: 'The feature level rises while a member is stopped that may be older',
  },
  {
    file: 'process/released-packages/restart',
    coveredBy: ['cli/drain/command-line', 'registry/drains/runs'],
    knownBug: null,
  },
  {
    file: 'process/released-packages/guarded-drain',
    coveredBy: ['client/grpc/later-fields', 'process/python-client', 'process/python-stubs'],
    knownBug: null,
  },
  {
    file: 'process/released-packages/large-upgrade',
    coveredBy: ['process/released-packages/rolling-upgrade', 'registry/released-results'],
    knownBug: null,
  },
  {
    file: 'process/released-packages/new-clients',
    coveredBy: ['client/grpc/later-fields', 'client-cases/cases'],
    knownBug: null,
  },
  {
    file: 'process/released-packages/setup',
    coveredBy: ['process/setup/setup', 'agent/enrolled-machine'],
    knownBug: null,
  },
  ...['agent', 'by-name', 'chart', 'clients', 'data', 'surface', 'syncs', 'visibility'].map((name) => ({
    file: `process/released-packages/${name}`,
    coveredBy: ['process/released-data', 'process/first-release', 'process/migration', 'proto/proto'],
    knownBug: null,
  })),
  {
    file: 'process/recovery',
    titles: ['comes back by snapshot', 'a member whose disk fills up ends'],
    coveredBy: [
      'storage/full-disk',
      'storage/failed-write',
      'process/watch',
      'member/member',
      'member/log/snapshot-transfers',
    ],
    knownBug: 'A restored snapshot does not wake the reads that wait for it',
  },
  {
    file: 'ui/outages',
    titles: [
      'follows a restart without the member of the page',
      'shows the watchers of all members',
      'finds a member within seconds',
      'names a member that responds in commands and links',
      'offers a page at another member while its own hangs',
      'shows failed members while no services are registered',
    ],
    coveredBy: ['ui/outages', 'ui/membership', 'ui/feed', 'ui/service', 'ui/cluster', 'ui/warnings'],
    knownBug: null,
  },
  {
    file: 'ui/membership',
    titles: ['lists a failed member as a problem', 'leads from a member that has lost its data'],
    coveredBy: ['ui/cluster', 'ui/outages', 'ui/member-commands'],
    knownBug: null,
  },
  {
    file: 'ui/live',
    titles: ['even without the member that serves', 'has its age if a part of it cannot be read'],
    coveredBy: ['ui/live', 'ui/feed'],
    knownBug: null,
  },
  {
    file: 'simulation/client-hours',
    coveredBy: ['client/discovery/service-view', 'client/discovery/long-outage', 'client-cases/cases'],
    knownBug: 'A view drops services that have not registered again in a new cluster',
  },
  {
    file: 'process/package',
    coveredBy: ['process/package-contents', 'process/bundle', 'process/readme'],
    knownBug: null,
  },
  {
    file: 'process/upgrade',
    coveredBy: ['process/released-packages/rolling-upgrade', 'member/membership/feature-levels'],
    knownBug: 'A member skips what its release does not know',
  },
  {
    file: 'process/released-data',
    titles: ['and has tokens and checks afterwards'],
    coveredBy: [
      'process/released-packages/rolling-upgrade',
      'process/released-data',
      'member/membership/feature-levels',
    ],
    knownBug: 'The feature level rises while a member is stopped that may be older',
  },
  {
    file: 'process/migration',
    titles: ['a majority waits for the member with the newest log'],
    coveredBy: ['process/migration', 'migration/migrate'],
    knownBug: null,
  },
  {
    file: 'process/secure',
    titles: ['is switched to TLS and tokens'],
    coveredBy: ['process/secure', 'process/secret-rotation', 'server/security/client-tls'],
    knownBug: null,
  },
  {
    file: 'process/member-commands',
    coveredBy: [
      'process/printed-commands',
      'process/membership',
      'cli/commands/cluster/member',
      'member/membership/membership-keeper',
    ],
    knownBug: 'A member is removed although the others are too few to continue',
  },
  {
    file: 'process/membership',
    titles: ['a founder moves to another address'],
    coveredBy: ['process/installation', 'member/membership/founding'],
    knownBug: null,
  },
  {
    file: 'process/founding',
    titles: ['a cluster of one that is started with --peers', 'members with emptied data directories wait'],
    coveredBy: ['process/founding', 'member/membership/founding', 'process/printed-commands'],
    knownBug: 'A member with another data directory is taken for a founder',
  },
  {
    file: 'process/peer-attacks',
    coveredBy: ['transport/tls/peer-tls', 'process/secret-rotation'],
    knownBug: 'A member accepts connections without a certificate of its cluster',
  },
  {
    file: 'process/http2-attacks',
    coveredBy: ['api/grpc/protocol/http2-attacks'],
    knownBug: 'An unread gRPC error keeps the room of a long response',
  },
  {
    file: 'process/xds/clients',
    titles: ['after the registry has lost its data, clients keep their endpoints'],
    coveredBy: ['api/xds/versions', 'process/xds/clients'],
    knownBug: null,
  },
  {
    file: 'ui/overview',
    titles: [
      'still marks services of a large registry',
      'shows a removed instance as a problem for an hour',
      'if it fails after each start and none of its instances is left',
    ],
    coveredBy: ['ui/overview', 'views/overview-maker'],
    knownBug: null,
  },
  {
    file: 'ui/service',
    titles: ['shows the end of each ID', 'shows long IDs and addresses whole'],
    coveredBy: ['ui/service'],
    knownBug: null,
  },
  {
    file: 'ui/services',
    titles: ['lets services that need attention stay where they are'],
    coveredBy: ['ui/services', 'ui/overview'],
    knownBug: null,
  },
  {
    file: 'process/watch',
    titles: ['a watch resumes from the changes on disk'],
    coveredBy: ['process/watch', 'process/released-data', 'history/archive/archived-changes'],
    knownBug: null,
  },
  {
    file: 'process/installation',
    titles: ['after the steps for a lost majority'],
    coveredBy: ['process/installation', 'process/backup', 'process/printed-commands'],
    knownBug: null,
  },
  {
    file: 'process/mcp-conformance',
    coveredBy: ['api/mcp/protocol', 'process/mcp', 'api/host-check'],
    knownBug: null,
  },
  {
    file: 'process/why',
    coveredBy: ['views/why/causes', 'cli/commands/instances/why', 'process/readme'],
    knownBug: 'The explanation of an outage takes a crash for a planned stop',
  },
];
