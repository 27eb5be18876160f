import { expect, onTestFinished, test, vi } from 'vitest';
import { sleep } from '../../../src/client/calls/facilities.ts';
import type { OutgoingRequest } from '../../../src/client/rest/requests.ts';
import { ConsulApi, type ConsulResponse, type SendOptions } from '../../../src/sync/consul/consul-api.ts';
import { ConsulFollower } from '../../../src/sync/consul/consul-follower.ts';
import { SyncRunner } from '../../../src/sync/sync-runner.ts';
import { facilities, localRegistry, pass } from '../local-registry.ts';

/** It has 24 services, and the read of each takes 600 ms. */
class SlowConsul extends ConsulApi {
  override async send({ path, query }: OutgoingRequest, { signal }: SendOptions = {}): Promise<ConsulResponse> {
    if (query?.has('index')) await sleep(facilities, 50_000, signal);
    if (path.includes('/health/service/')) await sleep(facilities, 600, signal);
    const names = Object.fromEntries(Array.from({ length: 24 }, (_, at) => [`s${at}`, []]));
    const body = { '/v1/catalog/services': names, '/v1/catalog/datacenters': ['dc1'] }[path] ?? [];
    return { status: 200, text: JSON.stringify(body) };
  }
}

test('the first round reads eight services at a time, and logs its progress after a second', async () => {
  vi.useFakeTimers();
  const log = { info: vi.fn(), warn: vi.fn() };
  const settings = { source: 'a', allowEmpty: true, readCopies: async () => [], readSpellings: async () => [] };
  const origin = new ConsulFollower(new SlowConsul(['http://consul.test'], {}, ''), settings);
  const runner = new SyncRunner(localRegistry().local, origin, { name: 'a' }, log);
  onTestFinished(() => runner.stop().finally(() => void vi.useRealTimers()));
  void runner.run();
  await pass(2_000);
  expect(log.info.mock.calls.flat().filter((line) => /^read /.test(line))).toEqual(['read 9 of 24 services of Consul']);
});
