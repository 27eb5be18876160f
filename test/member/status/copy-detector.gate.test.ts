import { expect, test } from 'vitest';
import { CopyDetector } from '../../../src/member/status/copy-detector.ts';

test('a member that reports from two machines in turn is named until one of them stops', () => {
  const copies = new CopyDetector();
  copies.heard('b', '10.0.0.2', 0);
  copies.heard('b', '10.0.0.9', 1_000);
  expect(copies.at(1_000).size).toBe(0);
  copies.heard('b', '10.0.0.2', 1_500);
  expect([...copies.at(1_500)]).toEqual([['b', ['10.0.0.2', '10.0.0.9']]]);
  for (let nowMs = 2_500; nowMs <= 12_500; nowMs += 1_000) copies.heard('b', '10.0.0.2', nowMs);
  expect(copies.at(12_500).size).toBe(0);
});

test('a member that moves, also back after a while, is no copy', () => {
  const copies = new CopyDetector();
  copies.heard('b', '10.0.0.2', 0);
  for (let nowMs = 1_000; nowMs <= 12_000; nowMs += 1_000) copies.heard('b', '10.0.0.9', nowMs);
  copies.heard('b', '10.0.0.2', 13_000);
  expect(copies.at(13_000).size).toBe(0);
});

test('a copied member that was removed is forgotten', () => {
  const copies = new CopyDetector();
  for (const machine of ['10.0.0.2', '10.0.0.9', '10.0.0.2']) copies.heard('b', machine, 0);
  copies.forget((id) => id === 'a');
  expect(copies.at(0).size).toBe(1);
  copies.forget((id) => id === 'b');
  expect(copies.at(0).size).toBe(0);
});
