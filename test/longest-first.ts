import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** On a clean checkout Vitest knows no durations. These files take longest, so they must not start last. */
const longest = [
  ...['faults', 'package', 'docker', 'python-client', 'quick-reference', 'founding', 'recovery'].map(
    (name) => `process/${name}`,
  ),
  ...['node/membership', 'client/failures', 'client-cases/cases', 'simulation/simulation', 'simulation/client-hours'],
  ...['storage/random-log', 'storage/every-byte', 'api/rest-gateway', 'api/test-registry', 'registry/determinism'],
].map((name) => `/${name}.test.ts`);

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
