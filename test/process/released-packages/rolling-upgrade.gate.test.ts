import { test } from 'vitest';
import { timeLimit } from '../../background/time-limit.ts';
import { upgradeMemberByMember } from './member-by-member.ts';

// Each of the many steps has its own limit, and a busy machine slows all of them.
const timeout = timeLimit(900_000);

test(
  'a secure cluster of the latest release is upgraded under load, and no running instance changes',
  { timeout },
  () => upgradeMemberByMember('secure'),
);
