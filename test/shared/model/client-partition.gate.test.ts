import { expect, test } from 'vitest';
import { isSilentAfter } from '../../../src/shared/model/client-partition.ts';
import { record } from '../../client/scripted-watch.ts';

test.each([
  ['ttl', 'TTL expired', true],
  ['ttl', 'disk full', false],
  ['http', 'No connection within 1 s', true],
  ['tcp', 'No route to the host', true],
  ['http', 'No response within 1 s', false],
  ['tcp', 'Connection refused', false],
  ['reported', 'No connection within 1 s', false],
] as const)(
  'a %s check that fails with "%s" is silence, even after a restart of the registry: %s',
  (type, output, isSilent) => {
    const web = record('web', 'one');
    const check = { id: 'a', type, target: '', interval: 1, timeout: 1, output, since: web.registered_at };
    const failed = { ...web, status: 'unhealthy', checks: [{ ...check, status: 'critical' }] } as const;
    const presumed = {
      ...web,
      status: 'unknown',
      presumed: 'unhealthy',
      checks: [{ ...check, status: 'unknown' }],
    } as const;
    for (const each of [failed, presumed]) expect(isSilentAfter({ type: 'status', record: each })).toBe(isSilent);
  },
);
