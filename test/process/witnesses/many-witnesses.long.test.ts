import { setTimeout as sleep } from 'node:timers/promises';
import { Agent, request } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import { residentBytesOf } from '../../../scripts/bench/process-usage.ts';
import { reportEveryMs } from '../../../src/shared/model/causes/call-reports.ts';
import { startCluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { HeartbeatingService } from '../heartbeats.ts';

test.runIf(process.platform === 'linux')(
  '2,000 callers that report at once cost no lease and at most 30 MiB',
  async () => {
    const env = { MANIFEST_HEARTBEAT_INTERVAL: '1', MANIFEST_UNHEALTHY_AFTER: '5', MANIFEST_REMOVE_AFTER: '10' };
    // With a heap size, the harness omits its own flags for V8, so the members use memory as they do for users.
    const cluster = await startCluster({
      hasDefaultTimers: true,
      env: { ...env, NODE_OPTIONS: '--max-old-space-size=2048' },
    });
    const fleet = Array.from(
      { length: 10 },
      (_, i) => new HeartbeatingService(cluster.urls, 'billing', `b-${i}`, 1_000),
    );
    const hosts = Array.from(
      { length: 100 },
      (_, i) => new Agent({ connections: 1, localAddress: `127.0.0.${i + 2}` }),
    );
    onTestFinished(async () => {
      await Promise.all([...fleet.map((each) => each.stop()), ...hosts.map((host) => host.destroy())]);
      await cluster.stop();
    });
    await Promise.all(fleet.map((each) => each.start()));
    const listed = async (): Promise<Record<string, unknown>[]> =>
      (await call(cluster.url(0), 'GET', '/v1/services/billing/instances')).body;
    const records = await listed();
    const instances = records
      .slice(0, 3)
      .map(({ name, id, lease_id }) => ({ name, id, lease_id, calls: 9, failures: 9, failure: '503' }));
    const memory = () => cluster.members.map(({ child }) => residentBytesOf(child?.pid ?? 0) / 2 ** 20);
    const before = memory();
    const growths: number[] = [];

    for (let round = 0; round < 4; round++) {
      const pace = sleep(reportEveryMs);
      const startMs = Date.now();
      const reports = Array.from({ length: 2_000 }, async (_, i) => {
        const body = JSON.stringify({ caller: { name: 'shop', id: `shop-${i}` }, instances });
        const options = {
          body,
          headers: { 'content-type': 'application/json' },
          dispatcher: hosts[i % hosts.length] as Agent,
        };
        const response = await request(`${cluster.url((i + round) % 3)}/v1/call-reports`, {
          method: 'POST',
          ...options,
        });
        await response.body.dump();
        return response.statusCode;
      });
      expect(new Set(await Promise.all(reports))).toEqual(new Set([204]));
      const tookMs = Date.now() - startMs;
      await pace;
      const grown = memory().map((mib, i) => mib - (before[i] ?? 0));
      growths.push(...grown);
      process.stdout.write(`The reports took ${tookMs} ms. The members have grown by ${grown.map(Math.round)} MiB.\n`);
    }
    expect(fleet.flatMap(({ losses }) => losses)).toEqual([]);
    expect(await listed()).toMatchObject(records.map(({ revision }) => ({ revision, status: 'up' })));
    expect(Math.max(...growths)).toBeLessThanOrEqual(30);
  },
  180_000,
);
