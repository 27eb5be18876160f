import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Together } from '../../src/ui/live/together.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A page that shows two views at revision 1. */
function openPage() {
  const shown: Record<string, number | null> = {};
  const together = new Together((updates) => {
    for (const update of updates) if (update.type === 'loaded') shown[update.key] = update.loaded.revision;
  });
  const receive = (key: string, revision: number | null, dueRevision = revision ?? 0) =>
    together.add({ type: 'loaded', key, loaded: { value: null, revision }, dueRevision });
  receive('overview', 1);
  receive('catalog', 1);
  return { shown, receive };
}

it('shows a change in all views at once', () => {
  const { shown, receive } = openPage();
  receive('overview', 2);
  expect(shown).toEqual({ overview: 1, catalog: 1 });
  receive('catalog', 2);
  expect(shown).toEqual({ overview: 2, catalog: 2 });
});

it('does not wait for equal revisions while the registry keeps changing', () => {
  const { shown, receive } = openPage();
  receive('overview', 5, 2);
  receive('catalog', 4, 3);
  expect(shown).toEqual({ overview: 5, catalog: 4 });
});

it('delays neither the first value of a view nor one without a revision', () => {
  const { shown, receive } = openPage();
  receive('overview', 2);
  receive('search', 2);
  receive('status', null);
  expect(shown).toEqual({ overview: 1, catalog: 1, search: 2, status: null });
});

it('stops waiting for a view that cannot be read', () => {
  const { shown, receive } = openPage();
  receive('overview', 2);
  vi.runAllTimers();
  expect(shown).toEqual({ overview: 2, catalog: 1 });
});
