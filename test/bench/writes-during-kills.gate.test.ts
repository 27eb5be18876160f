import { expect, test } from 'vitest';
import { writesDuringKills } from '../../scripts/bench/writes-during-kills.ts';

const kills = [
  { member: 0, atMs: 1_000 },
  { member: 1, atMs: 5_000 },
];
const none = { slowestMs: 0, failedPerKill: 0 };

test('a write that times out at a survivor is its slowest write', () => {
  const writes = [
    { member: 2, sentMs: 1_010, answeredMs: 8_010, ok: false },
    { member: 2, sentMs: 2_000, answeredMs: 2_300, ok: true },
  ];
  expect(writesDuringKills(writes, kills)).toEqual({
    survivors: { slowestMs: 7_000, failedPerKill: 0.5 },
    restarted: none,
  });
});

test('a member counts as restarted until the next kill', () => {
  const writes = [
    { member: 0, sentMs: 4_500, answeredMs: 5_400, ok: true },
    { member: 0, sentMs: 5_010, answeredMs: 5_110, ok: true },
  ];
  expect(writesDuringKills(writes, kills)).toEqual({
    survivors: { ...none, slowestMs: 100 },
    restarted: { ...none, slowestMs: 900 },
  });
});

test('a write that the kill of its own member ends has waited at a survivor, but has not failed there', () => {
  const writes = [{ member: 1, sentMs: 2_000, answeredMs: 5_020, ok: false }];
  expect(writesDuringKills(writes, kills)).toEqual({
    survivors: { ...none, slowestMs: 3_000 },
    restarted: { ...none, failedPerKill: 0.5 },
  });
});
