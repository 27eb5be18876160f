import type { InstanceKey } from '../../replicated/queries/catalog-queries.ts';

/**
 * Makes the opaque cursor for the next page of a list. The cursor names the last instance of the page and not a
 * position, so instances that come and go between two pages cannot cause a gap or a duplicate.
 */
export function cursorAfter({ name, id }: InstanceKey): string {
  return Buffer.from(`${name}/${id}`).toString('base64url');
}

/** Decodes a cursor, or returns `null` if the text is invalid. An empty text means the beginning of the list. */
export function parseCursor(text: string): InstanceKey | null {
  if (text === '') return { name: '', id: '' };
  const [, name, id] = /^([a-z0-9-]+)\/([a-zA-Z0-9-]*)$/.exec(Buffer.from(text, 'base64url').toString()) ?? [];
  return name === undefined || id === undefined ? null : { name, id };
}
