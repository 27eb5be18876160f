import { expect, test } from 'vitest';
import { nothing } from '../../../src/member/log/quotas.ts';
import { ClientShares } from '../../../src/member/service/client-shares.ts';
import { listed } from '../../state/registry/instances.ts';

test('a client holds what it registers until its leases end', () => {
  const shares = new ClientShares();
  const one = listed('billing', 'one', 1);
  const two = listed('billing', 'two', 2);
  const ends = [one, two].map(({ registration }) => shares.begin('10.0.0.1', registration, nothing));
  expect(shares.of('10.0.0.1').instances).toBe(2);
  expect(shares.of('10.0.0.2')).toEqual({ instances: 0, bytes: 0 });
  ends[0]?.(one);
  ends[1]?.();
  expect(shares.of('10.0.0.1').instances).toBe(1);
  shares.ended(two);
  shares.ended(one);
  shares.ended(one);
  expect(shares.of('10.0.0.1')).toEqual({ instances: 0, bytes: 0 });
});

test('a registration that a client sends twice counts once', () => {
  const shares = new ClientShares();
  const one = listed('billing', 'one', 1);
  const ends = [one, one].map(({ registration }) => shares.begin('10.0.0.1', registration, nothing));
  for (const end of ends) end(one);
  expect(shares.of('10.0.0.1').instances).toBe(1);
  shares.ended(one);
  expect(shares.of('10.0.0.1')).toEqual({ instances: 0, bytes: 0 });
});

test('an update under the same lease changes only the size of what a client holds', () => {
  const shares = new ClientShares();
  const before = listed('billing', 'one', 1);
  shares.begin('10.0.0.1', before.registration, nothing)(before);
  const { instances, bytes } = { ...shares.of('10.0.0.1') };
  const after = { ...before, registration: { ...before.registration, metadata: { note: 'x'.repeat(1_000) } } };
  shares.updated(after, before);
  expect(shares.of('10.0.0.1').instances).toBe(instances);
  expect(shares.of('10.0.0.1').bytes).toBeGreaterThan(bytes + 1_000);
  shares.ended(after);
  expect(shares.of('10.0.0.1')).toEqual({ instances: 0, bytes: 0 });
});

test('a client holds the index entries of instances with many values', () => {
  const shares = new ClientShares();
  const { registration } = listed('billing', 'one', 1);
  const tags = Array.from({ length: 1_000 }, (_, i) => `t-${i}`);
  shares.begin('10.0.0.1', { ...registration, metadata: { tags } }, nothing);
  expect(shares.of('10.0.0.1').bytes).toBeGreaterThan(300_000);
});
