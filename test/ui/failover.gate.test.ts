import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { fullChromiumPath, launchChromium, screens } from '../harness/chromium.ts';
import { startCluster } from '../harness/cluster.ts';
import { processPatienceMs } from '../harness/wait-for.ts';
import { until } from '../process/regions/region.ts';
import { adminToken, ask, ca } from '../server/security/secured.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { sharedWorkersOf } from './live-pages.ts';
import { instancesOf, longLease } from './registry.ts';
import { button, hasCertutil, signIn, trustCa } from './secured-ui.ts';

/** The client keeps its instances registered, so heartbeats flow while a member fails. */
async function startSecureCluster() {
  const cluster = await startCluster({ manual: true, env: { MANIFEST_SECURE: 'true' } });
  onTestFinished(() => cluster.stop());
  for (const i of [0, 1, 2]) cluster.startMember(i);
  const [own = '', ...others] = cluster.urls.map((url) => url.replace('http:', 'https:'));
  const admin = new ManifestClient(others, { ca, authToken: adminToken });
  onTestFinished(() => admin.close());
  const register = (name: string) => {
    const instances = instancesOf(name, 1, { ttl: { ...longLease, heartbeat_interval: 1 } });
    return until(`the registration of ${name}`, () => Promise.all(instances.map((each) => admin.keepRegistered(each))));
  };
  await register('billing');
  await until('the members to list themselves', async () =>
    expect(await admin.getInstances('manifest')).toHaveLength(3),
  );
  return { cluster, own, others, register };
}

async function acceptWarning(page: Page): Promise<void> {
  await page.locator('#details-button').click();
  await page.locator('#proceed-link').click();
}

describeInBrowser('the web UI of a secure cluster', () => {
  it.runIf(fullChromiumPath)(
    'does not call the members stopped if the browser has accepted only one of them',
    async () => {
      const { cluster, own } = await startSecureCluster();
      await using browser = await launchChromium([], fullChromiumPath);
      const page = await browser.newPage({ viewport: screens.desktop });
      page.setDefaultTimeout(processPatienceMs);
      await expect(page.goto(`${own}/ui/#/cluster`)).rejects.toThrow('ERR_CERT');
      await acceptWarning(page);
      await signIn(page, adminToken);
      await page.getByText('Live from node-1').waitFor();
      await headline(page, '3 members').waitFor();
      expect(await sharedWorkersOf(page, own)).toHaveLength(1);

      await cluster.kill(0);
      await page.locator('.lost-bar', { hasText: /This browser reaches no member.*certificates/ }).waitFor();
      const advice = page.locator('.next');
      expect(await advice.textContent()).toMatch(/^The other members may be running.*certificate.*node-2 or node-3/);
      await advice.getByRole('link', { name: 'node-2' }).click();
      await acceptWarning(page);
      await signIn(page, adminToken);
      await headline(page, 'node-1 does not respond.').waitFor();
    },
  );

  it.runIf(hasCertutil)('reads from another member in all tabs when its own member fails', async () => {
    await trustCa();
    const { cluster, own, others, register } = await startSecureCluster();
    const { token } = (await ask(`${own}/v1/tokens`, adminToken, 'POST', { name: 'team', write: ['billing'] })).body;

    await using page = await openUi(own, { path: '/services' });
    const second = await page.context().newPage();
    await second.goto(page.url());
    const tabs = [page, second];
    for (const tab of tabs) {
      await signIn(tab, token);
      await tab.getByRole('link', { name: 'billing' }).first().waitFor();
    }
    const workers = await sharedWorkersOf(page, own);
    expect(workers).toHaveLength(1);
    // The pages load the code of all other pages after 10 s, and the feed has found the other members by then.
    const isLoaded = `performance.getEntriesByType('resource').some(({ name }) => /cluster-page-.*js$/.test(name))`;
    await expect.poll(() => second.evaluate(isLoaded)).toBe(true);

    await cluster.kill(0);
    await register('orders');
    for (const tab of tabs) {
      await tab.getByRole('link', { name: 'orders' }).first().waitFor();
      await tab.getByText(/^Live from node-[23]$/).waitFor();
    }
    expect(await sharedWorkersOf(page, own)).toEqual(workers);
    await button(page, 'Sign out').waitFor();

    // Only the shared worker can notice this update, because the pages ask their own member for the rights.
    const limited = await ask(`${others[0]}/v1/tokens/team`, adminToken, 'PATCH', { read_services: ['billing'] });
    expect(limited.status).toBe(200);
    for (const tab of tabs) await tab.getByRole('alert').getByText('This token may not read reports').waitFor();
  });
});
