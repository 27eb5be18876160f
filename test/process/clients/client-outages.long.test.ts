import { rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { clientNames, Driver } from '../../client-cases/drivers.ts';
import { Cluster } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** The programs of `test/client-cases/` against real members. They run with `http_proxy` set. */

const path = '/v1/services/web/web-1';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ hasDefaultTimers: true });
});
afterAll(() => cluster.stop());

/** Repeats the request until it gets this status: the cluster may have no leader. */
const until = (url: string, method: 'GET' | 'DELETE', status: number) =>
  waitFor(
    async () => {
      const response = await call(url, method, path, undefined, { timeoutMs: 1_000 }).catch(() => null);
      return response?.status === status ? response : undefined;
    },
    { timeoutMs: 60_000, what: `${method} to return ${status}` },
  );

test.each(clientNames)(
  'the %s client stays registered after another process, a hanging leader and a loss of all data',
  async (name) => {
    const url = cluster.url(0);
    const [keeper, follower] = [
      new Driver(name, 'keep', cluster.urls, 2),
      new Driver(name, 'follow', cluster.urls, 10),
    ];
    onTestFinished(async () => void (await Promise.all([keeper.stop(), follower.stop()])));
    const shows = (...ids: readonly string[]) => follower.prints(`${ids}`, (line) => `${line}` === `${ids}`);
    await keeper.prints('registered');
    await shows('web-1');

    await call(url, 'POST', '/v1/services', registration('web', 'web-1', { version: '2.0.0' }));
    await keeper.prints('superseded', (line) => line === 'superseded');
    expect((await until(url, 'GET', 200)).body.version).toBe('2.0.0');

    const leader = await cluster.leader();
    const other = cluster.url((leader + 1) % cluster.members.length);
    await cluster.kill(leader, 'SIGSTOP');
    await until(other, 'DELETE', 204);
    expect((await until(other, 'GET', 200)).body.version).toBe('1.0.0');

    for (const [i, { dataDirectory }] of cluster.members.entries()) {
      await cluster.kill(i);
      rmSync(dataDirectory, { recursive: true });
    }
    for (const i of cluster.members.keys()) cluster.startMember(i);
    await cluster.ready();
    await until(url, 'GET', 200);
    await call(url, 'POST', '/v1/services', registration('web', 'web-2'));
    await shows('web-1', 'web-2');

    await call(url, 'DELETE', '/v1/services/web/web-2');
    await keeper.stop();
    expect((await call(url, 'GET', path)).status).toBe(404);
  },
);
