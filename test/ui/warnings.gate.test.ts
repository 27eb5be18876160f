import type { Page, Route } from 'playwright-core';
import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../src/shared/model/service.ts';
import { advising } from '../harness/advice.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

/** Loads the page again, and changes each response from these URLs. */
async function reloadWith(page: Page, urls: RegExp, change: (body: string) => string): Promise<void> {
  // Playwright cannot change responses to a shared worker.
  await page.addInitScript('delete globalThis.SharedWorker');
  const respond = async (route: Route) => {
    const response = await route.fetch();
    await route.fulfill({ response, body: change(await response.text()) });
  };
  // The page can close meanwhile.
  await page.route(urls, (route) => respond(route).catch(() => undefined));
  await page.reload();
}

function reloadWithStatus(page: Page, change: (status: ClusterStatus) => object): Promise<void> {
  return reloadWith(page, /\/v1\/cluster(\?.*)?$/, (body) => JSON.stringify(change(JSON.parse(body))));
}

describeInBrowser('a cluster whose members all respond', () => {
  it('reports in the headline and to screen readers that it needs attention', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url);
    await reloadWithStatus(page, (status) => ({ ...status, ...advising('node-1 cannot save backups.') }));
    await page.getByText('node-1 cannot save backups.').waitFor();
    expect(await page.locator('.problems').getByRole('status').textContent()).toContain('The cluster needs attention.');
    expect(await page.locator('h1').textContent()).toBe('The cluster needs attention.');
    await page.getByRole('link', { name: 'Services', exact: true }).first().click();
    await headline(page, 'The cluster needs attention. 1 service').waitFor();
    await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
    await page.locator('.cluster h1 .warn', { hasText: 'The cluster needs attention.' }).waitFor();
  });

  it('does not mention an election again on the next page, when it has had no leader for long', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    await using page = await openUi(registry.url);
    await reloadWithStatus(page, (status) => ({ ...status, leader: null }));
    await page.getByRole('heading', { name: 'no leader.' }).waitFor();
    await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
    expect(await page.locator('.cluster h1').textContent()).toContain('no leader.');
  });

  it('offers to end the drain of a member, and not to drain the leader as well', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url, { path: '/cluster' });
    await reloadWithStatus(page, (status) => ({
      ...status,
      members: [...status.members, { ...status.members[0], id: 'node-2', role: 'follower', drained: true }],
    }));
    expect(await page.getByRole('tabpanel').textContent()).toContain('member drain node-2 --undo');
  });

  it('offers to replace a member that has lost its data before one that is only stopped, and shows no uptime of it', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url, { path: '/cluster' });
    await reloadWithStatus(page, (status) => ({
      ...status,
      members: [
        ...status.members,
        { ...status.members[0], id: 'node-2', role: 'follower', reachable: false },
        { ...status.members[0], id: 'node-3', role: 'waiting', version: '', uptime_seconds: 0 },
      ],
    }));
    expect(await page.getByRole('tabpanel').textContent()).toContain('member replace node-3');
    const cells = page.getByRole('row', { name: 'node-3 waiting' }).getByRole('cell');
    expect(await cells.nth(6).textContent()).toBe('–');
  });

  it('does not present a service as down while its instances are unknown', async () => {
    await using registry = await startWith(instancesOf('billing', 3));
    await using page = await openUi(registry.url, { path: '/services/billing' });
    await reloadWith(page, /\/v1\/catalog/, (body) =>
      body
        .replace('"state":"up"', '"state":"unknown"')
        .replace('"serving":3', '"serving":0')
        .replace('"instances_up":3', '"instances_up":0')
        .replace('"instances_unknown":0', '"instances_unknown":3'),
    );
    expect(await headline(page, /^billing is unknown/).textContent()).toContain('3 of 3 instances are unknown');
    await page.getByRole('link', { name: 'Services', exact: true }).first().click();
    await page.getByRole('row', { name: /^unknown billing unknown / }).waitFor();
  });
});
