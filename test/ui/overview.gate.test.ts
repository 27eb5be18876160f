import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { startTestRegistry } from '../../src/testing/index.ts';
import { advising } from '../harness/advice.ts';
import { freePorts } from '../harness/cluster.ts';
import { projectDirectory } from '../harness/python.ts';
import { isLongRun } from '../long-run.ts';
import { describeInBrowser, expectAccessible, headline, openUi } from './browser.ts';
import { failingLease, instancesOf, startWith } from './registry.ts';

const interfaces = { REST: 'http://10.0.0.1' };
/** Nothing expires while a slow machine runs a test. */
const patient = { heartbeat_interval: 10, unhealthy_after: 3_000, remove_after: 6_000 };

describeInBrowser('the overview', () => {
  it('shows the totals and the problems that the API returns', async () => {
    await using registry = await startTestRegistry();
    using client = new ManifestClient(registry.url);
    await client.register({
      name: 'reports',
      version: '1.0.0',
      interfaces,
      ttl: patient,
      metadata: { dependencies: ['billing', 'pdf'] },
    });
    for (const id of ['billing-1', 'billing-2', 'billing-3']) {
      const ttl = id === 'billing-3' ? { ...patient, unhealthy_after: 30 } : patient;
      await client.register({ name: 'billing', id, version: '1.0.0', interfaces, ttl });
    }
    await registry.advance(30_000);

    await using page = await openUi(registry.url);
    await expect
      .poll(() => client.overview())
      .toMatchObject({
        instances: 4,
        instances_up: 3,
        services: 2,
        services_missing: 1,
        problems_total: 2,
      });
    await headline(page, 'billing is partly down, and pdf is missing.', '4 instances of 3 services.').waitFor();
    const problems = page.locator('.problems li');
    expect(await problems.allInnerTexts()).toEqual([
      expect.stringMatching(
        /^billing partly down: 2 of 3 instances are serving\s+.*billing-3.*\s+At risk: reports\. billing-3 is removed in 2 h\./,
      ),
      expect.stringMatching(/^pdf missing\s+Breaks reports\./),
    ]);
    expect(
      await page.locator('.strip a').evaluateAll((links) => links.map((link) => link.getAttribute('title'))),
    ).toEqual(['billing: partly down, 2 of 3 serving', 'pdf: missing', 'reports: 1 of 1 serving']);
    await expectAccessible(page);

    // Recovers without a reload.
    await client.register({ name: 'billing', id: 'billing-3', version: '1.0.0', interfaces, ttl: patient });
    await client.register({ name: 'pdf', version: '1.0.0', interfaces, ttl: patient });
    await headline(page, 'All services are up.', '5 instances of 3 services.').waitFor();
    await page.getByText('All 5 instances are serving.').waitFor();
    expect(page.errors).toEqual([]);
  });

  it('names a region in which most instances failed, before the services that lost their instances there', async () => {
    const inRegion = (region: string) =>
      ['billing', 'shop', 'web'].map((name) => ({
        name,
        id: `${name}-${region}`,
        version: '1.0.0',
        metadata: { region },
      }));
    const leases = { 'eu-1': patient, 'eu-2': { ...patient, unhealthy_after: 30 } };
    await using registry = await startWith(
      Object.entries(leases).flatMap(([region, ttl]) => inRegion(region).map((each) => ({ ...each, interfaces, ttl }))),
    );
    await registry.advance(30_000);
    await using page = await openUi(registry.url);
    await page.getByText('Region eu-2 no instance up').waitFor();
    expect(await page.locator('.problems li').allInnerTexts()).toEqual([
      expect.stringMatching(/^Region eu-2 no instance up\s+Instances of 3 services unhealthy or removed\.\s+\d+ s/),
      expect.stringMatching(/^Silence: 3 instances of 3 services /),
      expect.stringMatching(/^billing partly down: 1 of 2 instances is serving/),
      expect.stringMatching(/^shop partly down: 1 of 2 instances is serving/),
      expect.stringMatching(/^web partly down: 1 of 2 instances is serving/),
    ]);
    await registry.register({
      name: 'mail',
      id: 'mail-new',
      version: '1.0.0',
      metadata: { region: 'eu-2' },
      interfaces,
      ttl: patient,
    });
    await page.getByText('Region eu-2 3 of 4 instances failed').waitFor();
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Changes in region eu-2' }).click();
    await page.getByRole('heading', { name: 'of region eu-2' }).waitFor();
    expect(await page.locator('.change').allInnerTexts()).not.toContain('eu-1');
  });

  it('counts equal changes that are far apart in the list, as the timeline does', async () => {
    const others = Array.from({ length: 30 }, (_, i) => instancesOf(`other-${i}`, 1)).flat();
    await using registry = await startWith([]);
    const [first, second] = instancesOf('billing', 2);
    for (const instance of [first, ...others, second]) if (instance) await registry.register(instance);
    for (const path of ['/', '/timeline']) {
      await using page = await openUi(registry.url, { path });
      await page.getByText('billing 2 instances registered 1.0.0').waitFor();
      if (path === '/') expect(await page.locator('.change').count()).toBe(24);
    }
  });

  // In the gate, `incidents.gate.test.ts` and `cluster.gate.test.ts` check the same promise.
  it.runIf(isLongRun)('shows how many instances were up by the clock of the registry', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    // Unhealthy for 10 of the last 30 minutes.
    await registry.advance(2_400_000);
    await using page = await openUi(registry.url);
    const line = page.locator('.problems svg.history path').last();
    expect(Number(/^M(\d+)/.exec((await line.getAttribute('d')) ?? '')?.[1])).toBeCloseTo((112 * 2) / 3, -1);
  });

  it('leads from the headline to the members with a few keys, however many links are between them', async () => {
    await using registry = await startTestRegistry();
    using client = new ManifestClient(registry.url);
    for (let i = 0; i < 30; i++) {
      const metadata = { dependencies: [`missing-${i}`] };
      await client.register({ name: `service-${i}`, version: `1.${i}.0`, interfaces, ttl: patient, metadata });
    }
    await using page = await openUi(registry.url);
    await headline(page, '30 services need attention').waitFor();
    // The changes are another request.
    await page.locator('.change').first().waitFor();
    const pressed: string[] = [];
    const focused = () => page.evaluate('document.activeElement.textContent.trim()') as Promise<string>;
    while (pressed.at(-1) !== 'Cluster' && pressed.length < 20) {
      await page.keyboard.press('Tab');
      pressed.push(await focused());
      if (pressed.at(-1)?.startsWith('Skip')) await page.keyboard.press('Enter');
    }
    expect(pressed).toEqual([
      'Skip to content',
      'missing-0',
      'missing-1',
      'missing-10',
      'node-1',
      '30 instances',
      '30 services need attention.',
      'Skip problems',
      '18 more',
      'Timeline',
      'Pause',
      'Skip changes',
      'Cluster',
    ]);
    expect(await page.locator('.members a').evaluate((link) => link === document.activeElement)).toBe(true);
  });

  it('marks a service with an expired instance that no other one replaced', async () => {
    await using registry = await startTestRegistry();
    using client = new ManifestClient(registry.url);
    const short = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    const longer = { ...patient, unhealthy_after: isLongRun ? 3_000 : 420 };
    await client.register({ name: 'web', id: 'web-1', version: '1.0.0', interfaces, ttl: longer });
    await client.register({ name: 'web', id: 'web-2', version: '1.0.0', interfaces, ttl: short });
    await registry.advance(60_000);
    await using page = await openUi(registry.url);
    await page.getByText('1 of 2 instances is serving').waitFor();
    expect(await page.locator('.strip a').getAttribute('title')).toBe('web: partly down, 1 of 2 serving');
    expect(await page.locator('.strip .missing').count()).toBe(1);
    await page.getByRole('link', { name: 'Services' }).click();
    await page.locator('table.services').getByRole('img', { name: 'partly down' }).waitFor();
    await page.locator('table.services').getByRole('link', { name: 'web' }).click();
    await headline(page, 'web is partly down. 1 of 2 instances is serving.').waitFor();
    // The removed one is still missing when another one fails.
    await registry.advance((longer.unhealthy_after - 60) * 1_000);
    await headline(page, 'web is down. 0 of 2 instances are serving.').waitFor();
  });

  it('leads to the cluster if a member of the registry sends no heartbeat, and does not claim that it is removed', async () => {
    await using registry = await startWith(instancesOf('billing', 1));
    const overview = await registry.overview();
    const removal_at = new Date(Date.parse(overview.at) + 600_000).toISOString();
    const counts = { instances: 3, instances_up: 2, environments: [], affected_total: 1, dependents_total: 0 };
    const rest = { affected: ['manifest-node-2'], dependents: [], since: null, last_seen: null, up_history: [] };
    const verdict = { state: 'degraded', needs_attention: true, serving: 2, failed: 1 };
    const member = { service: 'manifest', kind: 'unhealthy', verdict, ...counts, ...rest, removal_at };
    await using page = await openUi(registry.url);
    // Playwright cannot respond to the requests of a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    await page.route('**/v1/overview*', async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, json: { ...overview, problems: [member], problems_total: 1 } });
    });
    await page.reload();
    const problem = page.locator('.problems li', { hasText: 'manifest' });
    await problem.getByText('The members of this registry. See Cluster.', { exact: true }).waitFor();
    await problem.getByRole('link', { name: 'Cluster' }).click();
    await page.getByRole('heading', { name: 'Next step' }).waitFor();
  });

  /** Makes all later responses report a problem of the cluster. */
  async function advise(page: Awaited<ReturnType<typeof openUi>>): Promise<void> {
    await page.route('**/v1/cluster', async (route) => {
      const response = await route.fetch();
      const advice = 'Almost no disk space is left on node-1.';
      await route.fulfill({ response, json: { ...(await response.json()), ...advising(advice) } });
    });
  }

  it('shows the advice on the cluster first, even if no service is registered', async () => {
    await using registry = await startWith([]);
    await using page = await openUi(registry.url);
    // Playwright cannot respond to the requests of a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    await advise(page);
    await page.reload();
    await page.getByRole('heading', { name: 'Needs attention', exact: true }).waitFor();
    expect(await page.locator('.problems li').first().textContent()).toMatch(/^ClusterAlmost no disk space is left/);
    await page.locator('.problems').getByRole('link', { name: 'Cluster' }).click();
    await page.getByRole('heading', { name: 'Next step' }).waitFor();
  });

  // The gate checks on the list of services that rows stay in their place under the pointer.
  it.runIf(isLongRun)('shows new advice on the cluster below the problems while the pointer is on one', async () => {
    await using registry = await startWith(instancesOf('web', 1, { metadata: { dependencies: ['mail'] } }));
    await using page = await openUi(registry.url);
    await page.addInitScript('delete globalThis.SharedWorker');
    await page.reload();
    const names = () => page.locator('.problems li b').allTextContents();
    await page.locator('.problems').getByRole('link', { name: 'mail', exact: true }).hover();
    await advise(page);
    await expect.poll(names).toEqual(['mail', 'Cluster']);
    await page.getByRole('heading', { level: 1 }).hover();
    await expect.poll(names).toEqual(['Cluster', 'mail']);
  });

  it('shows a service whose instances are all gone, even when it was the only one', async () => {
    await using registry = await startTestRegistry();
    using client = new ManifestClient(registry.url);
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
    await client.register({ name: 'web', id: 'web-1', version: '1.0.0', interfaces, ttl });
    await registry.advance(60_000);
    await using page = await openUi(registry.url);
    await headline(page, 'web is down.', '0 instances of 1 service.').waitFor();
    expect(await page.locator('.strip a').getAttribute('title')).toBe('web: down');
    await page.getByRole('link', { name: '1 service needs attention' }).click();
    const row = page.locator('table.services tbody tr');
    await row.getByText('down').waitFor();
    expect(await row.count()).toBe(1);
    await row.getByRole('link', { name: 'web' }).click();
    await headline(page, /^web is down\. It is not registered\. Its only instance is not serving\.$/).waitFor();
    expect(page.errors).toEqual([]);
  });

  it('does not report that an instance is removed soon that is gone already', async () => {
    const ttl = { heartbeat_interval: 5, unhealthy_after: 10, remove_after: 20 };
    const leases = [ttl, { ...ttl, remove_after: 3_000 }];
    await using registry = await startWith(
      instancesOf('web', 3).map((instance, i) => ({ ...instance, ttl: leases[i] ?? patient })),
    );
    await registry.heartbeat({ name: 'web', id: 'web-1' });
    for (let i = 0; i < 3; i++) {
      await registry.heartbeat({ name: 'web', id: 'web-2' });
      await registry.advance(10_000);
    }
    await using page = await openUi(registry.url);
    await page.getByText('1 of 3 instances is serving').waitFor();
    await page.getByText('The next one is removed in 50 min.').waitFor();
  });

  // In the gate, `service.gate.test.ts` and `overview-maker.gate.test.ts` check the same promise.
  it.runIf(isLongRun)(
    'shows a service that starts again and again, even in the moments in which it is up',
    async () => {
      await using registry = await startWith([
        ...instancesOf('billing', 2),
        ...instancesOf('web', 1, { metadata: { dependencies: ['billing'] } }),
      ]);
      for (let i = 0; i < 3; i++) {
        // The problem ends soon after the last failure if they are close together.
        await registry.advance(60_000);
        for (const instance of instancesOf('billing', 1)) await registry.register(instance);
      }
      await using page = await openUi(registry.url);
      await headline(page, '1 service needs attention.', '3 instances of 2 services.').waitFor();
      const problem = page.locator('.problems li', { hasText: 'billing flapping: 2 instances are serving' });
      await problem.getByText('At risk: web.').waitFor();

      await page.goto(`${registry.url}/ui/#/services?status=attention`);
      await page.locator('table.services tbody').getByRole('img', { name: 'flapping' }).waitFor();
      for (let i = 0; i < 3; i++) {
        await registry.advance(20_000);
        await registry.register({ name: 'web', id: `worker-${i}`, version: '1.0.0', interfaces });
        await registry.deregister({ name: 'web', id: `worker-${i}` });
      }
      await page.goto(`${registry.url}/ui/#/services/web`);
      await headline(page, 'web is flapping. 1 ').waitFor();

      // After a restart of the cluster, clients can still call the instances that are left.
      const overview = await registry.overview();
      const problems = overview.problems.map((each) => ({
        ...each,
        kind: 'expired',
        instances_up: 0,
        verdict: { ...each.verdict, serving: 0 },
      }));
      await page.addInitScript('delete globalThis.SharedWorker');
      await page.route('**/v1/overview*', async (route) => {
        await route.fulfill({ response: await route.fetch(), json: { ...overview, problems } });
      });
      await page.goto(`${registry.url}/ui/#/`);
      await page.reload();
      await page.locator('.problems').getByText('flapping', { exact: true }).first().waitFor();
      await page.getByText('At risk: web.').waitFor();
    },
  );

  // The gate checks on the list of services that rows stay in their place under the pointer.
  it.runIf(isLongRun)(
    'lets problems stay where they are while the pointer is on one, so that a click opens the right service',
    async () => {
      await using registry = await startWith(
        ['mail', 'web'].flatMap((name) => instancesOf(name, 1, { ttl: failingLease })),
      );
      await registry.advance(181_000);
      await registry.heartbeat({ name: 'web', id: 'web-1' });
      await using page = await openUi(registry.url);
      const names = () => page.locator('.problems li b').allTextContents();
      await page.locator('.problems').getByRole('link', { name: 'mail', exact: true }).hover();
      await registry.register({
        name: 'shop',
        version: '1.0.0',
        interfaces,
        metadata: { dependencies: ['billing'] },
      });
      await page.getByText('Breaks shop.').waitFor();
      expect(await names()).toEqual(['mail', 'billing']);
      // A problem that has ended keeps its place.
      await registry.heartbeat({ name: 'mail', id: 'mail-1' });
      await headline(page, '1 service needs attention').waitFor();
      expect(await names()).toEqual(['mail', 'billing']);
      expect(await page.getByText('At risk').isVisible()).toBe(false);
      await page.getByRole('heading', { level: 1 }).hover();
      await expect.poll(names).toEqual(['billing']);
    },
  );

  it('moves the focus to the next problem when one is solved', async () => {
    await using registry = await startWith(
      ['mail', 'shop', 'web'].flatMap((name) => instancesOf(name, 1, { ttl: failingLease })),
    );
    await registry.advance(181_000);
    await using page = await openUi(registry.url);
    const focused = () =>
      page.evaluate('document.activeElement.getAttribute("aria-label") ?? document.activeElement.textContent');
    await page.getByRole('link', { name: 'Changes of mail' }).focus();
    await registry.heartbeat({ name: 'mail', id: 'mail-1' });
    await headline(page, '2 services need attention').waitFor();
    // The row stays as long as somebody may use it.
    await expect.poll(focused).toBe('Changes of mail');
    const movePointerPast = async () => {
      await page.locator('.problems ul').hover();
      await page.getByRole('heading', { level: 1 }).hover();
    };
    await movePointerPast();
    await expect.poll(focused).toBe('shop');
    for (const name of ['shop', 'web']) await registry.heartbeat({ name, id: `${name}-1` });
    await page.getByText('All 3 instances are serving.').waitFor();
    await movePointerPast();
    await expect.poll(focused).toBe('Timeline');
  });

  // In the gate, `overview-maker.gate.test.ts` checks the same promise.
  it.runIf(isLongRun)(
    'leads to the service that failed first, even after the services that need it have crashed',
    async () => {
      const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
      const instance = { version: '1.0.0', interfaces, ttl };
      await using registry = await startWith([
        { ...instance, name: 'vault' },
        { ...instance, name: 'accounts', metadata: { dependencies: ['vault'] } },
        ...instancesOf('gateway', 1, { metadata: { dependencies: ['accounts'] } }),
      ]);
      await registry.advance(60_000);
      await using page = await openUi(registry.url);
      await page.getByText('Breaks gateway.').waitFor();
      await page.getByText('Breaks accounts.').waitFor();
      await page.locator('.problems').getByRole('link', { name: 'vault', exact: true }).first().click();
      await headline(page, 'vault is down. It is not registered.', 'Needed by 1 service.').waitFor();
      await page.locator('.related').getByRole('link', { name: 'accounts' }).waitFor();
      await page.getByRole('link', { name: 'Graph' }).last().click();
      await headline(page, 'vault and accounts are down.').waitFor();
      await page.getByText('Without vault: accounts breaks, and 1 other indirectly.').waitFor();
      // The order in which they have to start again.
      const steps = () => page.locator('.startup dd .name').allTextContents();
      await expect.poll(steps).toEqual(['vault', 'accounts', 'gateway']);
      expect(page.errors).toEqual([]);
    },
  );

  // In the gate, the next test checks the names in the strip.
  it.runIf(isLongRun)(
    'names problems that are close together beside their strokes, without covering one by the other',
    async () => {
      const short = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 3_600 };
      const problems = ['first-problem', 'second-problem'];
      await using registry = await startWith([
        ...['a', 'b', 'c'].flatMap((name) => instancesOf(name, 20)),
        ...instancesOf('g', 15),
        ...problems.map((name) => ({ name, id: name, version: '1.0.0', interfaces, ttl: short })),
      ]);
      await registry.advance(30_000);
      await using page = await openUi(registry.url);
      await headline(page, '2 services need attention').waitFor();
      const labels = await page.locator('.strip span.bad:not([hidden])').evaluateAll((all) =>
        all.map((label) => {
          const { left, right } = label.getBoundingClientRect();
          return { name: label.textContent, left, right };
        }),
      );
      expect(labels.map(({ name }) => name)).toEqual(problems);
      expect(labels[1]?.left).toBeGreaterThan(labels[0]?.right ?? 0);
      // The names of the others appear at the pointer.
      const other = page.locator('.strip').getByText('a', { exact: true });
      expect(await other.isVisible()).toBe(false);
      await page.locator('.strip a').first().hover();
      await other.waitFor();
    },
  );

  it('names the worst problem in the strip rather than others beside it', async () => {
    const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 3_600 };
    const failing = ['cache', 'catalogue', 'customers', 'delivery'].map((name) => ({
      name,
      version: '1.0.0',
      interfaces,
      ttl,
    }));
    const metadata = { dependencies: ['database'] };
    const all = [...failing, ...instancesOf('database', 1), ...instancesOf('web', 3, { metadata })];
    await using registry = await startWith(all);
    await registry.deregister({ name: 'database', id: 'database-1' });
    await registry.advance(30_000);
    await using page = await openUi(registry.url);
    await headline(page, '5 services need attention').waitFor();
    await page.locator('.strip span').getByText('database', { exact: true }).waitFor();
  });

  it('keeps everything below the headline in its place when no member responds', async () => {
    await using registry = await startWith(instancesOf('a-service', 3, { metadata: { dependencies: ['mail'] } }));
    await using page = await openUi(registry.url);
    await page.setViewportSize({ width: 500, height: 800 });
    const problems = page.getByRole('heading', { name: 'Needs attention', exact: true });
    const before = await problems.boundingBox();
    await registry[Symbol.asyncDispose]();
    await page.getByText('This browser reaches no member.').waitFor();
    expect(await problems.boundingBox()).toEqual(before);
  });

  it('uses the past tense on a phone that no member responds to, and the notice fits', async () => {
    await using registry = await startTestRegistry();
    using client = new ManifestClient(registry.url);
    const ttl = { ...patient, unhealthy_after: 30 };
    await client.register({ name: 'web', id: 'web-1', version: '1.0.0', interfaces, ttl });
    await registry.advance(30_000);
    await using page = await openUi(registry.url, { size: 'phone' });
    await page.getByText('web-1 is removed in').waitFor();
    await registry.close();
    await page.getByText(/web-1 was to be removed at \d\d:\d\d:\d\d\./).waitFor();
    const button = await page.getByRole('button', { name: 'Retry now' }).boundingBox();
    expect((button?.x ?? 0) + (button?.width ?? 0)).toBe(390 - 16);
  });

  it('fits on a phone, in the dark theme as well', async () => {
    await using registry = await startTestRegistry();
    using client = new ManifestClient(registry.url);
    for (let i = 0; i < 300; i++) {
      await client.register({
        // One of them has more instances than fit on a line.
        name: `service-${Math.min(i, 150)}`,
        version: '1.0.0',
        interfaces,
        ttl: patient,
        metadata: { dependencies: ['gone'] },
      });
    }
    await using page = await openUi(registry.url, { size: 'phone', theme: 'dark' });
    await page.getByText('1 service needs attention').waitFor();
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
    await expectAccessible(page);
  });

  it.each(['CLI', 'Python', 'TypeScript'])('shows how to register the first service with %s', async (language) => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByRole('tab', { name: language }).click();
    const text = (await page.getByRole('tabpanel', { name: language }).locator('pre').textContent()) ?? '';
    const program = text.replaceAll('9000', String((await freePorts(1))[0]));
    const [command, ...flags] = {
      CLI: ['bash', '-c'],
      Python: ['python3', '-c'],
      TypeScript: [process.execPath, '--input-type=module', '--eval'],
    }[language] ?? [''];
    // The Python program ends at the end of its input.
    const child = spawn(command ?? '', [...flags, program], { cwd: projectDirectory, detached: true });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data));
    try {
      const title = headline(page, 'All services are up.', '1 instance of 1 service.');
      const ended = once(child, 'exit').then(() => Promise.reject(new Error(`The program ended: ${output}`)));
      await Promise.race([title.waitFor(), ended]);
    } finally {
      if (child.pid && child.exitCode === null) process.kill(-child.pid, 'SIGKILL');
    }
  });

  it('does not claim that a registry is new that has older changes on disk', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByText('This registry began').waitFor();
    // Playwright cannot respond to the requests of a shared worker.
    await page.addInitScript('delete globalThis.SharedWorker');
    await page.route('**/v1/history*', async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, json: { ...(await response.json()), next: 7 } });
    });
    await page.reload();
    await page.getByRole('heading', { name: 'No services are registered.' }).waitFor();
    expect(await page.getByText('This registry began').count()).toBe(0);
    await page.getByRole('main').getByRole('link', { name: 'timeline' }).click();
    await page.getByRole('link', { name: 'Older changes' }).waitFor();
  });

  it('shows how to register the first service, with a command that works', async () => {
    await using registry = await startTestRegistry();
    await using page = await openUi(registry.url);
    await page.getByRole('heading', { name: 'No services registered yet.' }).waitFor();
    await expectAccessible(page);
    await page.getByRole('tab', { name: 'curl' }).focus();
    await page.keyboard.press('ArrowRight');
    expect(await page.getByRole('tabpanel').textContent()).toContain('npx chora-manifest register billing');
    await page.keyboard.press('ArrowLeft');
    const command = await page.getByRole('tabpanel').locator('pre').textContent();
    await promisify(execFile)('sh', ['-c', command ?? '']);
    await headline(page, 'All services are up.', '1 instance of 1 service.').waitFor();
    // The page no longer shows how to send a heartbeat, so the command has to.
    await registry.advance(20_000);
    await promisify(execFile)('sh', ['-c', command?.split('\n').at(-1) ?? '']);
    await registry.advance(20_000);
    using client = new ManifestClient(registry.url);
    expect((await client.getInstances('billing'))[0]?.status).toBe('up');
    // Somebody who looks for it needs the changes more than an introduction.
    await fetch(`${registry.url}/v1/services/billing/billing-1`, { method: 'DELETE' });
    await headline(page, 'No problem is known.', '0 instances of 0 services.').waitFor();
    await page.getByText('billing-1 deregistered').waitFor();
    expect(page.errors).toEqual([]);
  });
});
