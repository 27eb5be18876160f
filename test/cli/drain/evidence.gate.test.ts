import { expect, test } from 'vitest';
import { resultOf } from '../../../src/agent/containers/states.ts';
import { evidenceOf } from '../../../src/cli/drain/evidence.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';

test.each([
  ['with', { Health: { Status: 'healthy' } }, null],
  ['without', {}, expect.stringContaining('HEALTHCHECK')],
])('only a container that lacks a health check gets the advice to add one (%s)', (_title, state, gap) => {
  const checks = [{ id: 'container:web', type: 'reported', ...resultOf({ Running: true, ...state }) }];
  const record = { name: 'web', metadata: {}, checks } as unknown as InstanceRecord;
  expect(evidenceOf(record, undefined)).toEqual({ needsOpenPort: true, gap });
});
