import { expect, test } from 'vitest';
import type { Identity } from '../../../../src/server/api/access/identity.ts';
import { throughAgent, visibilityOf } from '../../../../src/server/api/access/token-visibility.ts';
import { callerOf, visibilityOfLookup } from '../../../../src/shared/model/visibility.ts';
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

const grantsIn = (...all: string[]) => all.map((environment) => ({ services: ['*'], environments: [environment] }));

test.each([
  [{}, undefined, undefined, 'plain'],
  [{ environments: ['production'] }, undefined, undefined, 'plain'],
  [{ environments: ['staging', 'development'] }, undefined, undefined, 'plain'],
  [{ environments: ['staging'] }, undefined, undefined, 'prefers:staging'],
  [
    { grants: grantsIn('staging'), readLimit: { grants: grantsIn('staging', 'production') } },
    undefined,
    undefined,
    'prefers:staging',
  ],
  [{ environments: ['staging'] }, undefined, 'production', 'default:production'],
  [{ environments: ['staging'] }, undefined, 'all', 'all'],
  [{ environments: ['staging'] }, 'dev', 'all', 'development'],
  [{}, 'prod', 'staging', 'default:production'],
  [{}, 'all', 'production', 'all'],
  [{ environments: ['staging-qa'] }, 'all', 'production', 'staging-qa'],
] as const)(
  "the token %j, the header %s and the members' default %s give the caller %s",
  (token, header, ofMembers, caller) => {
    expect(callerOf(throughAgent(visibilityOf(token as unknown as Identity), header), ofMembers)).toBe(caller);
  },
);
