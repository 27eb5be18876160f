import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import { coversEnvironment } from '../../../shared/replicated/access/environments.ts';
import { matchesPattern } from '../../../shared/replicated/access/tokens.ts';
import { askMember } from '../../access/ask-member.ts';
import { session } from '../../access/session.ts';
import { useResponse } from '../../access/use-response.ts';

/**
 * Returns the caller's rights, so that a page offers only the actions that the caller may take.
 * @returns `undefined` until the rights arrive, and `null` if the request for them has failed
 */
export function useIdentity(): IdentityRecord | null | undefined {
  const anonymous = useResponse(session.value ? null : 'anonymous', () =>
    askMember<IdentityRecord>({ method: 'GET', path: '/v1/whoami', returns: ['kind', 'write'] }),
  );
  return session.value ? session.value.identity : anonymous;
}

/** Names the signed-in caller at the start of a sentence. */
export function callerText({ name }: IdentityRecord): string {
  return `${session.value?.isFromProvider ? 'Your account' : 'The token'} "${name}"`;
}

/** Names what keeps an identity from changing an instance or a lock, or returns `null` if nothing does. */
export function obstacleFor(
  identity: IdentityRecord,
  name: string,
  environment: string | undefined,
): 'service' | 'environment' | null {
  if (identity.admin) return null;
  const grants = (identity.grants ?? [identity]).filter(({ write }) =>
    write.some((each) => matchesPattern(each, name)),
  );
  if (grants.length === 0) return 'service';
  const isAllowed = grants.some(({ environments }) => !environments || coversEnvironment(environments, environment));
  return isAllowed ? null : 'environment';
}
