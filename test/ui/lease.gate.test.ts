import { expect, it } from 'vitest';
import { endsWithLease, usedSeconds } from '../../src/ui/pages/service/lease.ts';

const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
const last_heartbeat = '2026-01-01T12:00:00.000Z';
const atMs = Date.parse('2026-01-01T12:05:00.000Z');

it('takes the rest of a lease from the registry after an outage, during which leases stood still', () => {
  const instance = { status: 'unhealthy', ttl, last_heartbeat } as const;
  expect(usedSeconds(instance, atMs, '2026-01-01T12:05:20.000Z')).toBe(40);
  // The next one to be removed is another instance, and this one is due later.
  expect(
    usedSeconds({ ...instance, last_heartbeat: '2026-01-01T12:04:25.000Z' }, atMs, '2026-01-01T12:05:20.000Z'),
  ).toBe(35);
});

it('shows no instance as due that is still up', () => {
  expect(usedSeconds({ status: 'up', ttl, last_heartbeat }, atMs, null)).toBe(30);
});

it('counts down only for an instance that is removed at the end of its lease', () => {
  const check = { id: 'c', target: '', interval: 1, timeout: 1, status: 'passing', output: '', since: '' } as const;
  const [probed, beating] = [
    { ...check, type: 'tcp' },
    { ...check, type: 'ttl' },
  ] as const;
  expect([{}, { checks: [probed, beating] }].map(endsWithLease)).toEqual([true, true]);
  const others = [{ permanent: true }, { checks: [probed] }, { checks: [{ ...beating, remove_after: 5 }] }];
  expect(others.map(endsWithLease)).toEqual([false, false, false]);
});
