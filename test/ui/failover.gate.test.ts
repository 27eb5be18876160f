import { expect, it, onTestFinished } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { startCluster } from '../harness/cluster.ts';
import { until } from '../process/regions/region.ts';
import { adminToken, ask, ca } from '../server/security/secured.ts';
import { describeInBrowser, openUi } from './browser.ts';
import { sharedWorkersOf } from './live-pages.ts';
import { instancesOf } from './registry.ts';
import { button, hasCertutil, signIn, trustCa } from './secured-ui.ts';

describeInBrowser('the web UI of a secure cluster', () => {
  it.runIf(hasCertutil)('reads from another member in all tabs when its own member fails', async () => {
    await trustCa();
    const cluster = await startCluster({ manual: true, env: { MANIFEST_SECURE: 'true' } });
    onTestFinished(() => cluster.stop());
    for (const i of [0, 1, 2]) cluster.startMember(i);
    const [own = '', ...others] = cluster.urls.map((url) => url.replace('http:', 'https:'));
    using admin = new ManifestClient(others, { ca, authToken: adminToken });
    const register = (name: string) =>
      until(`the registration of ${name}`, () => Promise.all(instancesOf(name, 1).map((each) => admin.register(each))));
    await register('billing');
    await until('the members to list themselves', async () =>
      expect(await admin.getInstances('manifest')).toHaveLength(3),
    );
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
