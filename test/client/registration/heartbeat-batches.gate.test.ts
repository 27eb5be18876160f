import { expect, test } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { HeartbeatSender } from '../../../src/client/registration/heartbeat-batches.ts';
import type { HeartbeatsResult } from '../../../src/shared/model/results.ts';

test('a heartbeat does not wait for a member that does not respond to an earlier one', async () => {
  const sent: (readonly unknown[])[] = [];
  const batches = new HeartbeatSender({
    facilities: systemFacilities,
    heartbeats(targets) {
      sent.push(targets);
      return sent.length === 1 ? new Promise<HeartbeatsResult>(() => {}) : Promise.resolve({ renewed: 1, failed: [] });
    },
  });
  const [long, short] = ['long', 'short'].map((id) => ({ name: 'billing', id })) as [never, never];
  void batches.renew(long, 10_000);
  await Promise.resolve();
  await batches.renew(short, 1_000);
  expect(sent).toEqual([[long], [short]]);
});
