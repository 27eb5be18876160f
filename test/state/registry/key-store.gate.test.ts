import { expect, test } from 'vitest';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import { defaultMaxKeys } from '../../../src/shared/model/keys/key-service.ts';
import { type KeyOperation, maxKeyBytes, maxValueBytes } from '../../../src/shared/replicated/keys/keys.ts';
import type { KeyAmount } from '../../../src/shared/replicated/keys/transactions.ts';
import { decodeClientCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { maxDeletions } from '../../../src/state/registry/keys/deletions.ts';
import { CaptureDecoder } from '../../../src/state/registry/snapshot.ts';
import { bytesOf, captureOf, throughSnapshot } from '../../harness/machine-driver.ts';

const stamp = { wallMs: 1_800_000_000_000, leaseMs: 0 };
const roomy: KeyAmount = { keys: defaultMaxKeys, bytes: 2 ** 30 };
const set = (key: string, text = 'x', flags = '0') => ({ verb: 'set', key, value: Buffer.from(text), flags }) as const;
const tree = (key: string) => ({ key, isPrefix: true });

function founded(featureLevel = 9) {
  const state = emptyState();
  state.apply(1, encodeCommand('', { type: 'open-term', term: 1, coldStart: false, featureLevel }, stamp));
  const apply = (operations: KeyOperation[], quota = roomy, id = `r${state.appliedIndex}`) =>
    state.apply(state.appliedIndex + 1, encodeCommand(id, { type: 'transact-keys', operations, quota }, stamp));
  const run = (...operations: KeyOperation[]) => apply(operations).result;
  const names = (prefix = '') => state.keys.select(tree(prefix)).map(({ key }) => key);
  return { state, apply, run, names };
}

test('keys are sorted by their UTF-8 bytes, and a prefix is plain text', () => {
  const { run, names } = founded();
  run(...['d\u{1f511}', 'e', 'd\uffff', 'dx', 'd/', 'D', 'd'].map((key) => set(key)));
  expect(names('d')).toEqual(['d', 'd/', 'dx', 'd\uffff', 'd\u{1f511}']);
  run({ verb: 'delete-tree', key: 'd' });
  expect(names()).toEqual(['D', 'e']);
});

test('a write takes one index of the keys, but no revision, and none if it changes nothing', () => {
  const { state, apply, run } = founded();
  const { revision } = state.position;
  expect(apply([set('a'), set('b')]).events).toEqual([]);
  run(set('a'), { verb: 'delete', key: 'c' }, { verb: 'delete-cas', key: 'c', index: 5 });
  expect([state.keys.index, state.position.revision]).toEqual([stamp.wallMs + 2, revision]);
  expect(run(set('a', 'x', '1'))).toMatchObject({
    reports: [{ createIndex: stamp.wallMs + 2, modifyIndex: stamp.wallMs + 3 }],
  });
});

test('a failed transaction names all of its failures, and changes nothing', () => {
  const { state, run } = founded();
  run(set('a/1'), set('a/2'), set('b'));
  const contents = () => [captureOf(state).keys, state.keys.deletions(), state.keys.used, state.keys.index];
  const before = contents();
  const result = run(
    { verb: 'delete-tree', key: 'a' },
    set('a/3'),
    set('b', 'other'),
    { verb: 'get', key: 'a/1' },
    { ...set('b'), verb: 'cas', index: 0 },
    { verb: 'delete-cas', key: 'b', index: 0 },
    { verb: 'check-not-exists', key: 'a/3' },
    { verb: 'check-index', key: 'b', index: 1 },
  );
  const causes = ['missing', 'stale', 'stale', 'exists', 'stale'];
  expect(result).toMatchObject({ failures: causes.map((cause, at) => ({ position: 3 + at, cause })) });
  expect(contents()).toEqual(before);
});

test('a failed transaction restores a key that it has written twice', () => {
  const { state, run } = founded();
  run(set('a', 'old'));
  const before = state.keys.select(tree(''));
  const result = run(set('a', 'first'), set('a', 'second'), { verb: 'check-not-exists', key: 'a' });
  expect(result).toMatchObject({ failures: [{ position: 2, cause: 'exists' }] });
  expect(state.keys.select(tree(''))).toEqual(before);
});

test('the index of a prefix never goes back, while few deletions are remembered', () => {
  const { state, run } = founded();
  run(set('idle/a'), set('gone/a'));
  const idle = state.keys.index;
  run({ verb: 'delete-tree', key: 'go' });
  let last = state.keys.index;
  expect([state.keys.lastChangeOf(tree('gone/')), state.keys.lastChangeOf(tree('idle/'))]).toEqual([last, idle]);
  for (let round = 0; round < 2 * maxDeletions; round++) {
    run(set(`busy/${round}`), { verb: 'delete', key: `busy/${round}` });
    const index = state.keys.lastChangeOf(tree('gone/'));
    expect(index).toBeGreaterThanOrEqual(last);
    last = index;
  }
  expect(state.keys.deletions().length).toBeLessThanOrEqual(maxDeletions);
  const { keys } = throughSnapshot(state);
  expect([keys.lastChangeOf(tree('gone/')), keys.index]).toEqual([last, state.keys.index]);
  expect(keys.lastChangeOf({ key: 'idle/a', isPrefix: false })).toBe(idle);
});

test('a quota refuses only growth', () => {
  const { state, apply, run, names } = founded();
  run(set('a', 'long'), set('b'));
  const none = { keys: 0, bytes: 0 };
  expect(apply([set('c')], { ...roomy, keys: 2 }).result).toMatchObject({ outcome: 'full', unit: 'keys' });
  expect(apply([set('b', 'xx')], state.keys.used).result).toMatchObject({ outcome: 'full', unit: 'bytes' });
  expect(names()).toEqual(['a', 'b']);
  expect(apply([set('a')], none).result).toMatchObject({ outcome: 'applied' });
  apply([{ verb: 'delete-tree', key: '' }], none);
  expect(state.keys.used).toEqual(none);
});

test('a repeated command is applied once, and its remembered result has no value', () => {
  const { state, apply, run, names } = founded();
  const steps: KeyOperation[] = [set('a', 'x'.repeat(100_000)), { verb: 'get', key: 'a' }];
  apply(steps, roomy, 'same');
  run({ verb: 'delete', key: 'a' });
  expect(apply(steps, roomy, 'same').result).toMatchObject({ outcome: 'applied', reports: [{ position: 0 }] });
  expect(names()).toEqual([]);
  expect(bytesOf(captureOf(state)).length).toBeLessThan(2_000);
});

test('below level 9, the command has no effect', () => {
  const { run, names } = founded(8);
  run(set('a'));
  expect(names()).toEqual([]);
});

test.each<[string, KeyOperation[]]>([
  ['65 operations', Array(65).fill(set('a'))],
  ['get-or-empty', [set('a'), { verb: 'get-or-empty', key: 'b' }]],
])('a transaction with %s has an effect from level 10 on', (_, operations) => {
  const [older, newer] = [founded(9), founded(10)];
  for (const { run } of [older, newer]) run(...operations);
  expect([older.names(), newer.names()]).toEqual([[], ['a']]);
});

test('the leader accepts the largest transaction, and nothing beyond a limit', () => {
  const decode = (operations: KeyOperation[]) => () =>
    decodeClientCommand('r', encodeCommand('r', { type: 'transact-keys', operations, quota: roomy }));
  const step = set('k'.repeat(maxKeyBytes), 'x'.repeat(maxValueBytes / 128), '18446744073709551615');
  expect(decode(Array(128).fill({ ...step, verb: 'cas', index: Number.MAX_SAFE_INTEGER }))).not.toThrow();
  expect(decode(Array(129).fill(set('a')))).toThrow('129 operations');
  expect(decode([set('a', 'x'.repeat(maxValueBytes + 1))])).toThrow('524289 bytes');
  expect(decode([set(`${step.key}k`)])).toThrow('Shorten');
  expect(decode([set('')])).toThrow('empty key');
  expect(decode([set('a', '', '18446744073709551616')])).toThrow('flags');
});

test('the error for a damaged key does not quote its value', () => {
  const { state, run } = founded();
  run(set('a', 'secret'));
  const damaged = bytesOf(captureOf(state)).toString().replace('"value":"', '"value":');
  expect(() => new CaptureDecoder().push(Buffer.from(damaged))).toThrow(
    /^The snapshot is damaged: the line of a key is not valid.$/,
  );
});
