import { expect, test } from 'vitest';
import { movedCallersText } from '../../../src/shared/model/moved-callers.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';

const preview = 'pr-12-on-staging';

/** @param labels the environment of each listed instance, with the word `shared` for one that production shares */
function recordsOf(labels: readonly (string | undefined)[], claims: readonly string[]): InstanceRecord[] {
  return labels.map((label) => {
    const metadata = label === 'shared' ? { manifest_shared: true } : { environment: label };
    return { name: 'web', metadata, claims } as unknown as InstanceRecord;
  });
}

test.each([
  [
    'production',
    ['staging', 'development'],
    'Callers without an environment will get web from development and staging.',
  ],
  ['production', ['staging', 'production'], null],
  ['production', ['staging', undefined], null],
  ['production', ['staging-qa', preview], null],
  ['production', [], null],
  ['staging', ['production', 'development'], null],
  [preview, ['staging', 'production'], `Callers in ${preview} will get web from staging.`],
  [preview, ['shared'], `Callers in ${preview} will get web from production.`],
  [preview, ['production'], null],
  [preview, ['staging', preview], null],
] as const)('the release of a name in %s beside %j says: %s', (environment, labels, text) => {
  expect(movedCallersText(recordsOf(labels, [environment]), environment)).toBe(text);
});

test('no caller moves if production keeps no name', () => {
  expect(movedCallersText(recordsOf(['staging'], ['staging']), 'production')).toBeNull();
});
