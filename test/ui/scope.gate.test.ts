/** Checks that each page says what is true of its environment, or of all environments if its things have none. */
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import type { Environment, RegistrationBody } from '../../src/shared/replicated/records.ts';
import { call } from '../harness/rest.ts';
import { adminToken } from '../server/security/secured.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { failingLease, longLease, startMemberWith, startWith } from './registry.ts';
import { button, signIn } from './secured-ui.ts';

const preview = 'pr-12-on-staging';
const nameOf = (id: string) => id.slice(0, id.indexOf('-'));
const crash = (id: string) => ({ name: nameOf(id), id, reason: 'exit code 7' });

/** The id is `NAME-SUFFIX`. */
function instance(id: string, environment?: Environment, more: RegistrationBody['metadata'] = {}): RegistrationBody {
  const metadata = { ...(environment && { environment }), ...more };
  return {
    name: nameOf(id),
    id,
    version: '1.0.0',
    interfaces: { REST: `http://${id}.example` },
    ttl: longLease,
    metadata,
  };
}

let page: Awaited<ReturnType<typeof openUi>>;
const open = (path: string) => page.goto(`${page.url().split('#')[0]}#${path}`);
const choice = () => page.getByRole('banner').getByRole('combobox', { name: 'Environment' });
const mainText = () => page.locator('main').textContent();

async function leavePage(): Promise<void> {
  await open('/nothing');
  await page.getByText('No such page.').waitFor();
}

describeInBrowser('a cluster with only staging', () => {
  let member: Awaited<ReturnType<typeof startMemberWith>>;
  beforeAll(async () => {
    member = await startMemberWith([instance('web-1', 'staging', { owner: 'shop' })], { anonymous: 'write' });
    page = await openUi(member.url);
    await button(page, 'Sign in').click();
    await signIn(page, adminToken);
    await button(page, 'Sign out').waitFor();
  });
  beforeEach(leavePage);
  afterAll(() => member[Symbol.asyncDispose]());

  it('shows a lock without an environment, with all its waiters', async () => {
    for (const owner of ['h1', 'h2', 'h3', 'h4', 'h5', 'h6'])
      await call(member.url, 'PUT', `/v1/locks/nightly/claims/${owner.padEnd(16, '0')}`, { owner, ttl: 600 });
    await open('/locks?name=nightly');
    await page.getByRole('row', { name: /^nightly h1 .* 5 ?: h2 ?, h3 ?, h4 ?, h5 ?, h6 Revoke/ }).waitFor();
  });

  it('shows the members as the service manifest', async () => {
    await open('/services/manifest');
    await headline(page, 'manifest is up.', '1 instance').waitFor();
    await page.getByRole('link', { name: 'Services' }).first().click();
    await page.getByRole('row', { name: /web/ }).waitFor();
  });

  it('offers no choice on any page, and says nothing about production', async () => {
    for (const link of await page.locator('nav[aria-label=Pages] a:not(.api)').all()) {
      await leavePage();
      await link.click();
      await page.locator('main h1', { hasNotText: 'No such page.' }).waitFor();
      expect(await page.locator('body').textContent()).not.toMatch(/production|All environments/);
      expect(await choice().count()).toBe(0);
    }
  });
});

