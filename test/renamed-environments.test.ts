/** A separate environment has all that a standard one has, so the tests of the standard ones must pass with its name too. */

import { describe } from 'vitest';
import { isLongRun } from './long-run.ts';

const files = {
  development: ['views/reach-of-clients', 'views/why/leaders'],
  // Most tests use staging as their second environment.
  staging: [
    'api/selector/leader-of-production',
    'registry/locks/elections',
    'model/drains/guard',
    'registry/drains/instance-drains',
    'views/environments',
    'views/verdict/states',
    'views/verdict/facts',
    'views/why/leaders',
    ...(isLongRun ? ['member/service/guarded-drains'] : []),
  ],
};

for (const [name, paths] of Object.entries(files)) {
  describe.each(paths)(`%s, with ${name} renamed to staging-qa`, async (path) => {
    await import(/* @vite-ignore */ `${import.meta.dirname}/${path}.test.ts?rename=${name}`);
  });
}
