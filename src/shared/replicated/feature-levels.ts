/**
 * The feature level is part of the replicated state, and the leader raises it when all members support a higher one. This lets
 * members of different releases run together (docs/internals/architecture.md#feature-levels).
 *
 * Code does not compare levels. It asks for a capability by its name, as in `position.has.restartRuns`.
 */

/**
 * Each capability, with the feature level that switches it on. Never change or extend a level that is released. To add a
 * capability, follow docs/internals/recipes.md#choose-a-feature-level.
 */
export const levelFor = {
  /** Clients register, renew and deregister instances, and the leader expires them. */
  instances: 4,

  /** An instance can drain, and has a weight. */
  drains: 5,

  /** The state has tokens with rights. */
  tokens: 7,

  /** An instance can have health checks, can be permanent, and can come from Consul's API. */
  checks: 8,
  /** The state tracks the revision of each service's last change, for the indexes of Consul's API. */
  lastChanges: 8,

  /** After a cold start, a check that was critical counts as never checked, so its instance gets no traffic. */
  uncheckedAfterColdStart: 9,
  /** Consul's maintenance mode can take over a drain that has no reason. */
  maintenanceTakeover: 9,
  /** The log and the events have the reasons of deregistrations and drains. */
  reasons: 9,
  /** The state has a journal with the events of the registry itself, such as elections. */
  clusterEvents: 9,
  /** The state has the audit of admin operations. */
  audit: 9,
  /** The state has the keys of Consul's API. */
  keys: 9,
  /** The state has locks, the sessions of Consul's API, and the elected leaders of services. */
  locks: 9,
  /** A source can list the instances of another system or region. */
  sources: 9,

  /** A cold start presumes that the instances which were `up` still run, so they keep their traffic. */
  presumptions: 10,
  /** Instances become `unknown` by name and id instead of by lease, so the events of a service lie together in the history. */
  serviceOrder: 10,
  /** Snapshots and the history on disk store instances in blocks. */
  instanceBlocks: 10,
  /** A transaction of keys can have 128 operations, and can use `get-or-empty`. */
  largeTransactions: 10,
  /** A copy from a peer region satisfies the option `validate-dependencies`. */
  copiedDependencies: 10,
  /** The candidates without an environment take part in the election of production. */
  mergedElections: 10,
  /** A drain records its holders and its beginning, and is refused if it would leave a service below its `min_up`. */
  guardedDrains: 10,
  /** One command drains all instances of a node. */
  nodeDrains: 10,

  /** A node cannot register under a name that another live agent holds. */
  exclusiveNodeNames: 11,
  /** A token and a command can be limited to a node, and tombstones and handovers record their node. */
  nodeLimits: 11,
  /** A restart has a run with a successor, waits after a short failure, and needs a proof after a reboot. */
  restartRuns: 11,
  /** Drains and weights outlast an expiry, within a limit in bytes. */
  keptDrains: 11,
  /** The guard of a node's drain counts the instances that have just left the node. */
  departures: 11,
  /** The refusal of a drain also holds for a delayed copy of the request, but not for a new attempt. */
  drainAttempts: 11,
  /** An instance with a critical check is presumed unhealthy after a cold start, and stays out if it registers with a new check. */
  failedChecks: 11,
  /** The registry records a mass silence, and presumes the silent instances to be up. */
  massSilence: 11,
  /** The state remembers which nodes have lost a lock, so that no former primary is presumed to be up. */
  lostLocks: 11,
  /** A cluster that is founded with this capability shows Consul's clients indexes that fit into 32 bits. */
  smallIndexes: 11,
  /** The rights of a token can be updated. */
  tokenUpdates: 11,
  /** A host can get the token of its node with an invitation. */
  nodeInvitations: 11,

  /** Snapshots store instances in columns. */
  instanceColumns: 12,
  /** Snapshots store the rosters. */
  storedRosters: 12,
  /** An operator can state the usual number of a service's instances. */
  expectations: 12,
  /** An enrolled token ends when its node leaves on purpose, or when a removed node's name is enrolled again. */
  departedTokens: 12,

  /** A member can write its rosters into the log, so that the other members take them over. */
  rosterAlignment: 13,
  /** All tombstones and departures have a limit in bytes. */
  tombstoneByteLimits: 13,
  /** The services that share a native name have separate minimums. */
  spellings: 13,

  /** The workers of a server drain together, and a dead id does not count beside its successor. */
  servers: 14,
  /** A service without a stored roster keeps an empty one, instead of beginning again from the catalog. */
  emptyRosters: 14,
  /** The history on disk keeps one record for the routine changes of a mass restart. */
  massRestartRecords: 14,
  /** The remembered losses of locks have a limit in bytes. */
  lostLockByteLimit: 14,
  /** The stored instances with `prod` in Consul's `Meta` have moved to production. */
  storedProduction: 14,
  /** An instance can be in a further environment, such as `staging-qa` or `pr-12-on-staging`. */
  furtherEnvironments: 14,
  /** A token or an invitation can be limited to reading some services. */
  limitedReaders: 14,

  /** The ids of one process count once towards a minimum, and drain together. */
  processes: 15,
  /** A preview yields its id to any other environment, whatever the tokens are, and holds up no drain of a node. */
  yieldingPreviews: 15,
  /** The quotas of sessions and keys have reserves for elections. */
  sessionReserves: 15,
  /** The roster of a service that has lost its last instance stores the dependencies of that instance. */
  lostDependencies: 15,

  /** The id that has registered last is the newest one of its process, so the id of a rollback gets traffic. */
  rollbacks: 16,
  /** The proof of a boot counts no time in which the host agent was silent. */
  observedBoots: 16,
  /** An instance that gets its own drain back and takes over another one has each holder only once. */
  distinctHolders: 16,
  /** Snapshots store the claims of environments that outlast the instances of a service. */
  keptClaims: 16,
  /** Each claim, session and leadership of a restored backup blocks its own lock for its ttl. */
  restoredHolders: 16,
  /** An instance without checks is marked while only the grace of a mass silence keeps it. */
  graceMarks: 16,

  /** A source can report that its origin only presumes an instance, which then is presumed here too. */
  reportedPresumptions: 17,
  /** The state machine refuses a registration the id of another environment's instance, and lets production take its id back. */
  guardedIds: 17,
  /** If no id of a process counts towards a minimum, a refusal names one that still gets traffic, as the reports do. */
  servingIds: 17,
  /** An entry that removes a drained instance takes its items in the order of their leases. */
  orderedRemovals: 17,
  /** A roster counts a new id as a restart, and allows for recycled workers, bystanders and ids that were never ready. */
  restartSeries: 17,
  /** Kept names are replicated state, and a change of the environments that have or keep a name has a revision. */
  keptNames: 17,
  /** A registration that was derived from the listed one applies only while that one is still listed. */
  conditionalRegistrations: 17,
};

/** Says for each capability whether a cluster has it. */
export type Capabilities = { readonly [Name in keyof typeof levelFor]: boolean };

/** The oldest supported feature level. Snapshots of lower levels can no longer be read. */
export const firstLevel: number = levelFor.instances;

export const latestLevel: number = Math.max(...Object.values(levelFor));

const byLevel: Capabilities[] = [];

/** Returns the capabilities of a cluster at a feature level. All callers get the same object for one level. */
export function capabilitiesAt(featureLevel: number): Capabilities {
  byLevel[featureLevel] ??= listCapabilities(featureLevel);
  return byLevel[featureLevel];
}

function listCapabilities(featureLevel: number): Capabilities {
  const entries = Object.entries(levelFor).map(([name, level]) => [name, featureLevel >= level]);
  return Object.fromEntries(entries);
}
