import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { statusOf } from '../../../src/server/api/error-table.ts';
import { sourceError } from '../../../src/shared/model/sources/source-errors.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';

test('gRPC distinguishes a missing object from a method that the process does not serve', () => {
  const missing = sourceError('us', { type: 'source-refused', cause: 'missing' });
  expect(statusOf(missing)).toEqual({ http: 404, grpc: status.NOT_FOUND });
  const unserved = new RegistryError('not_found', 'A gateway cannot do this.');
  expect(statusOf(unserved)).toEqual({ http: 404, grpc: status.UNIMPLEMENTED });
});
