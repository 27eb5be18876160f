import { expect, test } from 'vitest';
import { shownSource } from '../../src/ui/live/shown-source.ts';

test('shows a source as current only while a leader confirms it, and lets it age without a leader', () => {
  const source = { state: 'current', age: 1 } as const;
  expect(shownSource(source, null)).toEqual({ state: 'current', colour: '', age: 1 });
  expect(shownSource(source, 90_000)).toEqual({ state: 'was current', colour: 'soft', age: 91 });
  expect(shownSource({ ...source, state: 'stale' }, 0)).toEqual({ state: 'was stale', colour: 'bad', age: 1 });
});
