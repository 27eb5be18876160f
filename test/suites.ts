/** These lists decide which command runs which tests. A name is the path of a file below `test/`, without `.test.ts`. */

export const pathOf = (name: string): string => `test/${name}.test.ts`;

/**
 * These files replace modules of Node.js, so each needs its own copy of the modules. All other files of a worker share
 * their modules, which halves the time.
 */
export const isolated: readonly string[] = [
  'api/admission/stuck-clients',
  'client/grpc/grpc-lookup',
  'node/backup/hanging-backup-disk',
  'probes/probe-process',
  'storage/disk-files',
  'transport/grpc/listen-address',
];

/** `npm test` runs these with real processes. The rest of `process/` and `ui/` is left to `npm run test:extended`. */
export const firstProcesses: readonly string[] = [
  'process/readme',
  'process/quick-reference',
  'process/python-client',
  'process/cold-start',
];

/**
 * These files try many combinations, random inputs or attacks, which takes long. So `npm test` leaves them to
 * `npm run test:extended` and the gate's part `process`.
 */
export const searches: readonly string[] = [
  'api/admission/full-heap',
  'api/grpc/protocol/http2-attacks',
  'api/http/fast-path',
  'api/rest/openapi',
  'cli/completion',
  'cli/member-credentials',
  'client-cases/cases',
  'history/archive/random-archives',
  'migration/migrate',
  'raft/fuzz',
  'registry/determinism',
  'server/security/matrix',
  'simulation/client-hours',
  'storage/crash',
  'storage/every-byte',
  'storage/leveldb-tables',
  'storage/random-log',
];

/** The gate runs these on the other supported versions of Node.js, whose sockets, streams, HTTP and TLS differ. */
export const onEachNode: readonly string[] = [
  'api/admission/node-internals',
  'api/admission/socket-turns',
  'api/admission/stuck-clients',
  'api/grpc/grpc-clients',
  'api/grpc/protocol/client-connection',
  'api/http/fast-path',
  'api/http/rest-connections',
  'api/rest/watch',
  'client/calls/calls',
  'client/fake-timers',
  'transport/grpc/grpc-transport',
  'transport/tls/peer-tls',
];

const withConsulClient = ['process/consul-keys', 'process/consul-locks', 'api/consul/sessions'];

const withPrograms: readonly OnRequest[] = [
  ...['go', 'lock-holders', 'patroni', 'rabbitmq', 'vault'].map((name) => ({
    file: `process/programs/${name}`,
    coveredBy: withConsulClient,
    knownBug: 'The keys of a session that has ended can be locked again without the lock delay',
  })),
  ...['catalog', 'commands', 'lock-holders', 'patroni', 'restarts'].map((name) => ({
    file: `process/host-agent/${name}`,
    coveredBy: ['process/host-agent/loopback'],
    knownBug: null,
  })),
  { file: 'process/programs/python', coveredBy: ['process/python-client'], knownBug: null },
  { file: 'process/programs/spring', coveredBy: withConsulClient, knownBug: null },
  {
    file: 'process/programs/xds',
    coveredBy: ['api/xds/stream', 'process/xds/clients'],
    knownBug: 'An xDS client is not sent the changed endpoints of its service',
  },
];

/** `npm run test:programs` runs these. They need minutes, and programs that the gate does not install. */
export const programs: readonly string[] = withPrograms.map(({ file }) => file);

/** `npm run test:kubernetes` runs these. Each starts a real Kubernetes API server, which the gate does not install. */
export const kubernetes: readonly OnRequest[] = [
  { file: 'process/kubernetes/chart', coveredBy: ['docs/chart', 'server/security/jwt/recipes'], knownBug: null },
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

/** Costly tests that the gate leaves to `npm run test:on-request`. */
export const onRequest: readonly OnRequest[] = [
  {
    file: 'simulation/simulation',
    titles: ['under the fresh seed', 'in several worlds under seed'],
    coveredBy: ['simulation/simulation'],
    knownBug: null,
  },
  ...withPrograms,
  ...kubernetes,
  {
    file: 'process/drain/rollout',
    coveredBy: ['cli/drain/restart', 'cli/drain/command-line', 'process/dns-clients'],
    knownBug: 'A restart takes a dead instance for up while its old lease is alive',
  },
  { file: 'process/dev-regions', coveredBy: ['cli/dev/dev-regions', 'process/start-stop'], knownBug: null },
  {
    file: 'process/docker',
    coveredBy: ['docs/container-files', 'process/faults', 'process/cold-start'],
    knownBug: null,
  },
  {
    file: 'process/linux-packages',
    coveredBy: ['docs/linux-files', 'process/installation', 'process/package'],
    knownBug: null,
  },
  {
    file: 'process/install-from-git',
    titles: ['a global install from a git URL'],
    coveredBy: ['process/package'],
    knownBug: null,
  },
  {
    file: 'process/invitations',
    coveredBy: ['process/printed-commands', 'process/installation', 'node/membership/membership'],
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
    titles: ['a listed instance can register again'],
    coveredBy: ['node/log/proposals'],
    knownBug: 'A service that restarts gets no new lease while the rate of writes is limited',
  },
  {
    file: 'process/released-packages/rolling-upgrade',
    coveredBy: ['process/released-data', 'process/first-release', 'node/membership/feature-levels'],
    knownBug: 'The feature level rises while a member is stopped that may be older',
  },
  {
    file: 'process/released-packages/guarded-drain',
    coveredBy: ['client/grpc/later-fields', 'process/python-client'],
    knownBug: null,
  },
  ...['clients', 'data', 'surface'].map((name) => ({
    file: `process/released-packages/${name}`,
    coveredBy: ['process/released-data', 'process/first-release', 'process/migration', 'proto/proto'],
    knownBug: null,
  })),
  {
    file: 'process/recovery',
    titles: ['comes back by snapshot'],
    coveredBy: ['process/watch', 'node/member', 'node/log/snapshot-transfers'],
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
    ],
    coveredBy: ['ui/outages', 'ui/membership', 'ui/feed', 'ui/service'],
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
    titles: ['also without the member that serves', 'has its age if a part of it cannot be read'],
    coveredBy: ['ui/live', 'ui/feed'],
    knownBug: null,
  },
];
