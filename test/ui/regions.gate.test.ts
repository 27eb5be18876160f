import { expect, it, onTestFinished } from 'vitest';
import { Following, restPortsOf } from '../harness/region-following.ts';
import { Region } from '../process/regions/region.ts';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { button, signIn } from './secured-ui.ts';

const pages = ['', 'services', 'services/billing', 'nodes', 'graph', 'timeline', 'locks', 'keys', 'cluster', 'tokens'];

describeInBrowser('the web UI of a region that follows another region', () => {
  it('shows every page to a limited token, keeps the copies apart, and follows the other region', async () => {
    const [eu, us] = await Promise.all([Region.start('eu'), Region.start('us')]);
    onTestFinished(async () => void (await Promise.all([eu.cluster.stop(), us.cluster.stop()])));
    await eu.register('billing', 'one', { metadata: { environment: 'production', dependencies: ['mail'] } });
    await us.register('billing', 'one', { metadata: { environment: 'production' } });
    await us.register('billing', 'test', { metadata: { environment: 'staging' } });
    await us.register('mail', 'one');
    const following = await Following.prepare(eu.cluster, restPortsOf(us.cluster));
    onTestFinished(() => following.close());
    following.start();
    await eu.hasCopied(us, following);
    const created = await fetch(`${eu.url}/v1/tokens`, {
      method: 'POST',
      headers: { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'team', write: ['billing'], environments: ['production'] }),
    });

    await using page = await openUi(eu.url, { path: '/services/billing?instance=one' });
    await button(page, 'Sign in').click();
    await signIn(page, ((await created.json()) as { token: string }).token);
    await button(page, 'Drain one').waitFor();
    await headline(page, 'billing is up').waitFor();
    const copies = page.getByRole('region', { name: 'In other regions' });
    await copies.getByRole('heading', { name: /^us 1 of 1 serving/ }).waitFor();
    expect(await copies.locator('.copied-id').allInnerTexts()).toEqual([expect.stringContaining('us-one')]);
    expect(await copies.getByRole('button').count()).toBe(0);

    await us.send('PATCH', 'services/billing/one/maintenance', { draining: true, force: true });
    await copies.getByRole('heading', { name: /^us 0 of 1 serving/ }).waitFor();
    await headline(page, 'billing is up').waitFor();

    await page.goto(`${eu.url}/ui/#/services/mail`);
    await headline(page, 'mail is up in the region us.').waitFor();
    expect(await button(page, 'Set expected number').count()).toBe(0);

    for (const name of pages) {
      await page.goto(`${eu.url}/ui/#/nothing`);
      await page.getByText('No such page.').waitFor();
      await page.goto(`${eu.url}/ui/#/${name}`);
      await page.locator('main h1', { hasNotText: 'No such page.' }).waitFor();
    }
    await page.getByText('may not do what needs the right "admin"').waitFor();
    expect(await button(page, 'Create token').count()).toBe(0);
    expect(page.errors.filter((error) => !error.includes('403'))).toEqual([]);
  });
});
