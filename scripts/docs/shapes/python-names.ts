/**
 * Says which types the Python client has, and where they differ from their schemas. A key is the name of a shape, or
 * `Shape.field`. The differences were released, and programs would no longer pass mypy without them. Add none.
 */

/** The Python client returns these responses. The types of their fields are generated with them. */
export const pythonResponses: readonly string[] = [
  'InstanceRecord',
  'WatchedRecord',
  'MaintenanceResult',
  'NodeMaintenanceResult',
  'ExpectationResult',
  'ServiceSummary',
  'SearchHit',
  'Overview',
  'HistoryPage',
  'Explanation',
  'DependencyGraph',
  'ServiceDependencies',
  'ServiceDependents',
  'HealthReport',
  'WatcherRecord',
  'FigureHistory',
  'LockRecord',
];

/** These classes have another name in TypeScript, or none. */
export const classNames: Readonly<Record<string, string>> = {
  InstanceRecord: 'ServiceRecord',
  MaintenanceResult: 'Maintenance',
  NodeMaintenanceResult: 'NodeMaintenance',
  ExpectationResult: 'Expectation',
  'NodeMaintenanceResult.instances': 'InstanceKey',
  'Problem.last_seen': 'LastInstance',
  'Problem.up_history': 'UpCount',
  'FigureHistory.members': 'FigureValues',
};

/** These objects are a plain `Dict`, like each object without a name. */
export const dictionaries: readonly string[] = [
  'DrainedInstance',
  'DrainedNode',
  'EnvironmentVerdict.unserved',
  'FailingCalls',
  'Failure',
  'MinimumNote',
  'NodeProblem',
  'NotChecked',
  'Preview',
  'Silence',
  'TextPart',
  'Ttl',
  'VacancyGroup',
];

export const fieldTypes: Readonly<Record<string, string>> = {
  'HealthReport.leader': 'str',
  'HealthReport.uptime_seconds': 'float',
  'HistoryPage.interval_seconds': 'float',
  'LockHolder.ttl': 'float',
};

/** A program may construct these types without these fields. */
export const notRequired: readonly string[] = [
  'HealthReport',
  'InstanceRecord.lease_id',
  'InstanceRecord.ttl',
  'Problem.verdict',
];
