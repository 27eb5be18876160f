/**
 * The name of a test file says when it runs: `NAME.test.ts` in `npm test`, `NAME.gate.test.ts` in the gate, and
 * `NAME.long.test.ts` only in the long checks. These lists say which files need a special worker, or further versions of
 * Node.js.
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
  'test/member/backup/failing-disk.gate.test.ts',
  'test/member/backup/hanging-backup-disk.gate.test.ts',
  'test/member/backup/trial-load.gate.test.ts',
  'test/shared/probes/probe-process.gate.test.ts',
  'test/consensus/storage/disk-files.gate.test.ts',
  'test/consensus/transport/grpc/listen-address.gate.test.ts',
];

/**
 * The gate runs these beside all other tests, whenever a core is idle. They only compute: they need no build, open no
 * socket, and depend neither on real time nor on the version of Node.js.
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

/** The gate runs these on the other supported versions of Node.js, whose sockets, streams, HTTP, TLS and heaps differ. */
export const onEachNode: readonly string[] = [
  'test/shared/listeners/node-internals.gate.test.ts',
  'test/server/api/admission/socket-queues.gate.test.ts',
  'test/server/api/admission/stuck-clients.gate.test.ts',
  'test/server/api/grpc/grpc-clients.gate.test.ts',
  'test/server/api/grpc/protocol/client-connection.gate.test.ts',
  'test/server/api/http/fast-path.gate.test.ts',
  'test/server/api/http/rest-connections.gate.test.ts',
  'test/server/api/rest/watch.gate.test.ts',
  'test/shared/base/runtime/young-generation.gate.test.ts',
  'test/client/calls/calls.gate.test.ts',
  'test/client/fake-timers.gate.test.ts',
  'test/client/serve/refusal.gate.test.ts',
  'test/client/serve/shutdown.gate.test.ts',
  'test/shared/replicated/stored/logged-registration.gate.test.ts',
  'test/consensus/transport/grpc/grpc-transport.gate.test.ts',
  'test/consensus/transport/peer-codec.test.ts',
  'test/consensus/transport/tls/peer-tls.gate.test.ts',
];

/**
 * These files of `onEachNode` cost the most. The gate runs them on the oldest and the newest supported version, and the
 * long checks on every version.
 */
export const onOuterNodes: readonly string[] = [
  'test/server/api/grpc/grpc-clients.gate.test.ts',
  'test/server/api/http/fast-path.gate.test.ts',
  'test/server/api/rest/watch.gate.test.ts',
  'test/shared/base/runtime/young-generation.gate.test.ts',
  'test/client/calls/calls.gate.test.ts',
  'test/consensus/transport/grpc/grpc-transport.gate.test.ts',
  'test/consensus/transport/peer-codec.test.ts',
  'test/consensus/transport/tls/peer-tls.gate.test.ts',
];

/** These supported versions of Node.js are neither the oldest nor the newest. */
export const innerNodes: readonly number[] = [22, 24];
