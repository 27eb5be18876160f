/**
 * The name of a test file says when it runs: `NAME.test.ts` in `npm test`, `NAME.gate.test.ts` in the gate, and
 * `NAME.long.test.ts` only in the long checks. These lists say which files need a special worker.
 */

/**
 * These files replace modules of Node.js or measure the heap, so each needs its own worker. All other files of a worker share
 * their modules, which halves the time.
 */
export const isolated: readonly string[] = [
  'test/server/api/accepted-requests.gate.test.ts',
  'test/server/api/admission/stuck-clients.gate.test.ts',
  'test/client/grpc/grpc-lookup.gate.test.ts',
  'test/server/config/owner-races.gate.test.ts',
  'test/projections/history/call-report-store.gate.test.ts',
  'test/projections/roster/footprint.gate.test.ts',
  'test/member/backup/failing-disk.gate.test.ts',
  'test/member/backup/hanging-backup-disk.gate.test.ts',
  'test/member/backup/trial-load.gate.test.ts',
  'test/shared/probes/probe-process.gate.test.ts',
  'test/consensus/storage/disk-files.gate.test.ts',
  'test/consensus/transport/grpc/listen-address.gate.test.ts',
];

/**
 * The gate runs these beside all other tests, whenever a core is idle. They only compute: they need no build, open no
 * socket, and do not depend on real time.
 */
export const background: readonly string[] = [
  'test/linearizability/random-histories.gate.test.ts',
  'test/shared/replicated/sources/source-puts.gate.test.ts',
  'test/process/clients/python-lint.gate.test.ts',
  'test/consensus/raft/fuzz.gate.test.ts',
  'test/consensus/raft/search/search.gate.test.ts',
  'test/state/registry/determinism.gate.test.ts',
  'test/state/registry/key-store.gate.test.ts',
  'test/state/registry/whole-state.gate.test.ts',
  'test/projections/roster/days.gate.test.ts',
  'test/projections/roster/flood.gate.test.ts',
  'test/simulation/fleet/seeds.gate.test.ts',
  'test/simulation/fleet/stories.gate.test.ts',
  'test/simulation/simulation.gate.test.ts',
  'test/projections/views/verdict/histories.gate.test.ts',
];

/**
 * The clients of these tests send requests as fast as they can, until enough has happened. Beside other tests they would
 * take the cores from those, and need several times as long themselves. So the gate runs them last, one at a time.
 */
export const underLoad: readonly string[] = [
  'test/process/cluster/faults.gate.test.ts',
  'test/process/released-packages/rolling-upgrade.gate.test.ts',
];

/** These long tests limit the real time that a command takes, so the long checks run them last, one at a time. */
export const timed: readonly string[] = ['test/process/cluster/short-chaos.long.test.ts'];
