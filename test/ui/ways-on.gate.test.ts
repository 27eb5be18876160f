import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startMemberWith, startWith } from './registry.ts';

const headers = { authorization: `Bearer ${adminToken}`, 'content-type': 'application/json' };

const put = (url: string, path: string, body: BodyInit) => fetch(`${url}/v1/${path}`, { method: 'PUT', headers, body });
const read = (url: string, path: string) => fetch(`${url}/v1/${path}`, { headers });
const bytesAt = async (url: string, key: string) => Buffer.from(await (await read(url, `kv/${key}?raw`)).arrayBuffer());
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const valueField = (page: Page) => page.getByRole('textbox', { name: /^Value/ });

async function lockKey(url: string, key: string): Promise<string> {
  const { ID } = (await (await put(url, 'session/create', '{"Name":"vault","TTL":"1h"}')).json()) as { ID: string };
  await put(url, `kv/${key}?acquire=${ID}`, 'vault-1');
  return ID;
}

async function signIn(page: Page, token: string): Promise<void> {
  await button(page, 'Sign in').click();
  await page.getByLabel('Token', { exact: true }).fill(token);
  await button(page, 'Sign in').click();
}

describeInBrowser('a task in the web UI', () => {
  it('creates a binary value, and never takes typed text for base64', async () => {
    await using member = await startMemberWith([]);
    await using page = await openUi(member.url, { path: '/keys?new=true' });
    await page.getByLabel('Name').fill('blob');
    await page.getByRole('radio', { name: 'Base64' }).check();
    await valueField(page).fill('some text');
    await button(page, 'Create key').click();
    await page.getByText('The text is not base64').waitFor();
    await valueField(page).fill('AP8=');
    await button(page, 'Create key').click();
    await button(page, 'Edit').click();
    expect(await bytesAt(member.url, 'blob')).toEqual(Buffer.from([0, 255]));

    // This word is valid base64 too.
    await valueField(page).fill('password');
    await button(page, 'Save').click();
    await page.getByRole('alert').getByText('Choose Text or Base64').waitFor();
    await expectAccessible(page);
    await page.getByRole('radio', { name: 'Text' }).check();
    await button(page, 'Save').click();
    await button(page, 'Edit').waitFor();
    expect(String(await bytesAt(member.url, 'blob'))).toBe('password');
  });

  it('deletes a folder, but no key that is locked or that the user has not seen counted', async () => {
    await using member = await startMemberWith([]);
    const { url } = member;
    for (const key of ['app/a', 'app/deep/b', 'apple']) await put(url, `kv/${key}`, 'value');
    await using page = await openUi(url, { path: '/keys?folder=app' });
    const dialog = page.getByRole('dialog');
    await button(page, 'Delete folder').click();
    await dialog.getByText('This deletes 2 keys').waitFor();
    const session = await lockKey(url, 'app/deep/leader');
    await button(page, 'Delete').click();
    await dialog.getByRole('alert').getByText('Nothing was changed. Somebody has changed').waitFor();
    await dialog.getByText('This deletes 3 keys').waitFor();
    await button(page, 'Delete').click();
    await dialog.getByRole('alert').getByText('Nothing was changed. A session has locked app/deep/leader').waitFor();
    await expectAccessible(page);
    await put(url, `session/destroy/${session}`, '');
    await button(page, 'Cancel').click();
    await button(page, 'Delete folder').click();
    await dialog.getByText('This deletes 3 keys').waitFor();
    await button(page, 'Delete').click();
    await headline(page, /^1 key /).waitFor();
    expect(await (await read(url, 'kv/?keys')).json()).toEqual(['apple']);
    expect(await button(page, 'Delete folder').count()).toBe(0);
  });

  it("ends the session of a locked key with a token that may write only that key's folder", async () => {
    await using member = await startMemberWith([], { anonymous: 'read' });
    const { url } = member;
    await lockKey(url, 'app/leader');
    const body = JSON.stringify({ name: 'app', write_keys: ['app/'] });
    const { token } = (await (await fetch(`${url}/v1/tokens`, { method: 'POST', headers, body })).json()) as {
      token: string;
    };
    await using page = await openUi(url, { path: '/keys?key=app/leader' });
    await signIn(page, token);
    await page.getByRole('link', { name: 'end its session' }).click();
    await page.getByRole('button', { name: 'End vault' }).click();
    await button(page, 'End session').click();
    await page.getByText('This session has ended.').waitFor();
  });

  it('leads from "Find out why" to the explanation, and sets the expected number of a new service', async () => {
    await using registry = await startWith(instancesOf('billing', 2));
    await registry.deregister({ name: 'billing', id: 'billing-1', reason: 'exit code 7' });
    await using page = await openUi(registry.url);
    await page.getByRole('link', { name: /^Find out why ?: billing$/ }).click();
    await page.locator('.why', { hasText: 'exit code 7' }).waitFor();
    await button(page, 'Set expected number').click();
    await page.getByLabel('Instances that should serve').fill('1');
    await button(page, 'Set number').click();
    await headline(page, 'billing is up.').waitFor();
  });

  it.each(['tokens', 'audit'])('names the cause and a way on if the page %s cannot be read', async (name) => {
    await using member = await startMemberWith([], { anonymous: 'read' });
    await using page = await openUi(member.url);
    await signIn(page, adminToken);
    await page.route(`**/v1/${name}*`, (route) => route.abort());
    await page.getByRole('link', { name: new RegExp(`^${name}$`, 'i') }).click();
    const advice = `The member at ${member.url} did not respond. Check that it runs and that this browser can reach it`;
    await page.getByRole('alert').getByText(advice).waitFor();
    await page.unrouteAll();
    await button(page, 'Refresh').click();
    await page.getByRole('heading', { name: /^(0 tokens|Audit)$/ }).waitFor();
  });

  it('returns from the manual', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url, { size: 'phone' });
    await page.goto(`${registry.url}/manual/internals/testing.html`);
    await page.getByRole('banner').getByRole('link', { name: 'Web UI' }).click();
    await headline(page, 'All services are up.').waitFor();
  });

  it('keeps the secret in an address, which the page shows as hidden', async () => {
    const interfaces = { MCP: 'https://app:s3cret@10.0.0.1/mcp' };
    await using registry = await startWith(instancesOf('db', 1).map((each) => ({ ...each, interfaces })));
    await using page = await openUi(registry.url, { path: '/services/db?instance=db-1' });
    await page.locator('dd', { hasText: 'https://app:(hidden)@10.0.0.1/mcp' }).waitFor();
    const sent: unknown[] = [];
    page.on('request', (request) => request.method() !== 'GET' && sent.push(request.postDataJSON()));
    for (const action of ['Set weight', 'Drain']) {
      await page.getByRole('button', { name: action }).click();
      await page.getByRole('dialog').getByRole('button', { name: action }).click();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    }
    expect(sent).toEqual([{ weight: 100 }, { draining: true }]);
    await page.getByRole('tab', { name: 'MCP' }).click();
    expect(await page.locator('pre').textContent()).toContain('"url": "https://10.0.0.1/mcp"');
  });
});