describeInBrowser('a cluster with all environments', () => {
  let registry: Awaited<ReturnType<typeof startWith>>;
  const register = async (...instances: readonly RegistrationBody[]) => {
    for (const each of instances) await registry.register(each);
  };
  beforeAll(async () => {
    const environments = ['production', 'staging', 'development', 'staging-qa', preview] as const;
    registry = await startWith(environments.map((each) => instance(`web-${each}`, each)));
    page = await openUi(registry.url);
  });
  beforeEach(leavePage);
  afterAll(() => registry[Symbol.asyncDispose]());

  it("keeps production's top bar calm after a crash in a preview, whose graph names the crash", async () => {
    const other = 'pr-13-on-staging';
    await register(instance('cart-pr', other));
    await registry.deregister(crash('cart-pr'));
    await open('/');
    await choice()
      .locator('option', { hasText: `${other} (1 problem)` })
      .waitFor({ state: 'attached' });
    expect(await page.getByRole('link', { name: /^Problems? in/ }).count()).toBe(0);
    await open(`/graph/cart?environment=${other}`);
    await headline(page, `cart is down in ${other}.`).waitFor();
    await page.locator('.outage').getByRole('link', { name: 'cart' }).click();
    await page.locator('.why', { hasText: 'exit code 7' }).waitFor();
  });

  it.each(['keys', 'locks', 'nodes', 'cluster', 'tokens', 'audit'])(
    'says that they share the page %s',
    async (name) => {
      await open(`/${name}?environment=staging`);
      await page.getByText(/^All environments share/).waitFor();
      await expect.poll(() => page.title()).toMatch(new RegExp(`^${name} – Manifest$`, 'i'));
      expect(await choice().count()).toBe(0);
      await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Graph' }).click();
      expect(await choice().inputValue()).toBe('staging');
    },
  );

  it('lists the locks of all environments, each with its own', async () => {
    for (const environment of [undefined, 'production', 'staging-qa'])
      await call(registry.url, 'PUT', `/v1/locks/job/claims/${(environment ?? 'all').padEnd(16, '0')}`, {
        environment,
        ttl: 3_600,
      });
    await open('/locks?environment=staging');
    const environments = page.getByRole('table', { name: 'Locks' }).locator('td:nth-child(2)');
    await expect
      .poll(async () => (await environments.allTextContents()).sort())
      .toEqual(['all', 'production', 'staging-qa']);
    await expectAccessible(page);
  });

  it('keeps the focus in the choice while arrow keys change it', async () => {
    await open('/services');
    await page.locator('table.services').waitFor();
    await choice().focus();
    for (const environment of ['staging', 'development']) {
      await page.keyboard.press('ArrowDown');
      await headline(page, `in ${environment} are up`).waitFor();
    }
  });

  it('names the environment of each search result, and links into it', async () => {
    await register(instance('pay-p', 'production'), instance('pay-s', 'staging', { owner: 'testers' }));
    await registry.deregister(crash('pay-p'));
    await open('/');
    await headline(page, 'pay').waitFor();
    const field = page.getByRole('combobox', { name: 'Search' });
    await field.fill('pay');
    for (const name of ['down pay in production', 'up pay in staging', 'up pay-s in staging'])
      await page.getByRole('option', { name, exact: true }).waitFor();
    await expectAccessible(page);
    await field.fill('testers');
    await page.getByRole('option', { name: 'owner testers in staging 1 service' }).click();
    await page.getByRole('row', { name: /pay .* testers/ }).waitFor();
    expect(await choice().inputValue()).toBe('staging');
  });

  it('lists as affected only the services of the chosen environment, beside a production without labels', async () => {
    const dependencies = ['db'];
    await register(instance('db-p'), instance('db-s', 'staging'));
    await register(instance('live-p', undefined, { dependencies }), instance('trial-s', 'staging', { dependencies }));
    for (const id of ['db-p', 'db-s', 'live-p', 'trial-s']) {
      await registry.advance(5_000);
      await registry.deregister(crash(id));
    }
    for (const [environment, affected] of [
      ['staging', 'trial'],
      ['production', 'live'],
    ]) {
      await open(`/services/db?environment=${environment}`);
      await page.getByText(`Affected: ${affected}`, { exact: true }).waitFor();
    }
  });

  it('calls a dependency of a preview missing if only production runs it', async () => {
    const other = 'pr-14-on-staging';
    await register(instance('users-p', 'production'), instance('login-pr', other, { dependencies: ['users'] }));
    await open(`/?environment=${other}`);
    await page.locator('.problems li', { hasText: /^users missing/ }).waitFor();
    expect((await registry.why('users', { environment: other })).summary).toContain('users is missing');
  });

  it('shows a borrowed service as up, and after its crash leads to the base', async () => {
    await register(instance('store-p', 'production'), instance('store-s', 'staging'));
    await register(instance('front-pr', preview, { dependencies: ['store'] }));
    await open(`/services/store?environment=${preview}`);
    await headline(page, 'store is up in staging.').waitFor();
    await page.getByText('No changes in the last').waitFor();
    expect(await mainText()).not.toContain('Not seen');
    await registry.deregister(crash('store-s'));
    await page.locator('.why', { hasText: 'exit code 7' }).waitFor();
    expect(await mainText()).not.toContain('manifest_shared');
    await page.getByText('Repair it in').getByRole('link', { name: 'staging' }).waitFor();
  });

  it('offers the owner of a crashed service as a filter, which finds it', async () => {
    await register(instance('tax-p', 'production', { owner: 'finance' }));
    await registry.deregister(crash('tax-p'));
    await open('/services');
    await page.getByRole('combobox', { name: 'Owner' }).selectOption('finance');
    await expect.poll(() => page.locator('table.services tbody a').allTextContents()).toEqual(['tax']);
  });

  it('finds a crash among the failures in the timeline, until the minute in which it happened', async () => {
    await register(instance('fax-1'), instance('fax-2'));
    await registry.deregister({ name: 'fax', id: 'fax-1' });
    await registry.deregister(crash('fax-2'));
    const [last] = (await registry.history({ services: ['fax'] })).changes;
    await open('/timeline?service=fax');
    await page.getByRole('combobox', { name: 'Change' }).selectOption('Failed or crashed');
    const minute = await page.evaluate(
      (at) => new Date(at).toLocaleString('sv').slice(0, 16).replace(' ', 'T'),
      last?.at ?? '',
    );
    await page.getByLabel('Until').fill(minute);
    await page.getByRole('heading', { name: 'at the chosen times' }).waitFor();
    await expect
      .poll(() => page.locator('.change').allTextContents())
      .toEqual([expect.stringContaining('fax-2 crashed')]);
    await page.reload();
    expect(await page.getByLabel('Until').inputValue()).toBe(minute);
  });

  it('dates the third crash of a service alike on the overview and on its page', async () => {
    for (const id of ['loop-1', 'loop-2']) {
      await register(instance(id));
      await registry.advance(60_000);
      await registry.deregister(crash(id));
      await registry.advance(30_000);
    }
    // A killed process stays listed. The overview then dates the outage, and not the crash loop.
    await register({ ...instance('loop-3'), ttl: failingLease });
    await registry.advance(210_000);
    const [last] = (await registry.history({ services: ['loop'] })).changes;
    await open('/');
    const row = page.locator('.problems li', { hasText: /^loop / });
    expect(await row.locator('.since time').getAttribute('datetime')).toBe(last?.at);
    await row.getByRole('link', { name: 'Find out why' }).click();
    expect(await page.locator('.why h2 time').getAttribute('datetime')).toBe(last?.at);
  });
});
