import { expect, test } from 'vitest';
import { DrainDriver } from './drain-driver.ts';

const restart = { draining: true, restart: true };

function withFailed(ids: readonly string[], featureLevel?: number): DrainDriver {
  const machine = new DrainDriver(featureLevel);
  machine.pass(30_000);
  for (const id of ids) machine.expire(machine.web(id).leaseId, 'unhealthy');
  return machine;
}

test('below the minimum, a failed instance gets its restart only after a minute', () => {
  const machine = withFailed(['web-1', 'web-2', 'web-3']);
  machine.pass(59_000);
  expect(machine.set('web-1', restart)).toContain('web-1 has been down for less than a minute');
  machine.pass(1_000);
  expect(machine.set('web-1', restart)).toBe('accepted');
});

test('a short failure delays no plain drain, no forced restart, and no restart that the service can spare', () => {
  expect(withFailed(['web-1', 'web-2']).set('web-1', { draining: true })).toBe('accepted');
  expect(withFailed(['web-1', 'web-2']).set('web-1', { ...restart, force: true })).toBe('accepted');
  expect(withFailed(['web-1']).set('web-1', restart)).toBe('accepted');
});

test('after a plain drain, a short failure delays no repair, even if all instances have failed', () => {
  const machine = withFailed(['web-1', 'web-2', 'web-3']);
  expect(machine.set('web-1', restart)).not.toBe('accepted');
  expect(machine.set('web-1', { draining: true })).toBe('accepted');
  expect(machine.set('web-1', restart)).toBe('accepted');
});

test('at level 10, every failed instance gets its restart', () => {
  expect(withFailed(['web-1', 'web-2'], 10).set('web-1', restart)).toBe('accepted');
});

test.each([
  [11, /only web on h1 would/],
  [10, /only web-[0-9a-f]{12} would/],
])('at level %i, a refusal names the instance of a node as %s', (level, name) => {
  const machine = withFailed(['web-1', 'web-2'], level);
  machine.host('boot');
  expect(machine.set('web-3', restart)).toMatch(name);
});
