import { test } from 'vitest';
import { upgradeMemberByMember } from './member-by-member.ts';

test.each([
  ['plain', 8],
  ['secure', 8],
  ['plain', 9],
  ['secure', 10],
  ['plain', 11],
  ['secure', 11],
  ['plain', 12],
  ['secure', 12],
  ['plain', 13],
  ['secure', 13],
  ['plain', 14],
] as const)('a %s cluster of a release with the feature level %i is upgraded under load', upgradeMemberByMember);
