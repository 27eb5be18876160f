export interface Tool {
  readonly name: string;
  readonly summary: string;
  /** The path of the tool's program in the project. */
  readonly file: string;
  /** A shell command that must succeed before the program runs. */
  readonly before?: string;
  /** The program prints its usage for `--help`, which needs no `before`. */
  readonly hasHelp?: true;
}

const build = 'npm run --silent build';

/** The tools of `npm run tool`, in the order of its help. */
export const tools: readonly Tool[] = [
  {
    name: 'mutations',
    summary: 'Inserts known bugs, and requires the tests to catch them.',
    file: 'scripts/mutations.ts',
  },
  {
    name: 'flakes',
    summary: 'Runs test files many times under load, and prints their rate of failures.',
    file: 'test/flakes/main.ts',
  },
  {
    name: 'coverage',
    summary: 'Checks which branches of Raft and of the registry the tests take.',
    file: 'test/branches/main.ts',
    before: 'vitest run --config test/branches/vitest.config.ts',
  },
  {
    name: 'check-history',
    summary: 'Checks whether a recorded history is linearizable.',
    file: 'scripts/check-history.ts',
  },
  {
    name: 'chaos',
    summary: 'Injects faults into a cluster of real processes.',
    file: 'test/chaos/main.ts',
    before: build,
    hasHelp: true,
  },
  { name: 'simulate:clients', summary: 'Runs clients for many virtual hours.', file: 'scripts/client-hours.ts' },
  {
    name: 'fuzz-http2',
    summary: 'Sends millions of random frames to the HTTP/2 server.',
    file: 'scripts/fuzz-http2.ts',
  },
  {
    name: 'attack-memory',
    summary: 'Sends hostile requests to a member with a small heap.',
    file: 'scripts/memory/main.ts',
    before: build,
    hasHelp: true,
  },
  {
    name: 'soak',
    summary: 'Runs an hour of load, and checks that nothing leaks.',
    file: 'scripts/soak/main.ts',
    before: build,
    hasHelp: true,
  },
  {
    name: 'bench',
    summary: 'Measures the throughput and latency of a cluster.',
    file: 'scripts/bench/main.ts',
    before: build,
  },
  {
    name: 'bench:consul',
    summary: 'Measures Manifest beside Consul.',
    file: 'scripts/bench/consul/main.ts',
    before: build,
    hasHelp: true,
  },
  {
    name: 'bench:calls',
    summary: 'Compares calls by name with direct calls.',
    file: 'scripts/bench/calls/main.ts',
    before: build,
  },
  {
    name: 'bench:haproxy',
    summary: 'Counts failed calls by name beside HAProxy.',
    file: 'scripts/bench/haproxy/main.ts',
    before: build,
  },
  { name: 'bench:history', summary: 'Measures searches in the history, and "why".', file: 'scripts/bench/history.ts' },
  {
    name: 'bench:metrics',
    summary: 'Measures scrapes of the metrics of services.',
    file: 'scripts/bench/service-metrics.ts',
    before: build,
  },
  {
    name: 'bench:queries',
    summary: 'Measures how long each kind of request blocks a member.',
    file: 'scripts/bench/queries.ts',
  },
  {
    name: 'bench:survey',
    summary: 'Measures the CPU time of every request, beside Consul.',
    file: 'scripts/bench/survey/main.ts',
    before: build,
    hasHelp: true,
  },
  { name: 'bench:tasks', summary: 'Measures the quality of the search by task.', file: 'scripts/bench/tasks.ts' },
  {
    name: 'bench:ui',
    summary: 'Measures the web UI with a large registry.',
    file: 'scripts/ui/bench.ts',
    before: build,
  },
  {
    name: 'docs:kubernetes',
    summary: 'Writes docs/kubernetes.yaml from the Helm chart.',
    file: 'scripts/chart.ts',
  },
  {
    name: 'screenshots',
    summary: 'Captures the pages of the web UI, also for docs/images.',
    file: 'scripts/ui/screenshots.ts',
    before: build,
  },
  {
    name: 'fixtures',
    summary: 'Records the data of this version for the upgrade tests.',
    file: 'scripts/release/fixtures.ts',
    before: build,
  },
  {
    name: 'record-logs',
    summary: 'Records logs with what a released build computes from them.',
    file: 'test/state/registry/recorded-logs/recorder/main.ts',
  },
];
