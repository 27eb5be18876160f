/** Checks that forms store what the user sees, and that each offer of a secured registry leads somewhere. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { button, type Guarded, signIn, startGuarded } from './secured-ui.ts';

let member: Guarded;
const headers = { authorization: `Bearer ${adminToken}` };
const store = (key: string, body: string | Uint8Array<ArrayBuffer>) =>
  fetch(`${member.url}/v1/kv/${encodeURIComponent(key)}`, { method: 'PUT', headers, body });
const stored = async (key: string) => (await fetch(`${member.url}/v1/kv/${key}?raw`, { headers })).text();

async function openAs(token: string, path: string) {
  const page = await openUi(member.url, { path });
  await signIn(page, token);
  await button(page, 'Sign out').waitFor();
  return Object.assign(page, {
    value: page.getByRole('textbox', { name: /^Value/ }),
    format: (name: string) => page.getByRole('radio', { name }),
    open: (other: string) => page.goto(`${member.url}/ui/#${other}`),
    alert: (hasText: string | RegExp) => page.getByRole('alert').filter({ hasText }).waitFor(),
  });
}

describeInBrowser('a secured registry', () => {
  beforeAll(async () => {
    member = await startGuarded();
  });
  afterAll(() => member[Symbol.asyncDispose]());

  it('converts a value between Text and Base64, and takes a text that is typed over a binary value', async () => {
    await Promise.all([
      store('word', 'password'),
      store('mixed', 'a\r\nb\nc\r'),
      store('binary', Uint8Array.of(0, 255)),
    ]);
    await using page = await openAs(adminToken, '/keys?key=word');
    const save = async () => {
      await button(page, 'Save').click();
      await button(page, 'Edit').waitFor();
    };
    await button(page, 'Edit').click();
    for (const [format, text] of [
      ['Base64', 'cGFzc3dvcmQ='],
      ['Text', 'password'],
      ['Base64', 'cGFzc3dvcmQ='],
    ] as const) {
      await page.format(format).click();
      await expect.poll(() => page.value.inputValue()).toBe(text);
    }
    await save();

    await page.open('/keys?key=mixed');
    await headline(page, 'mixed').waitFor();
    await button(page, 'Edit').click();
    await page.format('Text').click();
    await page.alert('A text field cannot keep this value.');
    expect(await page.format('Text').isChecked()).toBe(false);
    await save();

    await page.open('/keys?key=binary');
    await headline(page, 'binary').waitFor();
    await button(page, 'Edit').click();
    await page.value.fill('password');
    await page.format('Text').click();
    await save();
    expect(await Promise.all(['word', 'mixed', 'binary'].map(stored))).toEqual(['password', 'a\r\nb\nc\r', 'password']);
  });

  it('shows a reader a space at the end of a key, no form for a new key, and no advice to refresh', async () => {
    await Promise.all([store('twins/a', '1'), store('twins/a ', '2')]);
    await using page = await openAs(await member.create('reader', { read_keys: [''] }), '/keys?folder=twins&new=true');
    await page.getByText('You may not create a key in this folder.').waitFor();
    await expect.poll(() => page.locator('.names a').allTextContents()).toEqual(['a', 'a␣']);
    for (const name of ['tokens', 'audit']) {
      await page.open(`/${name}`);
      await page.getByRole('heading', { name: `The ${name} cannot be read.` }).waitFor();
      expect(await page.locator('main').textContent()).toMatch(/needs the right "admin".*Use another token\.$/);
    }
  });

  it('tells a person whose token was deleted what to do, and keeps the edit for a new token of that name', async () => {
    const create = () => member.create('editor', { write_keys: [''] });
    await using page = await openAs(await create(), '/keys?new=true');
    await page.value.fill('unsaved');
    const asked = page.waitForResponse(
      (response) => response.url().endsWith('/whoami') && !response.request().headers().authorization,
    );
    await member.must(adminToken, 'DELETE', 'tokens/editor');
    await page.alert(/^The token was deleted, or is from another cluster. Ask an admin for a new one.$/);
    await (await asked).finished();
    expect(await page.getByRole('button').allTextContents()).toEqual(['Sign in']);
    await signIn(page, await create());
    expect(await page.value.inputValue()).toBe('unsaved');
    await button(page, 'Sign out').click();
    await signIn(page, await member.create('other', { write_keys: [''] }));
    expect(await page.value.inputValue()).toBe('');
  });

  it('refuses a token in the words of its form', async () => {
    await using page = await openAs(adminToken, '/tokens');
    await page.getByLabel('Name', { exact: true }).fill('new');
    await page.getByLabel('Environments').fill('stagign');
    await button(page, 'Create token').click();
    await page.alert(/^The field "Environments" is not valid.*staging/);
    await page.getByRole('combobox', { name: /^Keys/ }).selectOption('some');
    await button(page, 'Create token').click();
    await page.alert('Enter a prefix to read or to write');
  });

  it('refuses a limit without an effect from any caller, but lets an update take a right away', async () => {
    const statusOf = async (method: 'POST' | 'PATCH', body: object) =>
      (await member.send(adminToken, method, method === 'POST' ? 'tokens' : 'tokens/ci', body)).status;
    for (const rights of [{ environments: ['staging'] }, { sources: ['a'] }])
      expect(await statusOf('POST', { name: 'idle', ...rights })).toBe(400);
    await member.create('ci', { write: ['*'], environments: ['staging'] });
    expect(await statusOf('PATCH', { write: null })).toBe(200);
    expect(await statusOf('PATCH', { environments: ['development'] })).toBe(400);
  });

  it('names in the audit the target of a refusal, unless the caller has no valid token', async () => {
    for (const token of [await member.create('curious', {}), 'wrong']) {
      await member.send(token, 'POST', 'tokens', { name: 'mine', admin: true });
      await member.send(token, 'POST', 'locks/nightly/revoke', {});
    }
    const refusals = async () => {
      const { entries } = await member.must(adminToken, 'GET', 'audit');
      return entries.filter(
        ({ operation, result }: Record<string, string>) =>
          result === 'refused' && /create|revoke/.test(operation ?? ''),
      );
    };
    await expect.poll(refusals).toHaveLength(4);
    await using page = await openAs(adminToken, '/audit');
    for (const name of ['curious create-token mine', 'curious revoke-lock nightly', 'unknown token create-token'])
      await page.getByRole('row', { name: `${name} refused` }).waitFor();
  });
});
