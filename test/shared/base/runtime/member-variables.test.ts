import { expect, test } from 'vitest';
import { adviseOnVariables } from '../../../../src/shared/base/runtime/member-variables.ts';

test('only a member on Linux without a limit for its arenas gets the advice to set one', () => {
  expect(adviseOnVariables({}, 'linux')).toContain('MALLOC_ARENA_MAX=2');
  expect([
    adviseOnVariables({}, 'darwin'),
    adviseOnVariables({ MALLOC_ARENA_MAX: '8' }, 'linux'),
    adviseOnVariables({ GLIBC_TUNABLES: 'glibc.malloc.arena_max=4' }, 'linux'),
  ]).toEqual([null, null, null]);
});
