import { batch, computed, signal } from '@preact/signals';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import type { AccessRefusal } from '../live/refusal.ts';
import { registryUrl } from '../registry-url.ts';
import { recall, remember } from '../storage.ts';

interface Session {
  readonly token: string;
  /** The name and the rights of the token, as a member has reported them last. */
  readonly identity: IdentityRecord;
  /** Whether the person signed in at an OpenID provider, and did not paste the token. */
  readonly isFromProvider?: boolean;
  /** This field says whether the browser has stored the mark of this sign-in. It cannot if it blocks `localStorage`. */
  readonly isMarked?: boolean;
}

/** The storage key includes the URL, because a reverse proxy can serve several registries under one origin. */
const key = `manifest-session ${registryUrl()}`;

/** While this key is stored, the provider must ask for credentials, although the person may still be signed in there. */
export const asksAgainKey = `manifest-asks-again ${registryUrl()}`;

/**
 * All tabs see this key of `localStorage`, which holds no secret. A sign-out removes it, and so reaches the other tabs of
 * that token or account, even those that are frozen or closed at that moment.
 */
function markOf({ identity }: Session): string {
  return `manifest-signed-in ${registryUrl()} ${identity.kind} ${identity.name}`;
}

function recalled(): Session | null {
  try {
    return JSON.parse(recall('sessionStorage', key) ?? 'null');
  } catch {
    return null;
  }
}

/**
 * The sign-in of this tab, which is kept in `sessionStorage`. A cookie would be sent to all ports of the host, and
 * `localStorage` would keep the token after the visit.
 */
export const session = signal(recalled());

export const token = computed(() => session.value?.token ?? null);

type Gate =
  | AccessRefusal
  | { readonly needs: 'choice'; readonly reason: string | null }
  | { readonly needs: 'exchange'; readonly response: string };

/** Takes the response of an OpenID provider from the URL, so that its code stays out of the address bar and the history. */
function takeProviderResponse(): Gate | null {
  const response = location.search;
  if (!new URLSearchParams(response).has('state')) return null;
  history.replaceState(history.state, '', location.origin + location.pathname + location.hash);
  return { needs: 'exchange', response };
}

/**
 * Unless this is `null`, the sign-in form or the TLS notice replaces the page. With `choice`, the form also offers to
 * continue without a token. With `exchange`, the browser has just returned from a provider.
 */
export const gate = signal(takeProviderResponse());

export function changeSession(next: Session | null, nextGate: Gate | null = null): void {
  remember('sessionStorage', key, next && JSON.stringify(next));
  batch(() => {
    session.value = next;
    gate.value = nextGate;
  });
}

export function beginSession(next: Session): void {
  remember('localStorage', markOf(next), 'true');
  changeSession({ ...next, isMarked: recall('localStorage', markOf(next)) !== null });
}

/**
 * Signs out and shows the sign-in form or the TLS notice. If the registry refused a token, it may still allow
 * anonymous reads, so the form then offers to continue without a token.
 */
export function refuse(refusal: AccessRefusal): void {
  const hasLostToken = refusal.needs === 'token' && token.value !== null;
  // A person who signed in at a provider never saw a token, so the member's advice to use a new token would not help.
  const hasExpired = session.value?.isFromProvider && refusal.hasExpired;
  const reason = hasExpired ? 'Your session has expired. Sign in again.' : refusal.reason;
  changeSession(null, hasLostToken ? { needs: 'choice', reason } : refusal);
}

/**
 * Forgets the token in all tabs, which needs no member. The session at the provider goes on, so the next sign-in there
 * asks for credentials.
 */
export function signOut(): void {
  if (!session.value) return;
  if (session.value.isFromProvider) remember('sessionStorage', asksAgainKey, 'true');
  remember('localStorage', markOf(session.value), null);
  changeSession(null, gate.value?.needs === 'exchange' ? gate.value : null);
}

function followOtherTabs(): void {
  if (session.value?.isMarked && recall('localStorage', markOf(session.value)) === null) signOut();
}

followOtherTabs();
addEventListener('storage', followOtherTabs);
addEventListener('pageshow', followOtherTabs);
