import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { pathOf } from './suites.ts';

/** On a clean checkout Vitest knows no durations. These files take longest, so they must not start last. */
const longest = [
  // It computes while the next ones mostly wait.
  'simulation/simulation',
  ...['faults', 'package', 'python-client', 'quick-reference', 'watch', 'founding', 'recovery', 'backup'].map(
    (name) => `process/${name}`,
  ),
  ...[
    'client-cases/cases',
    'node/membership/membership',
    'client/calls/failures',
    'client/registration/kept-registration',
  ],
  ...['simulation/client-hours', 'api/rest/rest-gateway', 'ui/outages', 'ui/overview'],
].map(pathOf);

/** Then the others that start processes and browsers. The short ones at the end keep all workers busy until then. */
function rankOf({ moduleId }: TestSpecification): number {
  const position = longest.findIndex((name) => moduleId.endsWith(name));
  if (position >= 0) return position;
  return /\/test\/(process|ui)\//.test(moduleId) ? longest.length : longest.length + 1;
}

export default class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // Stable: Vitest has sorted the files by what it knows of them.
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b));
  }
}
