import { expect, test } from 'vitest';
import { LogFingerprint } from '../../../src/state/registry/log-fingerprint.ts';

const wallMs = 1_700_000_000_000;

function after(stamps: readonly number[]): LogFingerprint {
  const fingerprint = new LogFingerprint(0, 0);
  for (const [offset, ms] of stamps.entries()) fingerprint.add(offset + 1, { wallMs: wallMs + ms, leaseMs: ms });
  return fingerprint;
}

test('equal entries have equal fingerprints, and one other time changes all fingerprints from there on', () => {
  const one = after([1, 2, 3, 4, 5]);
  const same = after([1, 2, 3, 4, 5]);
  const other = after([1, 2, 4, 4, 5]);
  for (let index = 0; index <= 5; index++) {
    expect(same.at(index)).toBe(one.at(index));
    expect(other.at(index) === one.at(index), `index ${index}`).toBe(index <= 2);
  }
});

test('a fingerprint continues after a snapshot', () => {
  const whole = after([1, 2]);
  const restored = new LogFingerprint(2, whole.at(2) ?? 0);
  for (const fingerprint of [whole, restored]) {
    fingerprint.add(3, null);
    fingerprint.add(4, { wallMs, leaseMs: 9 });
  }
  expect(restored.at(4)).toBe(whole.at(4));
  expect(restored.at(1)).toBe(null);
});

test('only the latest entries are known', () => {
  const fingerprint = after(Array.from({ length: 5_000 }, (_, ms) => ms));
  expect([904, 905, 5_000, 5_001].map((index) => fingerprint.at(index) !== null)).toEqual([false, true, true, false]);
});
