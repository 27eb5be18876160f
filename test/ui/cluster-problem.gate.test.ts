import { expect, it } from 'vitest';
import { defaultRequestLimits, startCluster } from '../harness/cluster.ts';
import { describeInBrowser, openUi } from './browser.ts';

describeInBrowser('the cluster among the problems', () => {
  it('has a start time, and another shape and colour without a majority', async () => {
    const cluster = await startCluster({ env: defaultRequestLimits });
    try {
      const leader = await cluster.leader();
      await cluster.ready();
      await using page = await openUi(cluster.url(leader));
      await page.getByText('Live from').waitFor();
      const row = page.locator('.problems li', { has: page.locator('b', { hasText: /^Cluster$/ }) });
      const beforeMs = Date.now();
      await cluster.kill((leader + 1) % 3);
      await row.getByText(/Restart /).waitFor();
      expect(await row.locator('.icon.warn').count()).toBe(1);
      const [time] = await row.locator('.since time').all();
      // The last report of the member arrived shortly before it failed.
      expect(Math.abs(Date.parse((await time?.getAttribute('datetime')) ?? '') - beforeMs)).toBeLessThan(10_000);
      await cluster.kill((leader + 2) % 3);
      await row.locator('.icon.bad').waitFor();
    } finally {
      await cluster.stop();
    }
  });
});
