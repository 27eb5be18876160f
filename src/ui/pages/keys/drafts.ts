import { effect, signal } from '@preact/signals';
import { gate, session } from '../../access/session.ts';
import type { StoredKey } from '../../consul/keys.ts';
import { type EditableValue, fromBase64, toBase64 } from '../../consul/values.ts';
import { registryUrl } from '../../registry-url.ts';
import { recall, remember } from '../../storage.ts';

/** An edit that is not saved yet. */
export interface Draft extends EditableValue {
  readonly key: string;
  /** The version that saving replaces, or `null` if the key must not exist. */
  readonly seen: StoredKey | null;
  /** Whether `seen` is somebody else's change, which made the last attempt to save fail. */
  readonly hasConflict?: boolean;
  readonly isChanged?: boolean;
  /** Whether the user has chosen the format. */
  readonly hasChoice?: boolean;
}

interface Drafts {
  /** The token or the account with which the drafts were written. */
  readonly author: string | null;
  readonly entries: Readonly<Record<string, Draft>>;
}

/** A sign-in at a provider leaves the page, so the drafts wait under this key of `sessionStorage` until it returns. */
const storageKey = `manifest-drafts ${registryUrl()}`;

/**
 * The drafts outlive their pages and an expired session, so that no text is lost. Values can be secrets, so the drafts end
 * when their author signs out, or when somebody else signs in.
 */
const drafts = signal(takeStoredDrafts());

function takeStoredDrafts(): Drafts {
  const stored = recall('sessionStorage', storageKey);
  remember('sessionStorage', storageKey, null);
  if (stored === null) return { author: null, entries: {} };
  return JSON.parse(stored, (field, value) => (field === 'value' ? fromBase64(value) : value));
}

/** The sign-in form is open, and it is not known yet who will continue. */
const awaitsSignIn = (): boolean => !session.value && gate.value !== null;

effect(() => {
  const identity = session.value?.identity;
  const author = identity ? `${identity.kind} ${identity.name}` : null;
  if (!awaitsSignIn() && author !== drafts.peek().author) drafts.value = { author, entries: {} };
});

addEventListener('beforeunload', (event) => {
  if (!Object.values(drafts.value.entries).some(({ isChanged }) => isChanged)) return;
  if (!awaitsSignIn()) return event.preventDefault();
  const text = JSON.stringify(drafts.value, (field, value) => (field === 'value' ? toBase64(value) : value));
  remember('sessionStorage', storageKey, text);
  if (recall('sessionStorage', storageKey) !== text) event.preventDefault();
});

/** Returns the draft for a key, or for a new key in a folder, and a function that replaces or drops that draft. */
export function draftOf(kind: 'key' | 'folder', name: string) {
  const id = JSON.stringify([kind, name]);
  const change = (draft: Draft | null) => {
    const { [id]: _replaced, ...others } = drafts.value.entries;
    drafts.value = { ...drafts.value, entries: draft ? { ...others, [id]: draft } : others };
  };
  return [drafts.value.entries[id], change] as const;
}
