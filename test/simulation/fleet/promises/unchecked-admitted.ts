/** A part of promise 4: no report vouches for a service that nothing checks, and no other service is called not checked. */

import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import type { Reports } from '../reports.ts';

export function judgeUnchecked({ story }: Fleet, { label, unchanged }: Service, { verdict, why }: Reports): void {
  const { serving = 0, not_checked = 0 } = verdict ?? {};
  const expected = unchanged === 'none' ? serving : 0;
  const counts = `${not_checked} of the ${serving} serving instances of ${label} are called not checked`;
  story.expect('4-wrong-unchecked', not_checked === expected, counts);
  if (expected > 0)
    story.expect('4-vouches', why.summary.includes('not checked'), `why omits that nothing checks ${label}`);
}
