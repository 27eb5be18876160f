import { expect, it } from 'vitest';
import { differences } from '../../src/model/differences.ts';
import type { PastChange } from '../../src/model/history.ts';
import type { WatchedRecord } from '../../src/model/records.ts';

const record: WatchedRecord = {
  name: 'billing',
  id: 'billing-1',
  version: '2.1.0',
  interfaces: { REST: 'http://10.0.0.1', gRPC: '10.0.0.1:9090' },
  metadata: { region: 'eu-1', tags: ['core', 'money'] },
  ttl: { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 },
  status: 'up',
  last_heartbeat: '2026-01-01T00:00:00.000Z',
  registered_at: '2026-01-01T00:00:00.000Z',
  revision: 7,
  lease_id: 3,
};

function changeOf(changed: readonly string[] | undefined, before: PastChange['before']): PastChange {
  const at = record.last_heartbeat;
  return {
    type: 'updated',
    revision: 7,
    at,
    record: { ...record, changed },
    before,
    count: 1,
    service_instances: 1,
    actor: null,
    first_revision: 7,
    instances: 1,
    first_at: at,
  };
}

it('lists each replaced value', () => {
  const change = changeOf(['version', 'interfaces', 'metadata'], {
    version: '2.0.0',
    interfaces: { REST: 'http://10.0.0.1', CLI: 'billing' },
    metadata: { region: 'eu-2', tags: ['core', 'money'], weight: 50 },
  });
  expect(differences(change)).toEqual([
    { field: 'version', before: '2.0.0', after: '2.1.0' },
    { field: 'interfaces.CLI', before: 'billing', after: null },
    { field: 'interfaces.gRPC', before: null, after: '10.0.0.1:9090' },
    { field: 'metadata.region', before: 'eu-2', after: 'eu-1' },
    { field: 'metadata.weight', before: '50', after: null },
  ]);
});

it('finds no differences in a new instance', () => {
  expect(differences(changeOf(undefined, null))).toEqual([]);
});
