import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { adminToken, ca, instanceOf, startSecured, temporaryDirectory } from '../server/security/secured.ts';
import { closeBrowser, describeInBrowser, expectAccessible, openUi } from './browser.ts';

/** Debian has it in libnss3-tools. */
const hasCertutil = !spawnSync('certutil').error;

/** Imports the CA as a user does on Linux. A browser reads it only when it starts. */
async function trustCa(): Promise<void> {
  await closeBrowser();
  const home = temporaryDirectory();
  const database = join(home.path, '.pki/nssdb');
  mkdirSync(database, { recursive: true });
  execFileSync('certutil', ['-d', `sql:${database}`, '-N', '--empty-password']);
  execFileSync('certutil', ['-d', `sql:${database}`, '-A', '-a', '-n', 'manifest', '-t', 'C,,'], { input: ca });
  vi.stubEnv('HOME', home.path);
  onTestFinished(async () => {
    await closeBrowser();
    vi.unstubAllEnvs();
    home.remove();
  });
}

describeInBrowser('the web UI of a secure registry', () => {
  it.runIf(hasCertutil)(
    'leads to TLS, signs in, manages tokens, and shows nothing once its token is deleted',
    async () => {
      await trustCa();
      const member = await startSecured();
      onTestFinished(() => member.stop());
      await member.member.registry.register(instanceOf('billing'));
      await using page = await openUi(member.url.replace('https', 'http'), { path: '/services' });
      const signIn = async (token: string) => {
        await page.getByLabel('Token', { exact: true }).fill(token);
        await page.getByRole('button', { name: 'Sign in' }).click();
      };
      await page.getByText('can pose as any website').waitFor();
      await page.getByRole('link', { name: 'Continue at https://' }).click();
      await signIn('wrong');
      await page.getByText('The token is wrong').waitFor();
      await expectAccessible(page);
      await signIn(await member.create('limited', { read_services: ['billing'] }));
      await page.getByText('This token may not read reports').waitFor();
      await member.remove('limited');
      await signIn(adminToken);
      await page.getByRole('link', { name: 'billing' }).first().waitFor();

      await page.getByRole('link', { name: 'Tokens' }).click();
      for (const name of ['unused', 'reader']) {
        if (name === 'reader') await page.getByRole('button', { name: 'Done' }).click();
        await page.getByLabel('Name').fill(name);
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
      await signIn(token);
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
