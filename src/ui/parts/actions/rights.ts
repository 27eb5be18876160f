import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import { askMember, whoAmI } from '../../access/ask-member.ts';
import { session } from '../../access/session.ts';
import { useResponse } from '../../access/use-response.ts';

/**
 * Returns the caller's current rights, so that a page offers only the actions that the caller may take.
 * @returns `undefined` until the rights arrive, and `null` if the request for them has failed
 */
export function useIdentity(): IdentityRecord | null | undefined {
  const anonymous = useResponse(session.value ? null : 'anonymous', () => askMember<IdentityRecord>(whoAmI));
  return session.value ? session.value.identity : anonymous;
}

/** Names the signed-in caller at the start of a sentence. */
export function callerText({ name }: IdentityRecord): string {
  return `${session.value?.isFromProvider ? 'Your account' : 'The token'} "${name}"`;
}
