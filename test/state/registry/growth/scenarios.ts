import { clusterScenarios } from './cluster-scenarios.ts';
import { leaseScenarios } from './lease-scenarios.ts';
import type { Scenario } from './meter.ts';
import { nodeScenarios } from './node-scenarios.ts';
import { processScenarios } from './process-scenarios.ts';
import { serviceScenarios } from './service-scenarios.ts';
import { sourceScenarios } from './source-scenarios.ts';

export const scenarios: readonly Scenario[] = [
  ...serviceScenarios,
  ...processScenarios,
  ...nodeScenarios,
  ...leaseScenarios,
  ...sourceScenarios,
  ...clusterScenarios,
];
