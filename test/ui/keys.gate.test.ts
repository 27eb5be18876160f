import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { startMemberWith } from './registry.ts';

const headers = { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' };

async function transact(url: string, ...steps: readonly string[]): Promise<string> {
  const body = `[${steps.map((step) => `{"KV":${step}}`)}]`;
  return (await fetch(`${url}/v1/txn`, { method: 'PUT', headers, body })).text();
}

const set = (key: string, value: string | Buffer, flags = '0') =>
  `{"Verb":"set","Key":${JSON.stringify(key)},"Value":"${Buffer.from(value).toString('base64')}","Flags":${flags}}`;

const get = (Key: string) => JSON.stringify({ Verb: 'get', Key });

async function storedAt(url: string, key: string): Promise<Buffer | null> {
  const { Results } = JSON.parse(await transact(url, get(key)));
  return Results && Buffer.from(Results[0].KV.Value ?? '', 'base64');
}

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const link = (page: Page, name: string) => page.getByRole('link', { name, exact: true });
const valueField = (page: Page) => page.getByRole('textbox', { name: /^Value/ });

describeInBrowser('the page Keys', () => {
  it('browses to a key that no URL can hold, and changes only the edited text', async () => {
    await using member = await startMemberWith([]);
    const { url } = member;
    const [key, flags] = ['App %2F?#//../"Flags":1', '18446744073709551615'];
    await transact(url, set(key, '\uFEFF<img src=x>\r\nb\r\n', flags), set('binary', Buffer.from([0, 255])));
    for (const batch of ['a', 'b'])
      await transact(url, ...Array.from({ length: 60 }, (_, i) => set(`many/${batch}${i}`, '')));
    await using page = await openUi(url, { path: '/keys?folder=many' });
    await headline(page, '120 keys in many/').waitFor();
    await button(page, 'Next page').click();
    await page.getByText('101 to 120 of 120').waitFor();
    await page.getByLabel('Filter this folder').fill('A59');
    await link(page, 'a59').waitFor();
    await expectAccessible(page);

    await link(page, 'All keys').click();
    for (const name of ['App %2F?#/', '/', '../', '"Flags":1'])
      await page.locator('.names').getByRole('link', { name, exact: true }).click();
    await page.locator('pre', { hasText: '<img src=x>' }).waitFor();
    await button(page, 'Edit').click();
    await valueField(page).press('Control+End');
    await page.keyboard.type('c\n');
    await button(page, 'Save').click();
    await button(page, 'Edit').waitFor();
    expect(String(await storedAt(url, key))).toBe('\uFEFF<img src=x>\r\nb\r\nc\r\n');
    expect(await transact(url, get(key))).toContain(`"Flags":${flags},`);

    await link(page, 'All keys').click();
    await link(page, 'binary').click();
    await button(page, 'Edit').click();
    await page.getByRole('radio', { name: 'Base64' }).check();
    await valueField(page).fill('not base64!');
    await button(page, 'Save').click();
    await page.getByText('The text is not base64').waitFor();
    await valueField(page).fill('AP/+');
    await button(page, 'Save').click();
    await page.locator('pre', { hasText: 'AP/+' }).waitFor();
    expect(await storedAt(url, 'binary')).toEqual(Buffer.from([0, 255, 254]));
    expect(page.errors).toEqual([]);
  });

  it("loses nobody's text when a creation, an edit or a deletion meets another change", async () => {
    await using member = await startMemberWith([]);
    const { url } = member;
    await transact(url, set('taken', 'first'));
    await using page = await openUi(url, { path: '/keys', size: 'phone', theme: 'dark' });
    await link(page, 'New key').click();
    await page.getByLabel('Name').fill('taken');
    await valueField(page).fill('blue');
    await button(page, 'Create key').click();
    await page.getByText('this key exists already').waitFor();
    expect(String(await storedAt(url, 'taken'))).toBe('first');
    await page.getByLabel('Name').fill('web/colour');
    await button(page, 'Create key').click();

    await button(page, 'Edit').click();
    await valueField(page).fill('mine');
    await link(page, 'web/').click();
    await link(page, 'colour').click();
    await transact(url, set('web/colour', 'theirs', '7'));
    await button(page, 'Save').click();
    await page.locator('.stored', { hasText: 'theirs' }).waitFor();
    expect(await valueField(page).inputValue()).toBe('mine');
    expect(String(await storedAt(url, 'web/colour'))).toBe('theirs');
    await expectAccessible(page);
    await button(page, 'Replace the stored value').click();
    await headline(page, '4 bytes', 'flags 7').waitFor();

    const confirm = page.getByRole('dialog').getByRole('button', { name: 'Delete' });
    await button(page, 'Delete').click();
    await transact(url, set('web/colour', 'newer'));
    await confirm.click();
    await page.getByText('Nothing was changed. Somebody has changed this key.').waitFor();
    await button(page, 'Cancel').click();
    await page.locator('pre', { hasText: 'newer' }).waitFor();
    await button(page, 'Delete').click();
    await confirm.click();
    await headline(page, 'No keys in web/').waitFor();
    expect(await storedAt(url, 'web/colour')).toBeNull();
  });

  it("offers only what the caller's rights allow", async () => {
    await using member = await startMemberWith([], { anonymous: 'read' });
    const { url } = member;
    await transact(url, ...['own/a', 'shared/a', 'secret/a'].map((key) => set(key, 'value')));
    const body = JSON.stringify({ name: 'app', write_keys: ['own/'], read_keys: ['shared/'] });
    const created = await fetch(`${url}/v1/tokens`, { method: 'POST', headers, body });
    await using page = await openUi(url, { path: '/keys' });
    await headline(page, 'Sign in to see keys.').waitFor();
    await button(page, 'Sign in').click();
    await page.getByLabel('Token', { exact: true }).fill(((await created.json()) as { token: string }).token);
    await button(page, 'Sign in').click();
    await headline(page, '2 folders', 'only the keys that start with "own/" or "shared/"').waitFor();
    await link(page, 'shared/').click();
    await link(page, 'a').waitFor();
    expect(await link(page, 'New key').count()).toBe(0);
    await link(page, 'a').click();
    await page.getByText('The token "app" may not change this key.').waitFor();
    expect(await button(page, 'Edit').count()).toBe(0);
    await page.goto(`${url}/ui/#/keys?key=secret/a`);
    await headline(page, 'may not read this key').waitFor();
    await page.goto(`${url}/ui/#/keys?key=own/a`);
    await button(page, 'Edit').click();
    await valueField(page).fill('changed');
    await button(page, 'Save').click();
    await page.locator('pre', { hasText: 'changed' }).waitFor();
  });
});
