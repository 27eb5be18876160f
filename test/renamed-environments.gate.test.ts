/** A separate environment has all that a standard one has, so the tests of the standard ones must pass with its name too. */

import { join } from 'node:path';
import { describe } from 'vitest';
import { isLongRun } from './long-run.ts';

const files = {
  development: [
    'test/projections/views/reach-of-clients.gate.test.ts',
    'test/projections/views/why/leaders.gate.test.ts',
  ],
  // Most tests use staging as their second environment.
  staging: [
    'test/server/api/selector/leader-of-production.gate.test.ts',
    'test/shared/replicated/drains/guard.gate.test.ts',
    'test/state/registry/drains/instance-drains.gate.test.ts',
    'test/projections/views/environments.gate.test.ts',
    'test/projections/views/verdict/states.gate.test.ts',
    'test/projections/views/verdict/facts.gate.test.ts',
    'test/projections/views/why/leaders.gate.test.ts',
    ...(isLongRun
      ? ['test/member/service/guarded-drains.gate.test.ts', 'test/state/registry/locks/elections.test.ts']
      : []),
  ],
};

for (const [name, paths] of Object.entries(files)) {
  describe.each(paths)(`%s, with ${name} renamed to staging-qa`, async (path) => {
    await import(/* @vite-ignore */ `${join(import.meta.dirname, '..', path)}?rename=${name}`);
  });
}
