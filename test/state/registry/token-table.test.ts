import { expect, test } from 'vitest';
import { emptyState, type ProjectedState, restoringState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { TokenCommand } from '../../../src/shared/replicated/machine.ts';
import { decodeClientCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { CaptureDecoder, encodeCapture } from '../../../src/state/registry/snapshot.ts';
import { maxTokens, TokenTable } from '../../../src/state/registry/token-table.ts';

const hashOf = (i: number) => String(i).padStart(64, '0');
const create = (i: number) =>
  ({ type: 'create-token', name: `t-${i}`, hash: hashOf(i), write: ['a-*'], admin: false, validMs: 5_000 }) as const;

const snapshotOf = (state: ProjectedState) => Buffer.concat([...encodeCapture(inOneGo(state.capturing()))]);

function restored(bytes: Buffer): ProjectedState {
  const decoder = new CaptureDecoder();
  decoder.push(bytes);
  return inOneGo(restoringState(decoder.finish()));
}

test('a snapshot has the tokens, their last use, their changes and the results of their requests', () => {
  const state = emptyState();
  expect(snapshotOf(state).toString()).not.toContain('token');
  const commands: TokenCommand[] = [
    create(1),
    create(2),
    { type: 'note-token-use', hashes: [hashOf(1), hashOf(3)] },
    { type: 'delete-token', name: 't-2', actor: 'operator' },
  ];
  const entries = commands.map((command, i) =>
    encodeCommand(`r-${i}`, command, { wallMs: 1_000 * (i + 1), leaseMs: 0 }),
  );
  for (const [i, entry] of entries.entries()) state.apply(i + 1, entry);
  const snapshot = snapshotOf(state);
  const copy = restored(snapshot);
  expect(snapshotOf(copy)).toEqual(snapshot);
  expect(copy.tokens.changes.map(({ type, name }) => `${type} ${name}`)).toEqual([
    'created t-1',
    'created t-2',
    'deleted t-2',
  ]);
  // A late copy of a creation must not bring a deleted token back.
  copy.apply(5, entries[1] as Uint8Array);
  expect(copy.tokens.all()).toMatchObject([{ name: 't-1', expiresAtMs: 6_000, usedAtMs: 3_000 }]);
  expect(() => restored(snapshot.subarray(0, snapshot.lastIndexOf('\n', -2) + 1))).toThrow('incomplete');
});

test('the number of tokens and of their changes is limited', () => {
  const table = new TokenTable();
  for (let i = 0; i < maxTokens; i++) table.execute(create(i), i);
  expect(table.execute(create(maxTokens), 0)).toEqual({ type: 'token', outcome: 'full' });
  expect([table.changes.length, table.changes.at(-1)?.name]).toEqual([1_000, `t-${maxTokens - 1}`]);
});

test.each([{ hash: 'mft_secret' }, { write: ['**'] }, { name: '' }])('a leader refuses a token with %j', (change) => {
  expect(() => decodeClientCommand('r', encodeCommand('r', create(1)))).not.toThrow();
  expect(() => decodeClientCommand('r', encodeCommand('r', { ...create(1), ...change }))).toThrow();
});
