import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { screens } from '../harness/chromium.ts';
import { expectWithin } from '../harness/wait-for.ts';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, openUi } from './browser.ts';
import { startProxy } from './live-pages.ts';
import { instancesOf } from './registry.ts';
import { button, signIn, startGuarded } from './secured-ui.ts';

const stored = (page: Page) => page.evaluate('JSON.stringify([sessionStorage, localStorage])');

const warnsOfDraft = (page: Page) =>
  page.evaluate('!dispatchEvent(new Event("beforeunload", { cancelable: true }))') as Promise<boolean>;

describeInBrowser('a sign-out', () => {
  it('forgets drafts, even if the next token has the same name', async () => {
    await using member = await startGuarded();
    await member.must(adminToken, 'PUT', 'kv/password', 1);
    await using page = await openUi(member.url, { path: '/keys?key=password' });
    await signIn(page, await member.create('on-call', { write_keys: [''] }));
    await button(page, 'Edit').click();
    await page.locator('textarea').fill('a secret');
    expect(await warnsOfDraft(page)).toBe(true);
    await button(page, 'Sign out').click();
    await page.getByRole('heading', { name: 'Sign in to Manifest' }).waitFor();
    expect(await warnsOfDraft(page)).toBe(false);
    expect(await stored(page)).not.toContain('on-call');

    await member.must(adminToken, 'DELETE', 'tokens/on-call');
    await signIn(page, await member.create('on-call', { write_keys: [''] }));
    await button(page, 'Edit').click();
    expect(await page.locator('textarea').inputValue()).toBe('1');
  });

  it('works in every window size while no member responds, and leaves no data behind', async () => {
    await using member = await startGuarded(instancesOf('billing', 1));
    await using page = await openUi(member.url, { path: '/services' });
    await signIn(page, adminToken);
    await page.getByRole('link', { name: 'billing' }).first().waitFor();
    await member[Symbol.asyncDispose]();
    await page.getByText('This browser reaches no member.').waitFor();
    for (const width of [screens.desktop.width, 1100, 961, 900, 721, 600, screens.phone.width, 360]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await button(page, 'Sign out').isVisible(), `at ${width} pixels`).toBe(true);
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    }
    await button(page, 'Sign out').click();
    await page.getByText('This browser reaches no member.').waitFor();
    expect(await page.locator('body').textContent()).not.toContain('billing');
    expect(await stored(page)).not.toContain(adminToken);
  });

  it('signs out the other tabs of that token, also one that is loaded later, and no tab of another token', async () => {
    await using member = await startGuarded(instancesOf('billing', 1));
    const [own, other] = [await member.create('own', {}), await member.create('other', {})];
    await using page = await openUi(member.url, { path: '/services' });
    await signIn(page, own);
    const openTab = async (token: string) => {
      const tab = await page.context().newPage();
      await tab.goto(page.url());
      await signIn(tab, token);
      await tab.getByRole('link', { name: 'billing' }).first().waitFor();
      return tab;
    };
    const [open, away, ofOther] = [await openTab(own), await openTab(own), await openTab(other)];
    // A tab keeps its `sessionStorage` while it shows another page, and after the browser has discarded it.
    await away.goto(`${member.url}/livez`);
    await button(page, 'Sign out').click();
    await away.goto(page.url());
    for (const tab of [open, away]) {
      await tab.getByRole('heading', { name: 'Sign in to Manifest' }).waitFor();
      expect(await stored(tab)).not.toContain(own);
    }
    await member.must(adminToken, 'POST', 'services', instancesOf('orders', 1)[0]);
    await ofOther.getByRole('link', { name: 'orders' }).first().waitFor();
  });

  it('ends the requests that the shared worker has sent with the token', async () => {
    await using member = await startGuarded(instancesOf('billing', 1));
    using proxy = await startProxy(member.url);
    await using page = await openUi(proxy.url, { path: '/services' });
    await signIn(page, adminToken);
    await page.getByRole('link', { name: 'billing' }).first().waitFor();
    // The proxy never responds to the next long poll, so only the browser can end that request.
    proxy.holdsLongPolls = true;
    await member.must(adminToken, 'POST', 'services', instancesOf('orders', 1)[0]);
    await expect.poll(() => proxy.held.size).toBe(1);
    await button(page, 'Sign out').click();
    await page.getByRole('heading', { name: 'Sign in to Manifest' }).waitFor();
    // The feed itself gives up a long poll after more than 10 s.
    await expectWithin(8_000, () => expect(proxy.held.size).toBe(0));
  });
});
