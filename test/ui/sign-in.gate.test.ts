import { createServer, request } from 'node:http';
import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import { freePorts } from '../harness/cluster.ts';
import { waitFor } from '../harness/wait-for.ts';
import { adminToken } from '../server/security/secured.ts';
import { clientSecret, listen, startMemberFor, startProvider } from '../server/sign-in/provider.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { instancesOf } from './registry.ts';
import { button, hasCertutil, signIn, trustCa } from './secured-ui.ts';

const prefix = '/registry';
const billing = '/services/billing?instance=billing-1';

const expiredToken = {
  error: 'unauthorized',
  message: 'The token expired.',
  request_id: 'r',
  retryable: false,
  details: { problem: 'token_expired' },
};

/** Starts a provider, and a member with two instances behind a reverse proxy that serves it under a path prefix. */
async function setUp() {
  const [port = 0] = await freePorts(1);
  const url = `http://127.0.0.1:${port}${prefix}`;
  const provider = await startProvider(url);
  const { member, url: memberUrl } = await startMemberFor({ issuer: provider.issuer });
  const proxy = createServer((incoming, outgoing) => {
    const { method, headers, url: path = '' } = incoming;
    const forwarded = request(memberUrl + path.slice(prefix.length), { method, headers }, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
    );
    incoming.pipe(forwarded).on('error', () => outgoing.destroy());
    outgoing.on('close', () => forwarded.destroy());
  });
  await listen(proxy, port);
  for (const [i, instance] of instancesOf('billing', 2).entries()) {
    const body = { ...instance, metadata: { environment: ['production', 'staging'][i] } };
    // A busy machine can pause the member, which then rejects the requests that were waiting.
    await waitFor(() => member.registry.register(body), { what: 'the registration' });
  }
  const isDraining = async () =>
    (await member.registry.getInstances('billing', {})).value.some((each) => each.draining);
  return { url, provider, isDraining };
}

async function signInAs(page: Page, account: string, answer = 'Allow'): Promise<void> {
  await page.getByRole('button', { name: 'Continue with 127.0.0.1' }).click();
  await page.getByLabel('Account').fill(account);
  await button(page, answer).click();
}

