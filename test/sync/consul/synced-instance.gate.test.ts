import { expect, test } from 'vitest';
import type { HealthEntry } from '../../../src/shared/consul/imported.ts';
import { syncedInstance } from '../../../src/sync/consul/synced-instance.ts';

test('an instance of Consul keeps its environment and its mark for sharing, however large its Meta is', () => {
  const filling = Array.from({ length: 60 }, (_, at) => [`a${at}`, 'x'.repeat(40)]);
  const Meta = { ...Object.fromEntries(filling), manifest_environment: 'production', manifest_shared: 'true' };
  const entry = {
    Node: { Node: 'n1', Address: '10.0.0.1' },
    Service: { Kind: '', ID: 'mail', Service: 'mail', Address: '', Port: 25, Tags: [], Meta },
    Checks: [],
  } as unknown as HealthEntry;
  expect(syncedInstance(entry, 'old')).toMatchObject({
    metadata: { environment: 'production', manifest_shared: 'true' },
  });
});
