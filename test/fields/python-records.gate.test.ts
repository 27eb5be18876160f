/**
 * The compiler compares the schemas of the API with the TypeScript interfaces (`fieldsOf`). These tests compare them
 * with the `TypedDict`s of the Python package.
 */

import { beforeAll, expect, test } from 'vitest';
import { type JsonSchema, jsonSchemas } from '../../src/server/api/rest/contract/schemas.ts';
import { projectDirectory, runPython } from '../harness/python.ts';
import { compareWithApi } from './schema-differences.ts';

const api = jsonSchemas();

/** The Python type of each response. The types of their fields are compared with them. */
const responses = {
  ServiceRecord: api.Instance,
  Maintenance: api.MaintenanceResult,
  NodeMaintenance: api.NodeMaintenanceResult,
  Expectation: api.ExpectationResult,
  ServiceSummary: api.Catalog?.items,
  SearchHit: api.SearchHits?.items,
  Overview: api.Overview,
  HistoryPage: api.History,
  Explanation: api.Explanation,
  DependencyGraph: api.DependencyGraph,
  ServiceDependencies: api.Dependencies,
  ServiceDependents: api.Dependents,
  HealthReport: api.HealthReport,
  WatcherRecord: api.Watchers?.items,
  FigureHistory: api.FigureHistory,
  LockRecord: api.Lock,
};

/** No schema of a response describes these types. `python.gate.test.ts` checks the fields of a registration. */
const partsOfRequests = ['Check', 'CheckSettings', 'OptionalFields', 'RestartRun'];
const detailsOfErrors = ['Shortfall', 'UncountedInstance'];
const baseClasses = ['Judged'];

const acceptedDifferences: Readonly<Record<string, readonly string[]>> = {
  // Only a watch with `consul=true` has this field, and the Python client never asks for it.
  HistoryPage: ['WatchedRecord.consul is missing in Python'],
  // The released type is `str`. With `Optional[str]`, programs would no longer pass their type checker.
  HealthReport: ['HealthReport.leader can be of the type null'],
};

let python: Readonly<Record<string, JsonSchema>> = {};
beforeAll(async () => {
  const environment = { PYTHONPATH: `${projectDirectory}clients/python/src` };
  python = JSON.parse(await runPython(['test/fields/record_types.py'], environment));
});

const comparisonOf = (name: string, schema: JsonSchema = {}) => compareWithApi(python[name] ?? {}, schema, api);

test.each(Object.entries(responses))('the Python type %s has the fields and types of its response', (name, schema) => {
  expect(comparisonOf(name, schema).differences).toEqual(acceptedDifferences[name] ?? []);
});

test('every Python type of a response is compared with the API', () => {
  const compared = Object.entries(responses).flatMap(([name, schema]) => comparisonOf(name, schema).records);
  const all = new Set([...compared, ...partsOfRequests, ...detailsOfErrors, ...baseClasses]);
  expect(Object.keys(python).sort()).toEqual([...all].sort());
});
