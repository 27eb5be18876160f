/** Says which figures the README, docs/performance.md and the summary of features in the report show. */
import { regionCases } from '../regions/cases.ts';
import type { Figures, PageRow, PageTable, Place } from './figures.ts';

/** A figure of Manifest, and the figure of etcd that it is compared with. */
type Pair = readonly [scenario: string, name: string, own: string, ofEtcd: string, key: string, unit?: string];

function beside(title: string, [scenario, name, own, ofEtcd, key, unit]: Pair, hasRatio = true): PageRow {
  const ours: Place = [name, 'manifest', own, key];
  const theirs: Place = [name, 'etcd', ofEtcd, key];
  const cells = (figures: Figures): string[] => [
    figures.text(ours, unit),
    figures.text(theirs, unit),
    ...(hasRatio ? [figures.ratio(ours, theirs)] : []),
  ];
  return { title, scenario, cells };
}

/** A count has no ratio, because it is often zero. */
function counted(title: string, pair: Pair): PageRow {
  const row = beside(title, pair, false);
  return { ...row, cells: (figures) => [...row.cells(figures), ''] };
}

const alone = (title: string, scenario: string, place: Place, unit = ''): PageRow => ({
  title,
  scenario,
  cells: (figures) => [figures.text(place, unit), '', ''],
});

const rate = 'operationsPerSecond';
const head = ['measurement', 'Manifest', 'etcd', 'ratio'];
const failover = (key: string, unit = 'ms', failure = 'leader killed'): Pair => [
  'leader-killed',
  failure,
  'register, gRPC',
  'put',
  key,
  unit,
];
const disappearance = (key: string, unit = 'ms'): Pair => failover(key, unit, 'machine disappears');
/** etcd is fastest if its keep-alives go directly to the leader. */
const heartbeatsAtLeader: Pair = ['heartbeats', 'streams at the leader', 'one a message', 'keep-alive', rate];
const lookups: Pair = ['lookups', 'linearizable', 'gRPC', 'range', rate];
const registrations: Pair = ['registrations', 'first rounds', 'gRPC', 'grant and put', rate];
const restart = (key: string, unit: string): Pair => ['restart', 'all members killed', 'lookup', 'range', key, unit];
const resume = (key: string): Place => ['300 watches resume', 'manifest', 'watch', key];
const calm: Place = ['until calm, last round', 'manifest', 'heartbeat', 'cpuSinceStart'];
const calmWithAgents: Place = ['all members killed', 'manifest', 'lookup', 'cpuUntilCalm'];
const idle = (key: string, unit: string): Pair => ['ordinary', 'idle', 'none', 'none', key, unit];
const ordinary = (key: string, unit = ''): Pair => [
  'ordinary',
  '5,000 instances',
  'heartbeat',
  'keep-alive',
  key,
  unit,
];
const fleet = (phase: string, key: string, unit = ''): Pair => [
  'fleet',
  `every 10 s, ${phase}`,
  'heartbeat',
  'keep-alive',
  key,
  unit,
];

/** Both systems do the same job for the user in each row. No row names a winner, because the speed of a machine varies. */
const headlines: PageTable = {
  head: head.slice(0, -1),
  rows: [
    beside("pause of writes when the leader's process dies", failover('medianMs'), false),
    beside("pause of writes when the leader's machine disappears", disappearance('medianMs'), false),
    beside('heartbeats a second (only Manifest syncs them to disk)', heartbeatsAtLeader, false),
    beside('linearizable lookups a second, over gRPC', lookups, false),
    beside('registrations with a lease, a second', registrations, false),
    beside('share of a core that a member uses for 5,000 instances', ordinary('cpu', '%'), false),
    beside('memory of a member with 100,000 working instances', fleet('later', 'memory', 'MiB'), false),
    beside('restart of all members with 100,000 instances', restart('firstAnswerMs', 'ms'), false),
  ],
};

const ordinaryDay: PageTable = {
  head,
  rows: [
    beside('idle: share of a core for a member', idle('cpu', '%')),
    beside('idle: memory of a member', idle('memory', 'MiB')),
    beside('idle: memory in the first minute', ['ordinary', 'idle, first minute', 'none', 'none', 'memory', 'MiB']),
    beside('5,000 instances: share of a core for a member', ordinary('cpu', '%')),
    beside('5,000 instances: memory of a member', ordinary('memory', 'MiB')),
    alone('5,000 instances: log entries a second', 'ordinary', ['5,000 instances', 'manifest', 'heartbeat', 'entries']),
  ],
};

