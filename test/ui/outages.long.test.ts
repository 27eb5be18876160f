import { expect, it } from 'vitest';
import { startCluster } from '../harness/cluster.ts';
import { call, registration } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';

describeInBrowser('a page that stays open', () => {
  // A member that is killed stays listed for a while. One that is stopped is only in the history.
  it.each(['SIGKILL', 'SIGTERM'] as const)(
    'follows a restart without the member of the page, after %s',
    async (signal) => {
      const cluster = await startCluster({ hasDefaultTimers: true });
      try {
        const listed = async () => (await fetch(`${cluster.url(1)}/v1/services/manifest/instances`)).text();
        await expect.poll(listed, { timeout: 60_000 }).toContain(cluster.url(0));
        await using page = await openUi(cluster.url(0), { path: '/services/manifest' });
        // The page knows all members when it has asked each of them for its watchers.
        await page
          .locator('section:has(.watchers)')
          .getByText(/^(none|\d clients?)$/)
          .waitFor();
        await cluster.kill(0, signal);
        for (const i of [1, 2]) await cluster.kill(i);
        await page.getByText('This browser reaches no member.').waitFor();
        for (const i of [1, 2]) cluster.startMember(i);
        await cluster.leader(60_000);
        await page.getByText('Live from').waitFor({ timeout: 30_000 });
      } finally {
        await cluster.stop();
      }
    },
  );

  it('names a member that responds in commands and links, after the member of the page has failed', async () => {
    const cluster = await startCluster({ hasDefaultTimers: true });
    try {
      const own = ((await cluster.leader()) + 1) % 3;
      await call(cluster.url(own), 'POST', '/v1/services', registration('billing', 'billing-1'));
      await using page = await openUi(cluster.url(own), { path: '/services/billing' });
      // The page knows all members when it has asked each of them for its watchers.
      await page
        .locator('section:has(.watchers)')
        .getByText(/^(none|\d clients?)$/)
        .waitFor();
      const copied = async () =>
        /'(http.*?)'/.exec((await page.locator('.commands pre').textContent()) ?? '')?.[1] ?? '';
      expect(await copied()).toContain(cluster.url(own));
      // The code of the list of services comes from the page's own member, so it must arrive before that member fails.
      const isLoaded = `performance.getEntriesByType('resource').some(({ name }) => /services-page-.*js$/.test(name))`;
      await expect.poll(() => page.evaluate(isLoaded), { timeout: 60_000 }).toBe(true);
      await cluster.kill(own);
      const responds = async (url: string) => (await fetch(url)).ok;
      await expect.poll(async () => responds(await copied()), { timeout: 30_000 }).toBe(true);
      await page.getByRole('link', { name: 'Services', exact: true }).first().click();
      expect(await responds((await page.locator('.request a').getAttribute('href')) ?? '')).toBe(true);
      await page.getByRole('link', { name: 'API', exact: true }).click();
      await expect.poll(() => page.title(), { timeout: 10_000 }).toContain('API');
    } finally {
      await cluster.stop();
    }
  });

  it('shows the watchers of all members, and warns if some members did not respond', async () => {
    const cluster = await startCluster({ hasDefaultTimers: true });
    const watching = new AbortController();
    try {
      const leader = await cluster.leader();
      await call(cluster.url(leader), 'POST', '/v1/services', registration('billing', 'billing-1'));
      const { signal } = watching;
      const watches = await Promise.all(
        cluster.urls.map((url) => fetch(`${url}/v1/watch?service=billing`, { signal })),
      );
      await using page = await openUi(cluster.url(leader), { path: '/services/billing' });
      await page.getByText('3 clients', { exact: true }).waitFor();
      for (const { id } of cluster.members) await page.locator('.watchers').getByText(`at ${id} for`).waitFor();
      await cluster.kill((leader + 1) % 3);
      await page.getByText('2 clients at 2 of 3 members').waitFor();
      // Node.js ends a response that nobody refers to any more.
      expect(watches).toHaveLength(3);
    } finally {
      watching.abort();
      await cluster.stop();
    }
  });

  it('finds a member within seconds that was away when the page was opened', async () => {
    const cluster = await startCluster({ hasDefaultTimers: true });
    try {
      await cluster.kill(2);
      await using page = await openUi(cluster.url(0));
      await headline(page, 'node-3 not reachable').waitFor();
      // As the API and the page of the cluster call it.
      await page.getByRole('cell', { name: 'unreachable', exact: true }).waitFor();
      cluster.startMember(2);
      // Only the page sends these.
      const isFound = async () => {
        const response = await fetch(`${cluster.url(2)}/v1/metrics`).catch(() => null);
        return (await response?.text())?.includes('manifest_http_requests_total{endpoint="/v1/cluster"') || undefined;
      };
      await waitFor(isFound, { timeoutMs: 30_000, what: 'a request of the page to node-3' });
    } finally {
      await cluster.stop();
    }
  });

  it('shows failed members while no services are registered, and old data if it is opened without a leader', async () => {
    // Otherwise the failed members are soon services that need attention.
    const env = { MANIFEST_UNHEALTHY_AFTER: '3000', MANIFEST_REMOVE_AFTER: '6000' };
    const cluster = await startCluster({ hasDefaultTimers: true, env });
    try {
      await using page = await openUi(cluster.url(0));
      await page.getByRole('heading', { name: 'No services registered yet.' }).waitFor();
      // The settings of this registry, not the defaults.
      await page.getByText('50 min without a heartbeat').waitFor();
      await cluster.kill(1);
      await headline(page, 'node-2 not reachable, tolerates no failure.').waitFor();
      await page.getByRole('status').getByText('Not reachable: node-2.').waitFor();
      const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3_600 };
      await call(cluster.url(0), 'POST', '/v1/services', { ...registration('silent', 'silent-1'), ttl });
      await page.getByText('silent-1 is removed in 60 min.').waitFor();
      await cluster.kill(2);
      await page.getByRole('heading', { name: 'node-2, node-3 not reachable, no leader.' }).waitFor();
      // Leases stand still.
      await page.getByText('Not removed without a cluster leader.').waitFor();
      await page.getByRole('link', { name: 'silent', exact: true }).first().click();
      await page
        .getByRole('cell', { name: /^\d+ s ago$/ })
        .last()
        .waitFor();
      expect(await page.getByText('removed in').count()).toBe(0);
      // No other heartbeat is stored, so the latest one gets older.
      const heartbeat = page.locator('.service-instances time').last();
      const shown = await heartbeat.textContent();
      await expect.poll(() => heartbeat.textContent(), { timeout: 120_000 }).not.toBe(shown);
      await using late = await openUi(cluster.url(0));
      await headline(late, /no leader\./).waitFor();
      await expect
        .poll(() => headline(late).textContent(), { timeout: 20_000 })
        .toMatch(/\d+ s ago: 4 instances of 2 services/);
    } finally {
      await cluster.stop();
    }
  });

  it('offers a page at another member while its own hangs, and shows the page when it continues', async () => {
    const cluster = await startCluster({ hasDefaultTimers: true });
    try {
      const own = ((await cluster.leader()) + 1) % 3;
      await call(cluster.url(own), 'POST', '/v1/services', registration('billing', 'billing-1'));
      await cluster.ready();
      await using page = await openUi(cluster.url(own), { path: '/services/billing' });
      // The page knows all members when it has asked each of them for its watchers.
      await page
        .locator('section:has(.watchers)')
        .getByText(/^(none|\d clients?)$/)
        .waitFor();
      await cluster.kill(own, 'SIGSTOP');
      await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
      await page.getByRole('link', { name: 'Open it at another member' }).waitFor({ timeout: 30_000 });
      await cluster.kill(own, 'SIGCONT');
      await page.getByRole('heading', { name: 'Log and snapshots' }).waitFor();
    } finally {
      await cluster.stop();
    }
  });
});
