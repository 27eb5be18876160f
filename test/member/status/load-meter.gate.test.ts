import { describe, expect, test } from 'vitest';
import { LoadMeter } from '../../../src/member/status/load-meter.ts';
import type { CommandResult } from '../../../src/shared/replicated/machine.ts';

const done: CommandResult = { type: 'done' };
const heartbeats = (count: number): CommandResult => ({ type: 'heartbeats', leases: Array(count).fill(null) });

describe('the load of a member', () => {
  test('has rates over the last 5 seconds, and counts each heartbeat of a batch', () => {
    const meter = new LoadMeter(0);
    meter.written(heartbeats(20), 3);
    meter.written(done, 3);
    expect(meter.take(1_000)).toMatchObject({ heartbeats_per_second: 20, writes_per_second: 1 });
    expect(meter.take(2_000)).toMatchObject({ heartbeats_per_second: 10, writes_per_second: 0.5 });
    for (let ms = 3_000; ms < 5_000; ms += 1_000) meter.take(ms);
    expect(meter.take(5_000)).toMatchObject({ heartbeats_per_second: 4, writes_per_second: 0.2 });
    expect(meter.take(6_000).writes_per_second).toBe(0);
  });

  test('does not count the changes that a sync copies as writes', () => {
    const meter = new LoadMeter(0);
    meter.written({ type: 'source-changed', revision: 1, refused: [] }, 3);
    expect(meter.take(1_000).writes_per_second).toBe(0);
  });

  test('has the same rate of heartbeats all the time if each instance sends one every 10 seconds', () => {
    const meter = new LoadMeter(0);
    const rates = Array.from({ length: 40 }, (_, second) => {
      if (second % 10 === 0) meter.written(heartbeats(30), 3);
      return meter.take(1_000 * (second + 1)).heartbeats_per_second;
    });
    expect(new Set(rates.slice(10))).toEqual(new Set([3]));
  });

  test('has correct rates after a pause of the process', () => {
    const meter = new LoadMeter(0);
    meter.written(heartbeats(20), 3);
    expect(meter.take(10_000).heartbeats_per_second).toBe(2);
  });

  test('has the 99th percentile of all times of the last 5 seconds, within 5 %', () => {
    const meter = new LoadMeter(0);
    for (let i = 0; i < 990; i++) meter.synced(2);
    for (let i = 0; i < 5; i++) meter.synced(40);
    expect(meter.take(1_000).sync_ms).toBeCloseTo(2, 1);
    for (let i = 0; i < 6; i++) meter.synced(300);
    const { sync_ms } = meter.take(2_000);
    expect(sync_ms).toBeGreaterThan(38);
    expect(sync_ms).toBeLessThan(42);
  });

  test('has the longest of a few times, and null without any', () => {
    const meter = new LoadMeter(0);
    meter.delayed(0);
    meter.delayed(100);
    meter.written(done, 7);
    const { event_loop_delay_ms, commit_ms, sync_ms } = meter.take(1_000);
    expect(event_loop_delay_ms).toBeCloseTo(100, -1);
    expect(commit_ms).toBeCloseTo(7, 0);
    expect(sync_ms).toBeNull();
  });
});
