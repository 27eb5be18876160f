import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { type Cluster, clusterSecret, fastProgram, startCluster } from '../harness/cluster.ts';
import { call, registration } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';

function peersOf({ members }: Cluster, ...which: readonly number[]): string {
  return which.map((i) => `${members[i]?.id}=127.0.0.1:${members[i]?.peer}`).join(',');
}

describeInBrowser('a page that stays open while the members change', () => {
  it('continues with members that joined after it was opened', async () => {
    const cluster = await startCluster({ manual: true });
    try {
      cluster.startMember(0, { MANIFEST_PEERS: peersOf(cluster, 0) });
      await cluster.leader(60_000);
      await using page = await openUi(cluster.url(0), { path: '/services/manifest' });
      await page.getByText('Live from node-1').waitFor();
      for (const i of [1, 2]) cluster.startMember(i, { MANIFEST_PEERS: peersOf(cluster, 0, i), MANIFEST_JOIN: 'true' });
      const isTolerant = async () => (await cluster.status(0)).failures_tolerated === 1 || undefined;
      await waitFor(isTolerant, { what: 'three voters' });
      await headline(page, '3 instances are serving').waitFor();
      // The page knows all members when it has asked each of them for its watchers.
      for (const url of cluster.urls.slice(1)) {
        const isAsked = async () => (await (await fetch(`${url}/v1/metrics`)).text()).includes('/watchers"');
        await expect.poll(isAsked, { interval: 500 }).toBe(true);
      }
      await cluster.kill(0);
      await page.getByText(/Live from node-[23]/).waitFor();
    } finally {
      await cluster.stop();
    }
  });

  // In the gate, `test/process/cli/watch.gate.test.ts` checks that such a member copies the history.
  it.runIf(isLongRun)('does not claim that all is well at a member that has missed an outage', async () => {
    const cluster = await startCluster({ env: { MANIFEST_SNAPSHOT_EVERY_ENTRIES: '20', MANIFEST_KEEP_ENTRIES: '1' } });
    try {
      await cluster.kill(2);
      const register = (body: object) => call(cluster.url(0), 'POST', '/v1/services', body);
      const overviewAt = async (i: number) => (await fetch(`${cluster.url(i)}/v1/overview`)).json();
      const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 };
      await expect.poll(async () => (await register({ ...registration('web', 'web-1'), ttl })).status).toBe(201);
      const problems = expect.arrayContaining([expect.objectContaining({ service: 'web', kind: 'expired' })]);
      await expect.poll(() => overviewAt(0)).toMatchObject({ problems, failures_known_since: null });
      // Afterwards, node-3 gets a snapshot instead of the changes.
      const lasting = { ttl: { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 } };
      for (let i = 0; i < 100; i++) await register(registration(`billing-${i}`, `billing-${i}`, lasting));
      cluster.startMember(2);
      await cluster.ready();
      await using page = await openUi(cluster.url(2));
      // Playwright cannot block the requests of a shared worker.
      await page.addInitScript('delete globalThis.SharedWorker');
      for (const i of [0, 1]) await page.route(`${cluster.url(i)}/**`, (route) => route.abort());
      await page.reload();
      await headline(page, 'web is down.').waitFor();
      expect(await overviewAt(2)).toMatchObject({ problems, failures_known_since: null });
    } finally {
      await cluster.stop();
    }
  });

  // In the gate, `cluster.gate.test.ts` checks the page of a removed member.
  it.runIf(isLongRun).each(['/cluster', '/'])(
    'leads from %s to the remaining members after its own member was removed',
    async (path) => {
      const cluster = await startCluster();
      try {
        await using page = await openUi(cluster.url(0), { path });
        await page.getByText('Live from').waitFor();
        // The files of the other pages are loaded a little later.
        const hasFiles =
          "performance.getEntriesByType('resource').some(({ name }) => /cluster-page-[^/]*\\.js$/.test(name))";
        await expect.poll(() => page.evaluate(hasFiles)).toBe(true);
        const env = { MANIFEST_URL: cluster.url(1), MANIFEST_CLUSTER_SECRET: clusterSecret };
        await promisify(execFile)(process.execPath, [fastProgram(), 'member', 'remove', 'node-1'], { env });
        await cluster.kill(0);
        await page.getByText('This browser reaches no member.').waitFor();
        await page.getByRole('link', { name: 'Next step' }).click();
        await page.locator('.next').getByRole('link', { name: 'node-2' }).click();
        await headline(page, / 2 members, leader/).waitFor();
        expect(page.url()).toBe(`${cluster.url(1)}/ui/#/cluster`);
      } finally {
        await cluster.stop();
      }
    },
  );
});
