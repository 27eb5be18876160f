import { expect, it } from 'vitest';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf } from './registry.ts';
import { button, signIn, startGuarded } from './secured-ui.ts';

describeInBrowser('the rights of a signed-in token', () => {
  it('follow an update of the token without a reload', async () => {
    await using member = await startGuarded(instancesOf('billing', 2));
    await using page = await openUi(member.url, { path: '/services/billing?instance=billing-1' });
    await signIn(page, await member.create('team', { write: ['orders'] }));
    await page.getByText('The token "team" may not change billing.').waitFor();

    await member.update('team', { write: ['billing'] });
    await button(page, 'Drain billing-1').click();
    await member.update('team', { write: ['orders'] });
    await page.getByText('The token "team" may not change billing.').waitFor();
    expect(await page.getByRole('dialog').count()).toBe(0);

    await member.update('team', { read_services: ['billing'] });
    await page.getByRole('alert').getByText('This token may not read reports').waitFor();
    expect(await page.locator('body').textContent()).not.toContain('billing');
  });

  it('keep a draft through an update, and hide the keys that the token may no longer read', async () => {
    await using member = await startGuarded();
    for (const key of ['own/a', 'shared/a']) await member.must(adminToken, 'PUT', `kv/${key}`, 1);
    await using page = await openUi(member.url, { path: '/keys?key=own/a' });
    await signIn(page, await member.create('app', { write_keys: ['own/'], read_keys: ['shared/'] }));
    await button(page, 'Edit').click();
    await page.locator('textarea').fill('unsaved');
    await page.getByRole('link', { name: 'All keys' }).click();
    await headline(page, '2 folders').waitFor();

    await member.update('app', { read_keys: ['other/'] });
    await headline(page, '1 folder').waitFor();
    await page.goBack();
    expect(await page.locator('textarea').inputValue()).toBe('unsaved');
  });

  it('can all be given in the form for a new token', async () => {
    await using member = await startGuarded();
    await using page = await openUi(member.url, { path: '/tokens' });
    await signIn(page, adminToken);
    const create = async (name: string, right: string, fields: Readonly<Record<string, string>>) => {
      await page.getByLabel('Name', { exact: true }).fill(name);
      await page.getByLabel('Rights').selectOption(right);
      for (const [label, text] of Object.entries(fields)) await page.getByLabel(label).fill(text);
      await button(page, 'Create token').click();
      const token = String(await page.locator('.new-token code').textContent());
      await button(page, 'Done').click();
      const { kind: _kind, name: _name, expires_at: _expiry, ...rights } = await member.must(token, 'GET', 'whoami');
      return rights;
    };
    expect(await create('web', 'read', { 'Readable services': 'billing, shared-*', Environments: 'staging' })).toEqual({
      admin: false,
      write: [],
      read_services: ['billing', 'shared-*'],
      environments: ['staging'],
    });
    expect(await create('db-1', 'read', { Node: 'db-1' })).toEqual({ admin: false, write: [], node: 'db-1' });
    await page.getByLabel('Rights').selectOption('write');
    await page.getByRole('textbox', { name: 'Services', exact: true }).fill('pg');
    await expectAccessible(page);
    expect(await create('db-2', 'write', { Node: 'db-2', 'Readable services': 'etcd' })).toEqual({
      admin: false,
      write: ['pg'],
      read_services: ['etcd'],
      node: 'db-2',
    });
  });
});
