import type { InstanceRecord } from '../../../../model/records.ts';
import { type IdentityRecord, matchesPattern } from '../../../../model/tokens.ts';

/** Names what keeps an identity from changing an instance, or returns `null` if the identity may change it. */
export function obstacleFor(
  identity: IdentityRecord,
  { name, metadata }: InstanceRecord,
): 'service' | 'environment' | null {
  if (identity.admin) return null;
  const grants = (identity.grants ?? [identity]).filter(({ write }) =>
    write.some((each) => matchesPattern(each, name)),
  );
  if (grants.length === 0) return 'service';
  const isAllowed = grants.some(
    ({ environments }) => environments?.some((each) => each === metadata.environment) ?? true,
  );
  return isAllowed ? null : 'environment';
}
