import { expect, test } from 'vitest';
import type { Identity } from '../../../../src/server/api/access/identity.ts';
import {
  throughAgent,
  visibilityOf,
  withEnvironmentOfCaller,
} from '../../../../src/server/api/access/token-visibility.ts';
import { callerOf, inventoryCallerOf, visibilityOfLookup } from '../../../../src/shared/model/visibility.ts';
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
  [{ environments: ['production'] }, undefined, undefined, 'default:production'],
  [{ environments: ['staging', 'development'] }, undefined, undefined, 'plain'],
  [{ environments: ['staging'] }, undefined, undefined, 'staging'],
  [
    { grants: grantsIn('staging'), readLimit: { grants: grantsIn('staging', 'production') } },
    undefined,
    undefined,
    'staging',
  ],
  [{ environments: ['staging'] }, undefined, 'production', 'staging'],
  [{ environments: ['staging'] }, undefined, 'all', 'staging'],
  [{ environments: ['staging'] }, 'dev', 'all', 'staging'],
  [{ environments: ['staging', 'development'] }, 'dev', 'all', 'development'],
  [{ environments: ['pr-*-on-staging'] }, 'staging', undefined, 'staging'],
  [{}, 'prod', 'staging', 'default:production'],
  [{}, 'all', 'production', 'all'],
  [{ environments: ['staging-qa'] }, 'all', 'production', 'staging-qa'],
] as const)(
  "the token %j, the header %s and the members' default %s give the caller %s",
  (token, header, ofMembers, caller) => {
    expect(callerOf(throughAgent(visibilityOf(token as unknown as Identity), header), ofMembers)).toBe(caller);
  },
);

const ofTokenFor = (...environments: string[]) => visibilityOf({ environments } as unknown as Identity);

test("a caller's own setting comes before its token and its host, and an error names its header", () => {
  expect(callerOf(withEnvironmentOfCaller(ofTokenFor('staging'), 'dev', 'production'))).toBe('development');
  expect(() => withEnvironmentOfCaller(ofTokenFor('staging'), 'moon', undefined)).toThrow('X-Manifest-Own-Environment');
});

test('tokens for different environments have different ids, so that a view reads the state again with its next token', () => {
  const ids = ['production', 'staging', 'development', 'staging-qa'].map((each) => ofTokenFor(each).id);
  expect(new Set(ids).size).toBe(ids.length);
  expect(ofTokenFor('staging').id).toBe(ids[1]);
});

test("the members' default environment hides from no token's inventory what that token reaches", () => {
  expect(inventoryCallerOf(ofTokenFor('production'), 'production')).toBe('default:production');
  expect(inventoryCallerOf(ofTokenFor('staging'), 'production')).toBe('all');
});
