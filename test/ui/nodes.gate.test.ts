import { expect, it } from 'vitest';
import { call } from '../harness/rest.ts';
import { adminToken } from '../server/security/secured.ts';
import { useVirtualTime } from '../virtual-time.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { startMemberWith, startWith } from './registry.ts';

// No agent sends heartbeats, so in real time the nodes would turn silent while a slow browser still uses their pages.
useVirtualTime();

/** Sends what the agent of a node with the services `shop` and `web` would send. */
async function report(url: string, name: string, status: string, headers: Record<string, string> = {}) {
  const node = { name, address: `10.0.0.${name.at(-1)}`, meta: { rack: 'a' }, version: '0.3.0' };
  const disk = {
    id: 'disk',
    name: '',
    notes: '',
    kind: 'script',
    status: 'passing',
    output: '<b>9%</b>',
    of_node: true,
  };
  const own = { ...disk, id: 'ready', status, output: 'probed', of_node: false };
  for (const service of [null, { Name: 'shop', Port: 81 }, { Name: 'web', Port: 80, Meta: { min_up: '2' } }]) {
    const checks = service ? [disk, own] : [disk];
    expect((await call(url, 'PUT', '/v1/agent/hosted', { node, service, checks }, { headers })).status).toBe(200);
  }
}

describeInBrowser('the pages on nodes', () => {
  it('lead from the overview to a failing node, and drain another one against the guard', async () => {
    await using registry = await startWith([]);
    for (const name of ['h1', 'H2', 'h3']) await report(registry.url, name, 'passing');
    // A failure opens no vacancy while the last instance still counts as an additional one.
    await registry.advance(5_000);
    await report(registry.url, 'h1', 'critical');
    const drained = async () => (await registry.getInstances('web')).filter(({ draining }) => draining).length;
    await using page = await openUi(registry.url);
    const button = (name: string) => page.getByRole('button', { name, exact: true });

    await page.getByRole('link', { name: 'Node h1 needs attention.' }).click();
    await headline(page, 'Node h1 is in trouble.', '0 of 2 instances serving.').waitFor();
    await page.getByRole('row', { name: /^web .* check ready fails: probed partly down 2 serving$/ }).waitFor();
    await page.getByRole('row', { name: 'disk passing: <b>9%</b>' }).waitFor();
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Nodes' }).click();
    await headline(page, '1 node needs attention.', '3 nodes.').waitFor();
    await expectAccessible(page);

    await page.getByRole('combobox', { name: 'Search' }).fill('h2');
    await page.getByRole('option', { name: /H2 node$/ }).click();
    await button('Drain node').click();
    await page.getByText('shop keeps 1 serving instance.').waitFor();
    await page.getByLabel('Reason').fill('new disk');
    await button('Drain').click();
    await page.getByText('Counted: web on h3', { exact: true }).waitFor();
    expect(await drained()).toBe(0);
    await page.getByRole('checkbox').check();
    await button('Force the drain').click();
    await headline(page, 'Node H2 is drained.', 'new disk').waitFor();
    expect(await drained()).toBe(1);

    await page.getByRole('table', { name: 'Services' }).getByRole('link', { name: 'web' }).click();
    await headline(page, '1 of 3 instances is serving.').waitFor();
    await page.getByText('1 now, 3 at the peak').waitFor();
    await page.locator('.why', { hasText: 'new disk' }).waitFor();
    await page.getByRole('link', { name: 'Overview' }).click();
    await page
      .locator('.problems li', { hasText: /web partly down: 1 of 3 instances is serving.*(minimum|min_up)/ })
      .waitFor();
    await page.locator('.change').first().waitFor();
    expect(await page.locator('main').textContent()).not.toMatch(/-[0-9a-f]{12}| 0\.0\.0/);

    await page.getByRole('list', { name: 'Notes' }).getByRole('link', { name: 'Node H2' }).click();
    await button('Undrain node').click();
    await button('Undrain').click();
    await headline(page, 'Node H2 is up.', '2 of 2 instances serving.').waitFor();
    expect(await drained()).toBe(0);
    expect(page.errors).toEqual([expect.stringContaining('409')]);
  });

  it('open from a link in other case, and name the rights that a drain lacks', async () => {
    await using member = await startMemberWith([], { anonymous: 'read', 'auth-token': 'a-shared-token-for-tests' });
    await report(member.url, 'H1', 'passing', { authorization: `Bearer ${adminToken}` });
    await using page = await openUi(member.url, { path: '/nodes/h1' });
    await page.getByRole('link', { name: 'the node H1' }).click();
    await page.getByText('sign in with a token that may change shop, web, manifest-agent.').waitFor();
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByLabel('Token', { exact: true }).fill(await member.createToken('team', ['web', 'manifest-agent']));
    await page.keyboard.press('Enter');
    await page.getByText('because it may not change shop here.').waitFor();
    expect(await page.getByRole('button', { name: 'Drain node' }).count()).toBe(0);
  });
});
