import type { Page } from 'playwright-core';
import { expect, it } from 'vitest';
import type { Environment, RegistrationBody } from '../../src/shared/replicated/records.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { failingLease, longLease, startMemberWith, startWith } from './registry.ts';

const preview = 'pr-12-on-staging';

/** The id is `NAME-SUFFIX`. The lease outlasts each test, unless `more` has another one. */
function instance(id: string, environment?: Environment, more: Partial<RegistrationBody> = {}): RegistrationBody {
  const name = id.slice(0, id.indexOf('-'));
  const metadata = { ...(environment && { environment }), ...more.metadata };
  return {
    name,
    id,
    version: '1.0.0',
    interfaces: { REST: `http://${id}.example` },
    ttl: longLease,
    ...more,
    metadata,
  };
}

const crash = (id: string) => ({ name: id.slice(0, id.indexOf('-')), id, reason: 'exit code 7' });
const choice = (page: Page) => page.getByRole('banner').getByRole('combobox', { name: 'Environment' });
const pageLink = (page: Page, name: string) =>
  page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name });
const listedServices = (page: Page) => page.locator('table.services tbody a').allTextContents();

describeInBrowser('the choice of environment', () => {
  it('starts at production, marks a problem elsewhere, and stays in the URL from page to page', async () => {
    await using registry = await startWith([
      instance('web-p', 'production'),
      instance('legacy-1'),
      ...['web-s1', 'web-s2', 'mail-s'].map((id) => instance(id, 'staging')),
      instance('web-pr', preview),
    ]);
    await registry.deregister(crash('web-s2'));
    await using page = await openUi(registry.url);
    await headline(page, 'All services in production are up.', '2 instances of 2 services').waitFor();
    expect(await choice(page).locator('option').allTextContents()).toEqual([
      'production',
      'staging (1 problem)',
      preview,
    ]);
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Problem in staging' }).click();
    await headline(page, 'web is partly down').waitFor();
    await pageLink(page, 'Services').click();
    await expect.poll(() => listedServices(page)).toEqual(['mail', 'web']);
    await page.reload();
    await expect.poll(() => listedServices(page)).toEqual(['mail', 'web']);
    await choice(page).selectOption('production');
    await expect.poll(() => listedServices(page)).toEqual(['legacy', 'web']);
    await page.goBack();
    await pageLink(page, 'Graph').click();
    await page.locator('.startup [data-name=mail]').waitFor();
    expect(await page.locator('.startup').textContent()).not.toContain('legacy');
    expect(page.url()).toMatch(/#\/graph\?environment=staging$/);
    expect(page.errors).toEqual([]);
  });

  it.each([undefined, 'staging'] as const)('is absent if all instances have the environment %s', async (only) => {
    await using member = await startMemberWith([instance('web-1', only)]);
    await using page = await openUi(member.url, { path: '/services/web' });
    await headline(page, 'web is up.').waitFor();
    expect(await page.getByRole('combobox', { name: 'Environment' }).count()).toBe(0);
    expect(await pageLink(page, 'Previews').count()).toBe(0);
  });

  it('explains a name in the URL that is no environment', async () => {
    await using registry = await startWith([instance('web-1')]);
    await using page = await openUi(registry.url, { path: '/services?environment=stagign' });
    await headline(page, 'You may mean "staging"').getByRole('link').click();
    await expect.poll(() => listedServices(page)).toEqual(['web']);
  });

  it('limits "Needs attention" and the counts of expired instances', async () => {
    await using registry = await startWith([
      ...['web-p1', 'web-p2', 'web-p3', 'mail-p1', 'mail-p2'].map((id) => instance(id, 'production')),
      ...['web-s1', 'web-s2', 'mail-s1'].map((id) => instance(id, 'staging')),
    ]);
    for (const id of ['web-p1', 'web-p2', 'mail-p1', 'web-s1']) await registry.deregister(crash(id));
    await using page = await openUi(registry.url, { path: '/services?environment=staging' });
    await page.getByRole('combobox', { name: 'Status' }).selectOption('Needs attention');
    await page.locator('.tools [role=status]', { hasText: /\d services?$/ }).waitFor();
    expect(await listedServices(page)).toEqual(['web']);
    expect(await page.locator('table.services tbody td').nth(1).textContent()).toBe('1 of 2');
  });

  it('shows that a service is down in production while staging serves, also in its timeline', async () => {
    await using registry = await startWith([
      instance('web-prod', 'production', { ttl: failingLease }),
      instance('web-stage', 'staging'),
    ]);
    await registry.advance(370_000);
    await using page = await openUi(registry.url, { path: '/services/web' });
    await headline(page, 'web is down in production.').waitFor();
    await page.locator('.change', { hasText: 'web-prod removed' }).waitFor();
    expect(await page.locator('main .columns').textContent()).not.toContain('web-stage');
    await page.getByRole('link', { name: 'All', exact: true }).click();
    await page.locator('h1', { hasText: '3 changes of web' }).waitFor();
    await choice(page).selectOption('staging');
    await page.locator('h1', { hasText: '1 change of web' }).waitFor();
    await page.locator('.change').getByRole('link', { name: 'web-stage' }).click();
    await headline(page, 'web is up in staging.').waitFor();
  });

  it('shows the timeline of production without the other environments', async () => {
    await using registry = await startWith([instance('web-a'), instance('web-b', 'staging')]);
    await using page = await openUi(registry.url, { path: '/timeline?service=web' });
    expect(await page.locator('h1').textContent()).toMatch(/^1 change of web/);
  });

  it('counts only the siblings of an instance in its share of the traffic', async () => {
    await using registry = await startWith([
      instance('web-p', 'production'),
      ...['web-s1', 'web-s2'].map((id) => instance(id, 'staging')),
      instance('web-pr', preview),
    ]);
    // An alert or the search names an instance without its environment.
    await using page = await openUi(registry.url, { path: '/services/web?instance=web-s1' });
    await page.getByRole('button', { name: 'Set weight' }).click();
    await page.getByRole('dialog').getByText('It gets 50% now.').waitFor();
    expect(page.url()).toContain('environment=staging');
  });

  it('keeps a crashed preview, which the navigation and the search find', async () => {
    await using registry = await startWith([
      instance('db-s', 'staging'),
      instance('web-pr', preview, { metadata: { dependencies: ['db'] } }),
    ]);
    await registry.deregister(crash('web-pr'));
    await using page = await openUi(registry.url, { path: '/previews' });
    await page
      .getByRole('row', { name: `${preview} staging web (down` })
      .getByText('web-pr crashed')
      .waitFor();
    await pageLink(page, 'Services').click();
    // A new page takes the focus, which would close the search.
    await expect.poll(() => page.title()).toMatch(/^Services/);
    await pageLink(page, 'Previews').waitFor();
    await page.getByRole('combobox', { name: 'Search' }).fill('pr-12');
    await page.getByRole('listbox').getByRole('option', { name: preview }).click();
    await page.locator('.problems', { hasText: 'web down' }).waitFor();
    expect(await choice(page).inputValue()).toBe(preview);
    await page.goto(`${registry.url}/ui/#/services/db?environment=${preview}`);
    await headline(page, `Callers in ${preview} get it from staging`).waitFor();
    await page.locator('main').getByRole('link', { name: 'staging' }).click();
    await page.getByRole('row', { name: /db-s/ }).waitFor();
  });

  it('finds a preview by its name', async () => {
    await using registry = await startWith([instance('db-s', 'staging'), instance('web-1', preview)]);
    await using page = await openUi(registry.url);
    await page.getByRole('combobox', { name: 'Search' }).fill(preview);
    await page.keyboard.press('Enter');
    await page.waitForURL(`**/#/?environment=${preview}`);
  });
});
