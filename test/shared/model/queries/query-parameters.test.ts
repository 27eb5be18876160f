import { expect, test } from 'vitest';
import { checkFilters } from '../../../../src/shared/model/queries/query-parameters.ts';

test('the error for an unknown filter lists only filters, and no parameters that some calls reject', () => {
  expect(() => checkFilters({ age: '2h' } as object)).toThrow(
    '"age" is not a filter. Filters are status, tags, environment, include_environment, dependency, interface, instance_id, version, metadata, leader, source, datacenter, services, name.',
  );
});