const rates: PageTable = {
  head,
  rows: [
    beside('linearizable lookups, gRPC', lookups),
    beside('linearizable lookups, REST (etcd: gRPC)', ['lookups', 'linearizable', 'REST', 'range', rate]),
    beside('stale lookups, gRPC', ['lookups', 'stale', 'gRPC', 'range', rate]),
    beside('heartbeats, gRPC (etcd: a replicated put)', ['heartbeats', 'heartbeat', 'gRPC', 'put', rate]),
    beside('heartbeats, REST (etcd: a replicated put)', ['heartbeats', 'heartbeat', 'REST', 'put', rate]),
    beside('heartbeats on 64 streams to all members (etcd: a keep-alive)', [
      'heartbeats',
      'streams',
      'one a message',
      'keep-alive',
      rate,
    ]),
    beside('heartbeats on 64 streams to the leader (etcd: a keep-alive)', heartbeatsAtLeader),
    beside('heartbeats on 256 streams to all members (etcd: a keep-alive)', [
      'heartbeats',
      '256 streams',
      'one a message',
      'keep-alive',
      rate,
    ]),
    alone('heartbeats on 64 streams, 100 in a message', 'heartbeats', ['streams', 'manifest', '100 a message', rate]),
    beside('registrations (etcd: a put without a lease)', ['registrations', 'first rounds', 'gRPC', 'put', rate]),
    beside('registrations at cold members (etcd: a lease grant and a put)', [
      'registrations',
      'cold',
      'gRPC',
      'grant and put',
      rate,
    ]),
    beside('registrations (etcd: a lease grant and a put)', registrations),
    beside('registrations at warm members (etcd: a lease grant and a put)', [
      'registrations',
      'warm',
      'gRPC',
      'grant and put',
      rate,
    ]),
  ],
};

const times: PageTable = {
  head,
  rows: [
    beside('one lookup, gRPC', ['lookups', 'one at a time', 'gRPC', 'range', 'p50Ms', 'ms']),
    beside('one registration (etcd: a lease grant and a put)', [
      'registrations',
      'one at a time',
      'gRPC',
      'grant and put',
      'p50Ms',
      'ms',
    ]),
    beside('from the release of a lock to the next holder', [
      'handover',
      'one waiting client',
      'release',
      'unlock',
      'p50Ms',
      'ms',
    ]),
    beside('from SIGKILL of the leader to the next confirmed write', failover('medianMs')),
    beside('surviving members: slowest write during five such kills', failover('survivorSlowestMs')),
    counted('surviving members: failed writes for each kill', failover('survivorFailures', '')),
    beside('killed and restarted member: slowest write', failover('restartedSlowestMs')),
    counted('killed and restarted member: failed writes for each kill', failover('restartedFailures', '')),
    beside("from the loss of the leader's machine to the next confirmed write", disappearance('medianMs')),
    beside('surviving members: slowest write during five such losses', disappearance('survivorSlowestMs')),
    counted('surviving members: failed writes for each loss', disappearance('survivorFailures', '')),
  ],
};

const largeFleet: PageTable = {
  head,
  rows: [
    beside('heartbeat, median', fleet('later', 'p50Ms', 'ms')),
    beside('heartbeat, p99', fleet('later', 'p99Ms', 'ms')),
    beside('heartbeat, p99 in the first 20 s after a restart', fleet('after a restart', 'p99Ms', 'ms')),
    counted('failed requests in the first 20 s after a restart', fleet('after a restart', 'failed')),
    counted('unanswered requests in the first 20 s after a restart', fleet('after a restart', 'unanswered')),
    counted('broken watches in the first 20 s after a restart', fleet('after a restart', 'watchesLost')),
    counted('failed requests later', fleet('later', 'failed')),
    counted('unanswered requests later', fleet('later', 'unanswered')),
    alone('instances that expired since the restart', 'fleet', [
      'every 10 s, later',
      'manifest',
      'heartbeat',
      'expiries',
    ]),
    beside('share of a core for a member', fleet('later', 'cpu', '%')),
    beside('memory of a member', fleet('later', 'memory', 'MiB')),
  ],
};

