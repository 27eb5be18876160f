import { expect, it } from 'vitest';
import { commonDifferences, differences } from '../../../src/shared/model/differences.ts';
import type { PastChange } from '../../../src/shared/model/history.ts';
import type { WatchedRecord } from '../../../src/shared/model/results.ts';
import type { CheckRecord } from '../../../src/shared/replicated/checks/checks.ts';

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

it('lists the results and settings of checks one by one, but not for a group', () => {
  const since = record.last_heartbeat;
  const tcp: CheckRecord = {
    id: 'tcp',
    type: 'tcp',
    target: 'db:1',
    interval: 10,
    timeout: 5,
    status: 'passing',
    output: '',
    since,
  };
  const checks: CheckRecord[] = [
    { ...tcp, interval: 20, status: 'critical', output: 'Refused', since: '2026-01-02T00:00:00.000Z' },
    { ...tcp, id: 'new', status: 'unknown' },
  ];
  const plain = changeOf(['permanent', 'checks'], { checks: [tcp] });
  const change = { ...plain, record: { ...plain.record, permanent: true, checks } };
  const permanent = { field: 'permanent', before: 'false', after: 'true' };
  expect(commonDifferences(change)).toEqual([
    permanent,
    { field: 'checks.tcp', before: 'passing', after: 'critical (Refused)' },
    { field: 'checks.tcp.interval', before: '10', after: '20' },
    { field: 'checks.new', before: null, after: 'unknown' },
    { field: 'checks.new.target', before: null, after: 'db:1' },
  ]);
  expect(commonDifferences({ ...change, count: 2 })).toEqual([permanent]);
});

it('finds no differences in a new instance', () => {
  expect(differences(changeOf(undefined, null))).toEqual([]);
});
