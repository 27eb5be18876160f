import { test } from 'vitest';
import { upgradeMemberByMember } from './member-by-member.ts';

test('a secure cluster of the latest release is upgraded under load, and no running instance changes', () =>
  upgradeMemberByMember('secure'));
