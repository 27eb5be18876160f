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
  'test/api/accepted-requests.test.ts',
  'test/api/admission/stuck-clients.test.ts',
  'test/client/grpc/grpc-lookup.test.ts',
  'test/config/owner-races.test.ts',
  'test/history/call-report-store.test.ts',
  'test/member/backup/hanging-backup-disk.test.ts',
  'test/probes/probe-process.test.ts',
  'test/storage/disk-files.test.ts',
  'test/transport/grpc/listen-address.test.ts',
];

/**
 * The gate runs these beside all other tests, whenever a core is idle. They only compute: they need no build, open no
 * socket, and depend neither on real time nor on the version of Node.js.
 */
export const background: readonly string[] = [
  'test/linearizability/random-histories.test.ts',
  'test/model/sources/source-puts.test.ts',
  'test/process/python-lint.test.ts',
  'test/raft/fuzz.test.ts',
  'test/raft/search/search.test.ts',
  'test/registry/determinism.test.ts',
  'test/registry/key-store.test.ts',
  'test/registry/whole-state.test.ts',
  'test/roster/days.test.ts',
  'test/roster/flood.test.ts',
  'test/simulation/fleet/seeds.test.ts',
  'test/simulation/fleet/stories.test.ts',
  'test/simulation/simulation.test.ts',
  'test/views/verdict/histories.test.ts',
];

/** The gate runs these on the other supported versions of Node.js, whose sockets, streams, HTTP, TLS and heaps differ. */
export const onEachNode: readonly string[] = [
  'test/api/admission/node-internals.test.ts',
  'test/api/admission/socket-turns.test.ts',
  'test/api/admission/stuck-clients.test.ts',
  'test/api/grpc/grpc-clients.test.ts',
  'test/api/grpc/protocol/client-connection.test.ts',
  'test/api/http/fast-path.test.ts',
  'test/api/http/rest-connections.test.ts',
  'test/api/rest/watch.test.ts',
  'test/base/runtime/young-generation.test.ts',
  'test/client/calls/calls.test.ts',
  'test/client/fake-timers.test.ts',
  'test/client/serve/refusal.test.ts',
  'test/client/serve/shutdown.test.ts',
  'test/model/stored/logged-registration.test.ts',
  'test/transport/grpc/grpc-transport.test.ts',
  'test/transport/peer-codec.test.ts',
  'test/transport/tls/peer-tls.test.ts',
];

/**
 * These files of `onEachNode` cost the most. The gate runs them on the oldest and the newest supported version, and the
 * long checks on every version.
 */
export const onOuterNodes: readonly string[] = [
  'test/api/grpc/grpc-clients.test.ts',
  'test/api/http/fast-path.test.ts',
  'test/base/runtime/young-generation.test.ts',
  'test/client/calls/calls.test.ts',
  'test/transport/grpc/grpc-transport.test.ts',
  'test/transport/peer-codec.test.ts',
];

/** These supported versions of Node.js are neither the oldest nor the newest. */
export const innerNodes: readonly number[] = [22, 24];
