import { hash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { launchChromium, screens } from '../harness/chromium.ts';
import { startCluster } from '../harness/cluster.ts';
import { patienceMs, processPatienceMs, waitFor } from '../harness/wait-for.ts';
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
  const admin = new ManifestClient(others, { ca, authToken: adminToken, timeoutMs: patienceMs });
  onTestFinished(() => admin.close());
  const register = (name: string) => {
    const instances = instancesOf(name, 1, { ttl: { ...longLease, heartbeat_interval: 1 } });
    return waitFor(() => Promise.all(instances.map((each) => admin.keepRegistered(each))), {
      what: `the service ${name}`,
    });
  };
  await register('billing');
  await until('the members to list themselves', async () =>
    expect(await admin.getInstances('manifest')).toHaveLength(3),
  );
  return { cluster, own, others, register };
}

/** A browser without a window shows no warning. This option has the effect of accepting the warning for one member. */
async function acceptingCertificateOf(url: string): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port: Number(new URL(url).port), ca });
  await once(socket, 'secureConnect');
  const key = socket.getPeerX509Certificate()?.publicKey.export({ type: 'spki', format: 'der' }) ?? '';
  socket.destroy();
  return `--ignore-certificate-errors-spki-list=${hash('sha256', key, 'base64')}`;
}

describeInBrowser('the web UI of a secure cluster', () => {
  it('does not call the members stopped if the browser has accepted only one of them', async () => {
    const { cluster, own, others } = await startSecureCluster();
    await using browser = await launchChromium([await acceptingCertificateOf(own)]);
    const page = await browser.newPage({ viewport: screens.desktop });
    page.setDefaultTimeout(processPatienceMs);
    await page.goto(`${own}/ui/#/cluster`);
    await signIn(page, adminToken);
    await page.getByText('Live from node-1').waitFor();
    await headline(page, '3 members').waitFor();
    expect(await sharedWorkersOf(page, own)).toHaveLength(1);

    await cluster.kill(0);
    await page.locator('.lost-bar', { hasText: /This browser reaches no member.*certificates/ }).waitFor();
    expect(await page.locator('.next').textContent()).toMatch(/^The other members may be running.*node-2 or node-3/);
    await expect(page.goto(`${others[0]}/ui/`)).rejects.toThrow('ERR_CERT');
  });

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