describeInBrowser('the sign-in through an OpenID provider', () => {
  it('lets each group change only its own service and environment', async () => {
    const { url, isDraining } = await setUp();
    await using page = await openUi(url, { path: billing });
    await page.getByRole('button', { name: 'Continue with' }).waitFor();
    await expectAccessible(page);

    await signInAs(page, 'orderer');
    await page.getByText('Your account "orderer@example.com" may not change billing.').waitFor();
    expect(page.url()).toBe(`${url}/ui/#${billing}`);
    const stored = String(await page.evaluate('Object.values(sessionStorage).join()'));
    expect(stored).not.toContain(clientSecret);
    const refusal = await fetch(`${url}/v1/services/billing/billing-1/maintenance`, {
      method: 'PATCH',
      headers: { authorization: `Bearer ${/"token":"([^"]+)/.exec(stored)?.[1]}`, 'content-type': 'application/json' },
      body: '{"draining":true}',
    });
    expect(refusal.status).toBe(403);
    expect(await isDraining()).toBe(false);

    await button(page, 'Sign out').click();
    await signInAs(page, 'tester');
    await page.getByText('may not change instances of billing in the environment production.').waitFor();
    await page.goto(`${url}/ui/#/services/billing?instance=billing-2`);
    await button(page, 'Drain billing-2').waitFor();

    await page.goto(`${url}/ui/#${billing}`);
    await button(page, 'Sign out').click();
    await signInAs(page, 'biller');
    await button(page, 'Drain billing-1').click();
    await button(page, 'Drain').click();
    await button(page, 'Undrain billing-1').waitFor();
    expect(await isDraining()).toBe(true);
    expect(await page.getByRole('link', { name: 'Audit' }).count()).toBe(0);
  });

  it('lets an admin create a limited token, and names that person in the audit', async () => {
    const { url } = await setUp();
    await using page = await openUi(url, { path: '/tokens' });
    await signInAs(page, 'operator');
    await page.getByLabel('Name').fill('staging-deploy');
    await page.getByLabel('Rights').selectOption('write');
    await page.getByRole('textbox', { name: 'Services', exact: true }).fill('billing');
    await page.getByLabel('Environments').fill('staging, development');
    await page.getByLabel('May download backups').check();
    await page.getByRole('combobox', { name: /^Keys/ }).selectOption('some');
    await page.getByLabel('Prefixes to write').fill('a, b/\n\n c/ ');
    await button(page, 'Create token').click();
    await page.getByRole('cell', { name: /billing.*staging.*backup; write keys "a, b\/", "c\/"$/ }).waitFor();

    await page.getByRole('link', { name: 'Audit' }).click();
    await page.getByRole('row', { name: /operator@example.com create-token staging-deploy done/ }).waitFor();
    await expectAccessible(page);
    for (const width of [360, 721, 861, 961, 1081, 1141, 1241, 1321, 1401]) {
      await page.setViewportSize({ width, height: 700 });
      expect.soft(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
    }
  });

  it.runIf(hasCertutil)('works with TLS, and ends in all tabs of the account at a sign-out', async () => {
    await trustCa();
    const [port = 0] = await freePorts(1);
    const url = `https://127.0.0.1:${port}`;
    const { issuer } = await startProvider(url);
    const { member } = await startMemberFor({ issuer }, { secure: 'true', 'rest-port': String(port) });
    for (const instance of instancesOf('billing', 1)) await member.registry.register(instance);
    await using page = await openUi(url, { path: billing });
    await signInAs(page, 'biller');
    await button(page, 'Drain billing-1').waitFor();

    // The provider knows the browser, so the second tab gets a token of its own without a question.
    const tab = await page.context().newPage();
    await tab.goto(page.url());
    await tab.getByRole('button', { name: 'Continue with 127.0.0.1' }).click();
    await button(tab, 'Drain billing-1').waitFor();

    await button(page, 'Sign out').click();
    await signInAs(tab, 'orderer');
    await tab.getByText('Your account "orderer@example.com" may not change billing.').waitFor();
    await page.getByRole('heading', { name: 'Sign in to Manifest' }).waitFor();
  });

  it('keeps an edit whose session has expired for the same person, and for nobody else', async () => {
    const { url } = await setUp();
    await using page = await openUi(url, { path: '/keys?new=true' });
    const value = page.getByRole('textbox', { name: /^Value/ });
    const expire = async () => {
      await page.route('**/v1/whoami', (route) => route.fulfill({ status: 401, json: expiredToken }), { times: 1 });
      await page.getByText('Your session has expired.').waitFor();
    };
    await signInAs(page, 'operator');
    await page.getByLabel('Name').fill('colour');
    await value.fill('blue');
    await expire();
    // The provider still knows the browser, and asks nothing.
    await page.getByRole('button', { name: 'Continue with 127.0.0.1' }).click();
    await expect.poll(() => value.inputValue()).toBe('blue');
    expect(await page.evaluate('Object.values(sessionStorage).join()')).not.toContain('blue');

    await expire();
    await signIn(page, adminToken);
    await page.getByRole('heading', { name: 'New key' }).waitFor();
    expect(await value.inputValue()).toBe('');
  });

  it('explains each failure, and offers to sign in again', async () => {
    const { url, provider } = await setUp();
    await using page = await openUi(url, { path: billing });
    const alert = (text: string | RegExp) => page.getByRole('alert').filter({ hasText: text }).waitFor();
    await signInAs(page, 'biller', 'Deny');
    await alert('(access_denied). Sign in again and give your consent');
    await signInAs(page, 'visitor');
    await alert(/visitor@example.com.*no rule|no rule.*visitor@example.com/);
    await signInAs(page, 'joiner');
    await alert('It probably lists too many groups.');
    await signInAs(page, 'brief');
    await alert('Your session has expired. Sign in again.');
    expect(page.url()).toBe(`${url}/ui/#${billing}`);

    await page.goto(`${url}/ui/?code=foreign&state=foreign`);
    await alert('This tab did not start that sign-in');
    expect(page.url()).toBe(`${url}/ui/`);

    provider.stop();
    // The member keeps the configuration of the provider for a moment.
    const body = JSON.stringify({ issuer: provider.issuer, client_id: 'manifest', redirect_uri: `${url}/ui/` });
    const start = () =>
      fetch(`${url}/sign-in/start`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
    await expect.poll(async () => (await start()).status).toBe(503);
    await page.getByRole('button', { name: 'Continue with 127.0.0.1' }).click();
    await alert('The member cannot reach the provider');
  });
});
