/** This table names the tests of each guarantee of docs/consistency.md. The gate runs them all. */
export const testsOfGuarantees: Readonly<Record<string, readonly string[]>> = {
  'No acknowledged write is lost': [
    'test/process/cluster/faults.gate.test.ts',
    'test/simulation/simulation.gate.test.ts',
  ],
  'Reads are linearizable': [
    'test/process/cluster/follower-reads.gate.test.ts',
    'test/process/cluster/faults.gate.test.ts',
  ],
  'Two linearizable lookups by one caller that show the same revision return the same instances': [
    'test/state/registry/kept-names/revisions.gate.test.ts',
  ],
  'A stale read reports how old its data can be at most': [
    'test/process/cluster/follower-reads.gate.test.ts',
    'test/member/log/stored-state.gate.test.ts',
  ],
  "DNS and xDS respond from the member's own state, even without a leader": [
    'test/process/apis/dns-clients.gate.test.ts',
    'test/server/api/xds/versions.gate.test.ts',
  ],
  'A host agent that gets no response from a member serves remembered answers': [
    'test/agent/memory/remembered-answers.gate.test.ts',
  ],
  'No instance expires while the registry is unavailable': [
    'test/process/cluster/pause.gate.test.ts',
    'test/member/leases/lease-keeper.test.ts',
  ],
  'After a restart of the whole cluster, every instance is `unknown`': [
    'test/process/cluster/cold-start.gate.test.ts',
    'test/state/registry/checks.test.ts',
    'test/state/registry/sources/sources.gate.test.ts',
  ],
  'A running instance keeps its traffic through an outage of the registry, and through its end': [
    'test/state/registry/presumptions.test.ts',
    'test/server/api/traffic.gate.test.ts',
    'test/simulation/simulation.gate.test.ts',
  ],
  'One member that cannot reach an instance does not make it unhealthy': ['test/simulation/simulation.gate.test.ts'],
  'A retried write is applied only once': ['test/member/log/pending-writes.test.ts'],
  'A token that is limited to environments changes no instance of another environment': [
    'test/member/service/environments.gate.test.ts',
  ],
  'The audit has no entry twice': ['test/member/service/local-audit.gate.test.ts'],
  'A late heartbeat does not bring back a removed instance': ['test/process/cluster/pause.gate.test.ts'],
  'A watch misses no change and sends no change twice': [
    'test/process/cluster/faults.gate.test.ts',
    'test/process/cli/watch.gate.test.ts',
  ],
  'The registry grants a lock to one claim at a time, in the order of arrival': [
    'test/process/locks/lock-faults.gate.test.ts',
    'test/state/registry/locks/claims.test.ts',
    'test/state/registry/locks/elections.test.ts',
  ],
  'Only the current holder changes a source': ['test/state/registry/sources/sources.gate.test.ts'],
  'Copies from other regions change no default read or watch': ['test/process/regions/three-regions.gate.test.ts'],
  'All members have the same state': ['test/process/cluster/faults.gate.test.ts'],
  "Explanations, unlike states, can differ after a member's restart": [
    'test/member/service/call-reports.gate.test.ts',
    'test/projections/roster/members.test.ts',
  ],
  'A backup has the state at one revision': ['test/process/recovery/backup.gate.test.ts'],
  'Members join, leave and rejoin without the loss of a write': [
    'test/process/cluster/membership.gate.test.ts',
    'test/process/cluster/healing.gate.test.ts',
  ],
  'Members of different clusters never exchange data': ['test/process/cluster/founding.gate.test.ts'],
  'A member detects damaged data when it starts': [
    'test/consensus/storage/every-byte.gate.test.ts',
    'test/consensus/storage/crash.gate.test.ts',
  ],
};
