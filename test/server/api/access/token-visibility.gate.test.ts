import { expect, test } from 'vitest';
import type { Identity } from '../../../../src/server/api/access/identity.ts';
import { visibilityOf } from '../../../../src/server/api/access/token-visibility.ts';
import { visibilityOfLookup } from '../../../../src/shared/model/visibility.ts';
import { showsEnvironment } from '../../../../src/shared/replicated/queries/visible-filter.ts';

const further = ['staging-qa', 'pr-1-on-staging', 'ann-on-staging-qa'] as const;

test.each([
  [['staging-qa'], ['staging-qa']],
  [['ann-on-staging-qa'], ['staging-qa', 'ann-on-staging-qa']],
  [['staging', 'staging-qa'], []],
  [['staging', 'pr-*-on-staging'], []],
  [['pr-*-on-staging'], []],
])('a token for %j names the further environments %j, and its lookups can name the others', (environments, named) => {
  const visibility = visibilityOf({ environments } as unknown as Identity);
  expect(further.filter((each) => showsEnvironment(visibility, each))).toEqual(named);
  for (const environment of further)
    expect(showsEnvironment(visibilityOfLookup(visibility, { environment }), environment)).toBe(true);
});