const restarting: PageTable = {
  head,
  rows: [
    beside('from the start to the first read', restart('firstAnswerMs', 'ms')),
    beside('CPU time until all members respond', restart('cpuSeconds', 's')),
    alone('from then until 300 resumed watches have their events', 'restart', resume('watchesMs'), 'ms'),
    alone('CPU time for these watches', 'restart', resume('cpuSeconds'), 's'),
    alone('CPU time from the start until the cluster is calm again', 'restart', calm, 's'),
    alone('the same with 20,000 instances of host agents', 'agent-restart', calmWithAgents, 's'),
  ],
};

const cost = (title: string, scenario: string, sentence: (figures: Figures) => string): PageRow => ({
  title,
  scenario,
  cells: (figures) => [sentence(figures)],
});

/** A check cannot make a lookup faster, so a ratio above 1 is noise. */
function secured(figures: Figures, variant: string): string {
  const [grpc, rest] = ['gRPC', 'REST'].map((operation) =>
    figures.ratio(
      ['linearizable', `manifest, ${variant}`, operation, rate],
      ['linearizable', 'manifest', operation, rate],
    ),
  );
  const overGrpc = Number(grpc) < 1 ? `${grpc} times the plain rate` : 'the plain rate';
  return `Lookups run at ${overGrpc} over gRPC, and at ${Number(rest) < 1 ? `${rest} times` : 'the plain rate'} over REST.`;
}

const features: PageTable = {
  head: ['feature', 'measured cost'],
  rows: [
    cost('Tokens', 'secure', (figures) => secured(figures, 'token')),
    cost('TLS, with connections that last 2 s', 'secure', (figures) => secured(figures, 'TLS')),
    cost('The gateway', 'gateway', (figures) => {
      const ratio = figures.ratio(
        ['1 instance', 'manifest, gateway', 'REST', rate],
        ['1 instance', 'manifest', 'REST', rate],
      );
      return `Lookups of one instance run at ${ratio} times a member's rate.`;
    }),
    cost('Seven voters and two replicas, instead of three voters', 'growth', (figures) => {
      const [lookup, heartbeat, registration] = ['lookup', 'heartbeat', 'registration'].map((key) =>
        figures.ratio(
          ['10,000 instances', '7 voters, 2 replicas', 'gRPC', key],
          ['10,000 instances', '3 voters, 0 replicas', 'gRPC', key],
        ),
      );
      return `The cluster needs ${lookup} times the CPU time for a lookup, ${heartbeat} times for a heartbeat, and ${registration} times for a registration.`;
    }),
    cost('xDS', 'xds', (figures) => {
      const time = figures.text(['1,000 streams at all members', 'manifest', 'register', 'p50Ms'], 'ms');
      return `A change reaches 1,000 streams in ${time}.`;
    }),
    cost('The sync with Kubernetes', 'sync', (figures) => {
      const [first, later] = ['first sync of 10,000 endpoints', '20 later changes'].map((name) =>
        figures.text([name, 'manifest', 'sync', 'p50Ms'], 'ms'),
      );
      return `The first sync of 10,000 endpoints takes ${first}, and a later change takes ${later}.`;
    }),
    cost('A copy of a region with 100,000 instances, 80 ms away', 'regions', (figures) => {
      const at = (name: string, key: string): Place => [name, 'manifest', 'sync', key];
      const first = figures.text(at(regionCases.firstCopy, 'tookMs'), 's', 0.001);
      const later = figures.text(at(regionCases.singleChanges, 'p50Ms'), 'ms');
      const back = figures.text(at(regionCases.returning, 'tookMs'), 's', 0.001);
      return `The first copy takes ${first}, and a later change takes ${later}. After a broken link, all copies are up again in ${back}.`;
    }),
  ],
};

/** The keys are the names of the blocks in the pages. */
export const pageTables: Readonly<Record<string, PageTable>> = {
  headlines,
  'ordinary day': ordinaryDay,
  rates,
  times,
  'large fleet': largeFleet,
  restart: restarting,
  features,
};
