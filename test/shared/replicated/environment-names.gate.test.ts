import { expect, test } from 'vitest';
import { cursorAfterLock, lockOfCursor, locksCursor } from '../../../src/shared/model/locks/lock-requests.ts';
import {
  baseOf,
  environmentProblem,
  isEnvironment,
  isEnvironmentPattern,
  matchesEnvironment,
  parseEnvironment,
  suggestedEnvironment,
} from '../../../src/shared/replicated/environment-names.ts';

test.each([
  ['production', undefined],
  ['staging-qa', undefined],
  ['development-ann-2', undefined],
  ['staging-on', undefined],
  [`staging-${'a'.repeat(55)}`, undefined],
  ['pr-12-on-staging', 'staging'],
  ['ann-on-staging-qa', 'staging-qa'],
  ['staging-x-on-development', 'development'],
])('%s is an environment with the base %s', (name, base) => {
  expect(isEnvironment(name)).toBe(true);
  expect(parseEnvironment(name.toUpperCase())).toBe(name);
  expect(baseOf(name)).toBe(base);
});

test.each([
  '',
  'qa',
  'staging-',
  'staging-qa-',
  'staging-q.a',
  'staging-qa\n',
  'staging-*',
  'production-eu',
  'staging-on-call',
  '-on-staging',
  'pr-1-on-production',
  'a-on-on-staging',
  'a-on-b-on-staging',
  'a-on-staging-b-on-staging',
  `staging-${'a'.repeat(56)}`,
])('%j is no environment', (name) => {
  expect(parseEnvironment(name)).toBeUndefined();
});

test.each([
  ['qa', 'staging-qa'],
  ['UAT', 'staging-uat'],
  ['pr-12', 'pr-12-on-staging'],
  ['prodution', 'production'],
  ['stagign-qa', 'staging-qa'],
  ['staging_qa', 'staging-qa'],
  ['dev-ann', 'development-ann'],
  ['ann-on-qa', 'ann-on-staging-qa'],
])('the refusal of %s suggests %s', (text, meant) => {
  expect(environmentProblem(text)).toContain(`You may mean "${meant}"`);
});

test.each(['production-eu', 'prod-eu', 'pr-1-on-production', '?'])('nothing is suggested for %s', (text) => {
  expect(suggestedEnvironment(text)).toBeUndefined();
});

test.each(['*', 'stag*', 'staging*', 'production-*', 'pr-1-on-*', '*-*-on-staging'])('%s is no pattern', (text) => {
  expect(isEnvironmentPattern(text)).toBe(false);
});

test.each([
  ['staging-*', ['staging-qa']],
  ['pr-*-on-staging', ['pr-1-on-staging']],
  ['*-on-staging-qa', ['pr-1-on-staging-qa']],
  ['staging', ['staging']],
])('the pattern %s covers only %j', (pattern, covered) => {
  const all = ['staging', 'staging-qa', 'pr-1-on-staging', 'pr-1-on-staging-qa', 'staging-a-on-development'];
  expect(isEnvironmentPattern(pattern)).toBe(true);
  expect(all.filter((name) => matchesEnvironment(pattern, name))).toEqual(covered);
});

test('the cursor of a list of locks can name any environment, and nothing else', () => {
  for (const environment of [undefined, 'staging', 'pr-1-on-staging'] as const) {
    const lock = { name: 'job', environment };
    expect(lockOfCursor(locksCursor.parse(cursorAfterLock(lock)))).toEqual(lock);
  }
  for (const cursor of ['job.qa', 'job.prod']) expect(locksCursor.safeParse(cursor).success).toBe(false);
});
