import { expect, test } from 'vitest';
import { iconOfService } from '../../src/ui/parts/service-icon.ts';

test.each([
  ['up', { status: 'up', instances: 2, instances_up: 2, instances_unhealthy: 0 }],
  ['unknown', { status: 'up', instances: 2, instances_up: 1, instances_unhealthy: 0 }],
  ['unknown', { status: 'unknown', instances: 2, instances_up: 0, instances_unhealthy: 0 }],
  ['unhealthy', { status: 'up', instances: 2, instances_up: 1, instances_unhealthy: 1 }],
  ['unhealthy', { status: 'unknown', instances: 3, instances_up: 0, instances_unhealthy: 1 }],
  ['down', { status: 'unhealthy', instances: 3, instances_up: 0, instances_unhealthy: 3 }],
  ['missing', { status: 'missing', instances: 0, instances_up: 0, instances_unhealthy: 0 }],
] as const)('shows the shape of %s for a service with %j', (icon, service) => {
  expect(iconOfService(service, undefined)).toBe(icon);
});

test.each([
  ['degraded', 'expired'],
  ['unhealthy', 'flapping'],
  ['down', 'down'],
] as const)('shows the shape of %s for the problem %s, although all instances are up', (icon, kind) => {
  expect(iconOfService({ status: 'up', instances: 2, instances_up: 2, instances_unhealthy: 0 }, { kind })).toBe(icon);
});
