import { test } from 'vitest';
import { upgradeMemberByMember } from './member-by-member.ts';

test('a cluster of the latest release without TLS is upgraded under load', () => upgradeMemberByMember('plain'));
