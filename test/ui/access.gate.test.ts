import { expect, it, onTestFinished } from 'vitest';
import { adminToken, instanceOf, startSecured } from '../server/security/secured.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { hasCertutil, signIn, trustCa } from './secured-ui.ts';

describeInBrowser('the web UI of a secure registry', () => {
  it.runIf(hasCertutil)(
    'leads to TLS, signs in, manages tokens, and shows nothing once its token is deleted',
    async () => {
      await trustCa();
      const member = await startSecured();
      onTestFinished(() => member.stop());
      await member.member.registry.register(instanceOf('billing'));
      await using page = await openUi(member.url.replace('https', 'http'), { path: '/services' });
      await page.getByText('can pose as any website').waitFor();
      await page.getByRole('link', { name: 'Continue at https://' }).click();
      await signIn(page, 'wrong');
      await page.getByText('The token is wrong').waitFor();
      await expectAccessible(page);
      await signIn(page, await member.create('limited', { read_services: ['billing'] }));
      await page.getByText('This token may not read reports').waitFor();
      await member.remove('limited');
      await signIn(page, adminToken);
      await page.getByRole('link', { name: 'billing' }).first().waitFor();

      await page.getByRole('link', { name: 'Tokens' }).click();
      for (const name of ['unused', 'reader']) {
        if (name === 'reader') await page.getByRole('button', { name: 'Done' }).click();
        await page.getByLabel('Name', { exact: true }).fill(name);
        await page.getByRole('button', { name: 'Create token' }).click();
        await page.getByRole('cell', { name, exact: true }).waitFor();
      }
      const token = String(await page.locator('.new-token code').textContent());
      await expectAccessible(page);
      page.once('dialog', (dialog) => dialog.accept());
      await page.getByRole('button', { name: 'Delete unused' }).click();
      await page.getByRole('heading', { name: '1 token' }).waitFor();

      await page.getByRole('link', { name: 'Services' }).first().click();
      await page.getByRole('button', { name: 'Sign out' }).click();
      await signIn(page, token);
      await page.getByRole('link', { name: 'billing' }).first().waitFor();
      await page.reload();
      await member.member.registry.register(instanceOf('orders'));
      await page.getByRole('link', { name: 'orders' }).first().waitFor();
      expect(await page.getByRole('link', { name: 'Tokens' }).count()).toBe(0);
      await page.getByRole('link', { name: 'orders' }).first().click();
      await page.getByText('curl -H "Authorization: Bearer $MANIFEST_AUTH_TOKEN" -s ').waitFor();
      expect(page.url() + (await page.content())).not.toContain(token);

      await member.remove('reader');
      await page.getByText('The token was deleted').waitFor();
      expect(await page.locator('body').textContent()).not.toContain('billing');
    },
  );
});
