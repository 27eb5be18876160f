import { signal } from '@preact/signals';
import { token } from '../../access/session.ts';
import type { StoredKey } from '../../consul/keys.ts';
import type { EditableValue } from '../../consul/values.ts';

/** An edit that is not saved yet. */
export interface Draft extends EditableValue {
  readonly key: string;
  /** The version that saving replaces, or `null` if the key must not exist. */
  readonly seen: StoredKey | null;
  /** Whether `seen` is somebody else's change, which made the last attempt to save fail. */
  readonly hasConflict?: boolean;
  readonly isChanged?: boolean;
}

/**
 * The drafts outlive their pages, so that a click on a link loses no text. Values can be secrets, so the drafts stay in
 * memory, and only as long as the token with which they were written.
 */
const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

token.subscribe(() => {
  drafts.value = new Map();
});

addEventListener('beforeunload', (event) => {
  if ([...drafts.value.values()].some(({ isChanged }) => isChanged)) event.preventDefault();
});

/** Returns the draft for a key, or for a new key in a folder, and a function that replaces or drops that draft. */
export function draftOf(kind: 'key' | 'folder', name: string) {
  const id = JSON.stringify([kind, name]);
  const change = (draft: Draft | null) => {
    const next = new Map(drafts.value);
    if (draft) next.set(id, draft);
    else next.delete(id);
    drafts.value = next;
  };
  return [drafts.value.get(id), change] as const;
}
