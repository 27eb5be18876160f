import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { instancesOf, startMemberWith, startWith } from './registry.ts';

const path = '/services/billing?instance=billing-1';

const fleet = [
  ...instancesOf('billing', 2),
  ...instancesOf('orders', 1, { metadata: { dependencies: ['billing'] } }),
  ...instancesOf('web', 1, { metadata: { dependencies: ['orders'] } }),
];

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const focusedText = (page: Page) => page.evaluate('document.activeElement.textContent');

describeInBrowser('the actions on an instance', () => {
  it('drain with a reason, undrain, weigh and force a drain, by keyboard alone', async () => {
    await using registry = await startWith(fleet);
    const stored = async () => (await registry.getInstances('billing')).find(({ id }) => id === 'billing-1');
    await using page = await openUi(registry.url, { path });
    const dialog = page.getByRole('dialog');

    await button(page, 'Drain billing-1').press('Enter');
    await dialog.getByText('1 other instance stays up.').waitFor();
    await dialog.getByText('billing is needed by orders, and indirectly by 1 other service.').waitFor();
    await expectAccessible(page);
    await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'detached' });
    expect(await focusedText(page)).toBe('Drain billing-1');
    expect((await stored())?.draining).toBeUndefined();

    await page.keyboard.press('Enter');
    await dialog.waitFor();
    await page.keyboard.type('new <b>disk</b> & fan/2');
    await page.keyboard.press('Enter');
    await page.locator('.change', { hasText: '(new <b>disk</b> & fan/2)' }).waitFor();
    expect((await stored())?.draining).toBe(true);
    await expect.poll(() => focusedText(page)).toBe('Undrain billing-1');

    await page.keyboard.press('Enter');
    await dialog.getByRole('button', { name: 'Undrain' }).press('Enter');
    await expect.poll(() => focusedText(page)).toBe('Drain billing-1');
    expect((await stored())?.draining).toBeUndefined();

    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await dialog.getByLabel('Weight').fill('0');
    await page.keyboard.press('Enter');
    await dialog.getByLabel('Weight').fill('25');
    await dialog.getByText('20% of their requests. It gets 50% now.').waitFor();
    await page.keyboard.press('Enter');
    await expect.poll(async () => (await stored())?.weight).toBe(25);

    await registry.update({ name: 'billing', id: 'billing-1', metadata: { min_up: 'two' } });
    await page.getByText('billing-1: This min_up guards no drain').waitFor();
    await registry.update({ name: 'billing', id: 'billing-1', metadata: { min_up: 2 } });
    await page.getByText('Minimum 2.').waitFor();
    await button(page, 'Drain billing-1').press('Enter');
    await dialog.getByText('only billing-2 would remain. The registry will refuse this drain').waitFor();
    await button(page, 'Drain').press('Enter');
    await dialog.getByText('Counted: billing-2').waitFor();
    expect((await stored())?.draining).toBeUndefined();
    await dialog.getByLabel('Drain it below the minimum of 2').press('Space');
    await expectAccessible(page);
    await button(page, 'Force the drain').press('Enter');
    await page.locator('.change', { hasText: '(forced below min_up 2) by 127.0.0.1' }).waitFor();
    await headline(page, 'billing is below its minimum.').waitFor();
    expect(page.errors).toEqual([expect.stringContaining('409 (Conflict)')]);
  });

  it('deregister the last instance after a warning', async () => {
    await using registry = await startWith(fleet.slice(0, 1));
    await using page = await openUi(registry.url, { path, size: 'phone', theme: 'dark' });
    await button(page, 'Deregister billing-1').click();
    const dialog = page.getByRole('dialog', { name: 'Deregister billing-1?' });
    await dialog.getByText('This is the last instance of billing.').waitFor();
    await dialog.getByText("Manifest's clients, DNS and Consul's API will find no healthy instance.").waitFor();
    await dialog.getByText('it registers again').waitFor();
    await expectAccessible(page);
    await dialog.getByLabel('Reason').fill('machine #7 is gone');
    await button(page, 'Deregister').click();
    await headline(page, 'billing is ', 'It is not registered.').waitFor();
    await dialog.waitFor({ state: 'detached' });
    const { changes } = await registry.history({ services: ['billing'] });
    expect(changes[0]).toMatchObject({ type: 'deregistered', reason: 'machine #7 is gone' });
    expect(await page.evaluate('document.activeElement.closest("main") !== null')).toBe(true);
  });

  it('show a notice if the instance was removed during the confirmation', async () => {
    await using registry = await startWith(fleet.slice(0, 1));
    await using page = await openUi(registry.url, { path });
    await button(page, 'Drain billing-1').click();
    await registry.deregister({ name: 'billing', id: 'billing-1' });
    await headline(page, 'billing is ', 'It is not registered.').waitFor();
    await button(page, 'Drain').click();
    await page
      .getByRole('alert')
      .getByText('Nothing was changed, because billing-1 is no longer registered.')
      .waitFor();
  });

  it('are offered only for the services that the token may change, and the member refuses the others', async () => {
    await using member = await startMemberWith(fleet, { anonymous: 'read', 'auth-token': 'a-shared-token-for-tests' });
    const token = await member.createToken('shop', ['ord*']);
    await using page = await openUi(member.url, { path });
    await page.getByText('sign in with a token that may change billing.').waitFor();
    await button(page, 'Sign in').click();
    await page.getByLabel('Token', { exact: true }).fill(token);
    await page.keyboard.press('Enter');
    await page.getByText('The token "shop" may not change billing.').waitFor();
    expect(await page.locator('.instance-actions button').count()).toBe(0);

    await page.goto(`${member.url}/ui/#/services/orders?instance=orders-1`);
    await button(page, 'Drain orders-1').click();
    await button(page, 'Drain').click();
    await button(page, 'Undrain orders-1').waitFor();

    // A token can lose rights at any moment, so the page can offer an action that the member refuses.
    const outdated = { kind: 'token', name: 'shop', write: ['*'], admin: false, expires_at: null };
    await page.route('**/v1/whoami', (route) => route.fulfill({ json: outdated }));
    await page.goto(`${member.url}/ui/#${path}`);
    await button(page, 'Deregister billing-1').click();
    await button(page, 'Deregister').click();
    await page
      .getByRole('alert')
      .getByText('Nothing was changed. The token "shop" may not change this service.')
      .waitFor();
    expect(await member.client.getInstances('billing')).toHaveLength(2);
  });

  it('cannot be triggered by a page of another origin, although the registry needs no token', async () => {
    await using registry = await startWith(fleet);
    const before = await registry.history({});
    const site = createServer((_, response) =>
      response.setHeader('content-type', 'text/html').end('<title>Other</title>'),
    );
    await once(site.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void site.close());
    await using page = await openUi(registry.url);
    await page.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}/`);
    const instance = `${registry.url}/v1/services/billing/billing-1`;

    const outcomes = await page.evaluate(`(async () => {
      const json = { 'content-type': 'application/json' };
      const outcomeOf = (url, init) => fetch(url, init).then(({ type }) => type, () => 'blocked');
      const loaded = (frame) => new Promise((resolve) => frame.addEventListener('load', resolve, { once: true }));
      const outcomes = [
        await outcomeOf('${instance}', { method: 'DELETE' }),
        await outcomeOf('${instance}/maintenance', { method: 'PATCH', headers: json, body: '{"draining":true}' }),
        await outcomeOf('${instance}/maintenance', { method: 'PATCH', body: '{"weight":1}' }),
        await outcomeOf('${instance}/maintenance', { method: 'POST', mode: 'no-cors', body: '{"draining":true}' }),
      ];
      for (const action of ['${instance}?_method=DELETE', '${instance}/maintenance']) {
        const frame = document.body.appendChild(Object.assign(document.createElement('iframe'), { name: action }));
        const form = document.createElement('form');
        Object.assign(form, { action, method: 'post', enctype: 'text/plain', target: action });
        form.append(Object.assign(document.createElement('input'), { name: '{"draining":true,"reason":"', value: '"}' }));
        document.body.appendChild(form).submit();
        await loaded(frame);
      }
      const frame = Object.assign(document.createElement('iframe'), { id: 'ui', src: '${registry.url}/ui/#${path}' });
      await loaded(document.body.appendChild(frame));
      return outcomes;
    })()`);
    expect(outcomes).toEqual(['blocked', 'blocked', 'blocked', 'opaque']);
    // A framed UI would let the other page trick the user into a click.
    expect(await page.frameLocator('#ui').locator('#app').count()).toBe(0);
    expect((await registry.history({})).changes).toEqual(before.changes);
  });
});
