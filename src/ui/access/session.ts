import { batch, computed, signal } from '@preact/signals';
import type { IdentityRecord } from '../../model/tokens.ts';
import type { Refusal } from '../live/refusal.ts';
import { registryUrl } from '../registry-url.ts';
import { recall, remember } from '../storage.ts';

interface Session {
  readonly token: string;
  /** The rights of a token never change. `null` behind a gateway, which does not tell. */
  readonly identity: IdentityRecord | null;
}

/** A reverse proxy can serve several registries under one origin. */
const key = `manifest-session ${registryUrl()}`;

function recalled(): Session | null {
  try {
    return JSON.parse(recall('sessionStorage', key) ?? 'null');
  } catch {
    return null;
  }
}

/** Only for this tab: a cookie would go to all ports of the host, and `localStorage` would outlast the visit. */
export const session = signal(recalled());

export const token = computed(() => session.value?.token ?? null);

/** What the page shows instead of the registry. `choice`: the form, although the registry may need no token. */
export const gate = signal<Refusal | { readonly needs: 'choice'; readonly reason: string | null } | null>(null);

export function changeSession(next: Session | null, nextGate: typeof gate.value = null): void {
  remember('sessionStorage', key, next && JSON.stringify(next));
  batch(() => {
    session.value = next;
    gate.value = nextGate;
  });
}

/** Forgets the token. Whether the registry can be read without one is unknown if it has refused one. */
export function refuse(refusal: Refusal): void {
  const hasLostToken = refusal.needs === 'token' && token.value !== null;
  changeSession(null, hasLostToken ? { ...refusal, needs: 'choice' } : refusal);
}
