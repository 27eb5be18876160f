import { expect, test } from 'vitest';
import { RefusalRecord } from '../../../src/projections/history/refusal-record.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import { registration } from '../../harness/machine-driver.ts';

const instance = {
  registration: { ...registration('sms', 'a'), interfaces: { REST: 'http://10.0.0.1:80' } },
  lastHeartbeatMs: 1_000,
} as unknown as Instance;
const refusal = (address: string, name = '', id = '') => ({ address, name, id, lacksRight: false });

test('another member learns a refusal from the report, which omits it after a few seconds', () => {
  const [own, other] = [new RefusalRecord(), new RefusalRecord()];
  for (const nowMs of [2_000, 3_000]) own.add(refusal('10.0.0.9', 'sms', 'a'), nowMs);
  other.heard(own.news(3_500));
  expect(other.of(instance)).toMatchObject({ address: '10.0.0.9', firstMs: 2_000, lastMs: 3_000 });
  expect(other.news(3_500)).toEqual([]);
  expect(own.news(60_000)).toEqual([]);
});

test("a late batch counts only if it came from the instance's host", () => {
  const record = new RefusalRecord();
  record.add(refusal('10.0.0.11'), 500_000);
  expect(record.of(instance)).toBeUndefined();
  record.add(refusal('10.0.0.1'), 500_000);
  expect(record.of(instance)?.address).toBe('10.0.0.1');
});

test('a batch that was refused when a member fell silent is not blamed on that member', () => {
  const record = new RefusalRecord();
  record.add(refusal('10.0.0.11'), 2_000);
  expect(record.of(instance)).toBeDefined();
  expect(record.of({ ...instance, registration: { ...instance.registration, name: 'manifest' } })).toBeUndefined();
});

test('one address displaces no other, and the number of addresses is limited', () => {
  const record = new RefusalRecord();
  record.add(refusal('10.0.0.9', 'sms', 'a'), 500_000);
  for (let id = 0; id < 20_000; id++) record.add(refusal('10.0.0.66', 'other', `${id}`), 500_000);
  expect(record.of(instance)?.address).toBe('10.0.0.9');
  expect(record.news(500_000).length).toBeLessThanOrEqual(50);
  for (let host = 0; host < 200; host++) record.add(refusal(`10.0.1.${host}`), 500_000);
  expect(record.of(instance)).toBeUndefined();
});

test('an error that passed early, as in an election, does not explain a later silence', () => {
  const record = new RefusalRecord();
  const leaderless = { ...refusal('10.0.0.9', 'sms', 'a'), error: 'no_leader' };
  record.add(leaderless, 11_000);
  expect(record.of(instance)).toBeUndefined();
  record.add(leaderless, 21_000);
  expect(record.of(instance)?.error).toBe('no_leader');
});
