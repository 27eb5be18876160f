import { rm } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { defaultRequestLimits, startCluster } from '../harness/cluster.ts';
import { call, registration } from '../harness/rest.ts';
import { waitFor } from '../harness/wait-for.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, headline, openUi } from './browser.ts';
import { longLease } from './registry.ts';

/** Tests whether the last chart has a drawing. It reads a copy, because Chromium warns of repeated reads of one canvas. */
const hasChart = `(() => {
  const canvas = [...document.querySelectorAll('canvas')].at(-1);
  const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext('2d');
  copy.drawImage(canvas, 0, 0);
  return copy.getImageData(0, 0, canvas.width, canvas.height).data.some((value) => value > 0);
})()`;

describeInBrowser('a page that stays open', () => {
  it('follows a killed leader, a lost connection and a restart of all members', async () => {
    const cluster = await startCluster({ env: defaultRequestLimits });
    try {
      const leader = await cluster.leader();
      const other = (leader + 1) % 3;
      const id = (i: number) => cluster.members[i]?.id ?? '';
      // The instance sends no heartbeat before the restart, and must still be up then.
      await call(cluster.url(other), 'POST', '/v1/services', registration('billing', 'billing-1', { ttl: longLease }));
      await using page = await openUi(cluster.url(leader));
      await headline(page, `3 members, leader ${id(leader)}, tolerates 1 failure.`).waitFor();

      // The page came from the leader. Its data now comes from another member, and the other pages are loaded already.
      const isLoaded = `performance.getEntriesByType('resource').some(({ name }) => /cluster-page-.*js$/.test(name))`;
      await expect.poll(() => page.evaluate(isLoaded)).toBe(true);
      await cluster.kill(leader);
      await headline(page, `${id(leader)} not reachable, tolerates no failure.`).waitFor();
      await page.getByText('Live from').waitFor();
      const lastContact = page
        .locator('.members tr', { hasText: id(leader) })
        .locator('td')
        .nth(2);
      await lastContact.getByText(/^\d+ s$/).waitFor();

      await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
      await page.getByRole('heading', { name: 'Next step' }).waitFor();
      await page.getByRole('link', { name: 'Overview' }).click();
      await page.getByRole('heading', { name: 'Needs attention', exact: true }).waitFor();

      const [second = 0, third = 0] = [0, 1, 2].filter((i) => i !== leader);
      await cluster.kill(second);
      await page.getByText('No leader: old data').waitFor();
      await cluster.kill(third);
      await page.getByText('This browser reaches no member.').waitFor();
      await page.getByRole('heading', { name: / ago: \d+ instances/ }).waitFor();

      // Pages that were open before show their data again.
      await page.getByRole('link', { name: 'Services' }).click();
      await page.getByText('This page appears when its data can be read again.').waitFor();
      await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
      await page.getByText('Start the members, or restore the connection to them.').waitFor();
      await expect.poll(() => page.evaluate(hasChart)).toBe(true);
      await page.getByRole('link', { name: 'Overview' }).click();
      await page.getByRole('heading', { name: / ago: \d+ instances/ }).waitFor();

      for (const i of [0, 1, 2]) cluster.startMember(i);
      await cluster.ready();
      await headline(page, 'Some instances have not reported yet.', /\d+ of \d+ instances have reported/).waitFor();
      await page.getByText(/^Waiting for heartbeats from .*billing-1/).waitFor();
      await page.getByText('After a restart of all members or a minute without a cluster leader').waitFor();
      await page.getByText('The instances that were up before keep their traffic meanwhile.').waitFor();
      await call(cluster.url(0), 'PUT', '/v1/services/billing/billing-1/heartbeat');
      await headline(page, 'All services are up.', /instances of \d services\./).waitFor();
      // Failed requests are expected here, exceptions are not.
      expect(page.errors.filter((error) => !/Failed to load resource|ERR_/.test(error))).toEqual([]);
    } finally {
      await cluster.stop();
    }
  });

  it('shows on every page what a member without data waits for, and shows the page afterwards', async () => {
    const cluster = await startCluster({ manual: true, env: defaultRequestLimits });
    try {
      cluster.startMember(0);
      const isRunning = async () => (await call(cluster.url(0), 'GET', '/livez')).status === 200 || undefined;
      await waitFor(isRunning, { what: 'the first member' });
      await using page = await openUi(cluster.url(0), { path: '/services/nobody' });
      await page.getByRole('heading', { name: 'node-1 is waiting.' }).waitFor();
      await page.getByText('Waiting for node-2 and node-3').waitFor();
      await page.getByText('Waiting member: old data').waitFor();
      // Nobody knows what they have applied.
      expect(await page.getByRole('cell', { name: '0', exact: true }).count()).toBe(0);
      // The page keeps its policy, and the addresses of the others are not known yet.
      const { headers } = await fetch(`${cluster.url(0)}/ui/`);
      expect(headers.get('content-security-policy')).toContain("connect-src 'self' http: https:;");
      for (const i of [1, 2]) cluster.startMember(i);
      await cluster.ready();
      await page.getByRole('heading', { name: 'nobody is not running' }).waitFor();
    } finally {
      await cluster.stop();
    }
  });

  // In the gate, the first test shows old data without a leader, and `stored-state.gate.test.ts` reads it from a disk.
  it.runIf(isLongRun)(
    'shows the data on the disk of a member that starts without a majority, and its age',
    async () => {
      const cluster = await startCluster({ env: defaultRequestLimits });
      try {
        await call(cluster.url(0), 'POST', '/v1/services', registration('billing', 'billing-1'));
        // The disk learns that an entry is committed only with the next write.
        await call(cluster.url(0), 'POST', '/v1/services', registration('ledger', 'ledger-1'));
        for (const i of [0, 1, 2]) await cluster.kill(i);
        cluster.startMember(0);
        const isRunning = async () => (await call(cluster.url(0), 'GET', '/livez')).status === 200 || undefined;
        await waitFor(isRunning, { what: 'the first member' });
        await using page = await openUi(cluster.url(0), { path: '/services' });
        await page.getByText('No leader: old data from disk').waitFor();
        await page.getByRole('link', { name: 'billing', exact: true }).first().waitFor();
        await page
          .getByText(/^\d+ s ago:/)
          .first()
          .waitFor();
        await page.getByRole('link', { name: 'Cluster', exact: true }).click();
        await page.getByText(/node-1 answers DNS, xDS and stale reads from its data of/).waitFor();
      } finally {
        await cluster.stop();
      }
    },
  );

  it('shows nothing of a cluster that has lost all its data once a new one replaces it', async () => {
    const cluster = await startCluster({ nodes: 1 });
    try {
      await call(cluster.url(0), 'POST', '/v1/services', registration('billing', 'billing-1'));
      await using page = await openUi(cluster.url(0), { path: '/timeline' });
      // The details begin with the latest change, which can be a later one than this registration.
      await page.locator('.change').getByText('billing-1').hover();
      await page.locator('.change-details').getByRole('link', { name: 'billing-1' }).waitFor();
      await page.getByRole('button', { name: 'Pause' }).click();
      await cluster.kill(0);
      await rm(cluster.members[0]?.dataDirectory ?? '', { recursive: true });
      cluster.startMember(0);
      await cluster.ready();
      await call(cluster.url(0), 'POST', '/v1/services', registration('mail', 'mail-1'));
      await page.locator('.change').getByText('mail-1').waitFor();
      expect(await page.locator('main').textContent()).not.toContain('billing');
      await page.getByRole('link', { name: 'Overview' }).click();
      await page.locator('.problems').waitFor();
      expect(await page.locator('.problems').textContent()).toContain('A new cluster has replaced');
      expect(await page.locator('h1').textContent()).not.toContain('All services');
    } finally {
      await cluster.stop();
    }
  });

  // In the gate, the first test shows the instances that have not reported.
  it.runIf(isLongRun)(
    'leads from instances that have not reported to their service, even if others of it have',
    async () => {
      const cluster = await startCluster({ nodes: 1 });
      try {
        const ids = Array.from({ length: 12 }, (_, i) => `billing-${i + 10}`);
        for (const id of ids) await call(cluster.url(0), 'POST', '/v1/services', registration('billing', id));
        await call(cluster.url(0), 'POST', '/v1/services', registration('alpha', 'alpha-1'));
        await cluster.kill(0);
        cluster.startMember(0);
        await cluster.ready();
        await call(cluster.url(0), 'PUT', '/v1/services/billing/billing-10/heartbeat');
        await call(cluster.url(0), 'PUT', '/v1/services/alpha/alpha-1/heartbeat');
        await using page = await openUi(cluster.url(0));
        await page.getByRole('link', { name: '1 more' }).click();
        await page.locator('table.services tbody tr').first().getByRole('link', { name: 'billing' }).waitFor();
      } finally {
        await cluster.stop();
      }
    },
  );

  // In the gate, the first test moves to another member, and `shell.gate.test.ts` has a page that cannot be loaded.
  it.runIf(isLongRun)('offers a page at another member if its own has failed before the page was loaded', async () => {
    const cluster = await startCluster({ env: defaultRequestLimits });
    try {
      const own = ((await cluster.leader()) + 1) % 3;
      await call(cluster.url(own), 'POST', '/v1/services', registration('billing', 'billing-1'));
      await using page = await openUi(cluster.url(own));
      // As if the member failed before the other pages are loaded.
      await page.route(`${cluster.url(own)}/ui/assets/cluster-page-*`, (route) => route.abort());
      await cluster.ready();
      await page.reload();
      await headline(page, 'tolerates 1 failure.').waitFor();
      await cluster.kill(own);
      await page.getByRole('link', { name: 'Cluster', exact: true }).first().click();
      await page.getByRole('link', { name: 'Open it at another member' }).click();
      await page.getByRole('heading', { name: 'Log and snapshots' }).waitFor();
    } finally {
      await cluster.stop();
    }
  });
});
