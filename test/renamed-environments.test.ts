/** A separate environment has all that a standard one has, so the tests of the standard ones must pass with its name too. */

import { join } from 'node:path';
import { describe } from 'vitest';
import { isLongRun } from './long-run.ts';

const files = {
  development: ['test/views/reach-of-clients.test.ts', 'test/views/why/leaders.test.ts'],
  // Most tests use staging as their second environment.
  staging: [
    'test/api/selector/leader-of-production.test.ts',
    'test/registry/locks/elections.test.ts',
    'test/model/drains/guard.test.ts',
    'test/registry/drains/instance-drains.test.ts',
    'test/views/environments.test.ts',
    'test/views/verdict/states.test.ts',
    'test/views/verdict/facts.test.ts',
    'test/views/why/leaders.test.ts',
    ...(isLongRun ? ['test/member/service/guarded-drains.test.ts'] : []),
  ],
};

for (const [name, paths] of Object.entries(files)) {
  describe.each(paths)(`%s, with ${name} renamed to staging-qa`, async (path) => {
    await import(/* @vite-ignore */ `${join(import.meta.dirname, '..', path)}?rename=${name}`);
  });
}
