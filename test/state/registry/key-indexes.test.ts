import { expect, test } from 'vitest';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import type { KeyEntry } from '../../../src/shared/replicated/keys/keys.ts';
import { SortedEntries } from '../../../src/state/registry/keys/sorted-entries.ts';
import { SeededRandom } from '../../consensus/transport/random-messages.ts';
import { throughSnapshot } from '../../harness/machine-driver.ts';
import { RandomLog } from './random-commands.ts';

function lastChangeByScan({ keys }: ProjectedState, prefix: string): number {
  const written = keys.select({ key: '', isPrefix: true }).filter(({ key }) => key.startsWith(prefix));
  const deleted = keys
    .deletions()
    .filter(({ key, isPrefix }) => key.startsWith(prefix) || (isPrefix && prefix.startsWith(key)));
  return Math.max(
    keys.firstIndex,
    ...written.map(({ modifyIndex }) => modifyIndex),
    ...deleted.map(({ index }) => index),
  );
}

test('the indexes of prefixes and the sessions of nodes equal a full scan, after random changes and snapshots', () => {
  const log = new RandomLog(5);
  let state = emptyState();
  const [prefixes, nodes] = [new Set(['']), new Set<string>()];
  for (let index = 1; index <= 3_000; index++) {
    state.apply(index, log.next(state));
    if (index % 700 === 0) state = throughSnapshot(state);
    if (log.random.integer(4) > 0) continue;
    for (const { key } of state.keys.select({ key: '', isPrefix: true })) prefixes.add(key).add(key.slice(0, 1));
    for (const key of prefixes)
      expect(state.keys.lastChangeOf({ key, isPrefix: true })).toBe(lastChangeByScan(state, key));
    const sessions = state.sessions.all();
    for (const { node } of sessions) nodes.add(node.toUpperCase());
    for (const name of nodes)
      expect(state.sessions.ofNode(name)).toEqual(sessions.filter(({ node }) => node.toUpperCase() === name));
  }
  expect(prefixes.size).toBeGreaterThan(2);
  expect(nodes.size).toBeGreaterThan(0);
});

const entryOf = (key: string, modifyIndex = 1): KeyEntry => ({ key, modifyIndex, value: new Uint8Array() }) as KeyEntry;

test('finds the last write below a prefix that was not read during thousands of writes', () => {
  const entries = new SortedEntries();
  const write = (key: string, index: number) => entries.replace({ key, isPrefix: false }, [entryOf(key, index)]);
  expect(entries.lastWriteBelow('a/')).toBe(0);
  write('a/1', 1);
  for (let index = 2; index < 3_000; index++) write('b', index);
  expect(entries.lastWriteBelow('a/')).toBe(1);
});

test('selects the first key of each folder that is not omitted, as a full scan does', () => {
  const random = new SeededRandom(1);
  const text = (most: number) =>
    Array.from({ length: random.integer(most) }, () => random.oneOf(['a', 'b', '/'])).join('');
  const entries = new SortedEntries();
  for (const key of Array.from({ length: 300 }, () => text(8)))
    entries.replace({ key, isPrefix: false }, [entryOf(key)]);
  for (let round = 0; round < 200; round++) {
    const [key, separator, omittedPrefix] = [text(3), `/${text(2)}`, `a${text(4)}`];
    const firstByName = new Map<string, KeyEntry>();
    for (const entry of entries.select({ key, isPrefix: true }).filter((each) => !each.key.startsWith(omittedPrefix))) {
      const [name = '', ...below] = entry.key.slice(key.length).split(separator);
      const shown = below.length > 0 ? name + separator : name;
      firstByName.set(shown, firstByName.get(shown) ?? entry);
    }
    expect(entries.select({ key, isPrefix: true, folders: { separator, omittedPrefix } })).toEqual([
      ...firstByName.values(),
    ]);
  }
});
