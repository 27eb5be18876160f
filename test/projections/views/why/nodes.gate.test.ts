import { describe, expect, it } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { reasonOf } from '../../../../src/projections/history/change-reasons.ts';
import { makingOverview } from '../../../../src/projections/views/overview-maker.ts';
import { searching } from '../../../../src/projections/views/search.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import type { HostedCheck, HostedInstance } from '../../../../src/shared/model/nodes/hosted.ts';
import { agentCheckId, agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { registration } from '../../../harness/machine-driver.ts';

const disk: HostedCheck = {
  id: 'disk',
  name: '',
  notes: '',
  kind: 'script',
  status: 'passing',
  output: '',
  of_node: true,
};
const own: HostedCheck = { ...disk, id: 'own', of_node: false };
const checkIds = [agentCheckId, disk.id, own.id];

/** `shop` runs on four nodes, and needs `db`. Only web-4 runs `db` and `mail`. Each node has the check `disk`. */
class Hosts extends Incidents {
  static readonly onWeb4 = ['db/db-4', `${agentService}/web-4`, 'shop/shop-4', 'mail/mail-4'];

  constructor() {
    super();
    for (const at of [1, 2, 3, 4]) {
      const name = `web-${at}`;
      const node = { name, address: `10.0.0.${at}`, meta: {}, version: '0.3.0' };
      this.#host(name, { node, service: null, checks: [disk], maintenance: null });
      for (const Name of at === 4 ? ['db', 'shop', 'mail'] : ['shop'])
        this.#host(`${Name}-${at}`, { node, service: { Name, Port: 80 }, checks: [disk, own], maintenance: null });
    }
    this.wait(900);
  }

  #host(id: string, hosted: HostedInstance, version = '1.0.0'): void {
    const { body, own } = toHostedRegistration(hosted);
    const metadata = { ...body.metadata, dependencies: body.name === 'shop' ? ['db'] : [] };
    this.apply({
      type: 'register',
      registration: { ...registration(body.name, id, metadata), ...own, version },
      validateDependencies: false,
    });
  }

  set(instance: string, check: string, status: 'passing' | 'critical', output = ''): void {
    const [name = '', id = ''] = instance.split('/');
    const { leaseId = 0, checks } = this.state.catalog.find(name, id) ?? {};
    const position = checkIds.indexOf(check);
    const revision = checks?.[position]?.revision ?? 0;
    this.apply({ type: 'report-checks', reports: [{ leaseId, position, revision, status, output, removes: false }] });
  }

  /** The check keeps its result through the reload of the agent's file. */
  upgradeShop1(status: 'passing' | 'critical'): void {
    const node = { name: 'web-1', address: '10.0.0.1', meta: {}, version: '0.3.0' };
    const checks = [disk, { ...own, status }];
    this.#host('shop-1', { node, service: { Name: 'shop', Port: 80 }, checks, maintenance: null }, '3.0.0');
  }

  killWeb4(): void {
    this.wait(40, ...Hosts.onWeb4);
    for (const instance of Hosts.onWeb4) this.lapse(instance);
  }

  get overview() {
    const { catalog, position } = this.state;
    return inOneGo(
      makingOverview(catalog, position, this.history.recent, { refusals: this.refusals, rosters: this.state.rosters }),
    ).value;
  }

  get time(): string {
    return this.now.replace(/\.\d+Z$/, 'Z');
  }
}

describe('nodes that fall silent together', () => {
  const shops = ['shop/shop-1', 'shop/shop-2', 'shop/shop-3'];

  it.each([
    [6, true],
    [20, false],
  ])('include one whose heartbeats arrived for %i s longer, as in a one-way cut: %s', async (seconds, isIncluded) => {
    const hosts = new Hosts();
    const early = [...shops.slice(1), ...Hosts.onWeb4];
    hosts.wait(seconds, ...early);
    hosts.wait(40, ...early, 'shop/shop-1');
    for (const instance of [...early, 'shop/shop-1']) hosts.lapse(instance);
    expect(hosts.overview.silences?.map((each) => each.silent_nodes?.includes('web-1'))).toEqual([isIncluded]);
    expect((await hosts.why('shop')).summary.includes('web-1, web-2, web-3 and web-4 fell silent together')).toBe(
      isIncluded,
    );
  });

  it('are stated even if they run only one service', async () => {
    const hosts = new Hosts();
    hosts.wait(40, ...shops);
    for (const instance of shops) hosts.lapse(instance);
    expect((await hosts.why('shop')).summary).toContain('web-1, web-2 and web-3 fell silent together');
  });
});

describe('a node in the reports', () => {
  it.each([30, 0])('has an end to its silence, if an instance fails its check %i s after that', async (seconds) => {
    const hosts = new Hosts();
    hosts.killWeb4();
    hosts.wait(20, ...Hosts.onWeb4);
    if (seconds === 0) hosts.set('shop/shop-4', 'own', 'critical', 'refused');
    const endedAt = hosts.time;
    for (const instance of Hosts.onWeb4) hosts.beat(instance);
    hosts.wait(seconds);
    hosts.set('shop/shop-4', 'own', 'critical', 'refused');
    const sentences = `the agent of web-4 stopped sending heartbeats. That failure ended at ${endedAt}.`;
    expect((await hosts.why('shop')).summary).toContain(sentences);
  });

  it('does not hide the instances that are out for other reasons', async () => {
    const hosts = new Hosts();
    hosts.set('shop/shop-2', 'own', 'critical', 'pool exhausted');
    hosts.drain('shop/shop-3');
    hosts.killWeb4();
    const { summary } = await hosts.why('shop');
    expect(summary).toContain('The agent of web-4 stopped');
    expect(summary).toContain('1 of 4 instances is serving');
    expect(summary).toContain('shop-2 on web-2 failed with "pool exhausted"');
    expect(summary).toContain('shop-3 on web-3 was drained');
  });

  it('is not reported to have stopped while the members refuse its token', () => {
    const hosts = new Hosts();
    hosts.refusals.add(
      { address: '10.0.0.4', name: agentService, id: 'web-4', lacksRight: false },
      hosts.wallMs + 1_000,
    );
    hosts.killWeb4();
    expect(renderOverview(hosts.overview, false)).toMatch(
      /node web-4 .*refused the token .*Check the token.*setup.*invitation/,
    );
  });

  it('needs attention while its agent runs and all of its several services fail', () => {
    const hosts = new Hosts();
    for (const instance of ['shop/shop-1', 'shop/shop-4', 'db/db-4']) hosts.set(instance, 'own', 'critical', 'refused');
    expect(hosts.overview.node_problems).toBeUndefined();
    hosts.wait(5);
    hosts.set('mail/mail-4', 'own', 'critical', 'refused');
    expect(hosts.overview.node_problems).toEqual([
      { node: 'web-4', address: '10.0.0.4', kind: 'services', services: 3, since: hosts.now },
    ]);
    expect(renderOverview(hosts.overview, false)).toContain('its agent runs, but all its services fail');
    hosts.set('db/db-4', 'own', 'passing');
    expect(hosts.overview.node_problems).toBeUndefined();
  });

  it('does not count as serving while it is drained, and needs no attention', async () => {
    const hosts = new Hosts();
    for (const at of [1, 2, 3, 4]) {
      hosts.drain(`${agentService}/web-${at}`);
      expect((await hosts.why(agentService)).verdict).toMatchObject({ serving: 4 - at, needs_attention: false });
      expect(hosts.overview.problems).toEqual([]);
    }
  });

  it('is the one cause of all that a dead host takes with it', async () => {
    const hosts = new Hosts();
    hosts.killWeb4();
    const why = await hosts.why('shop');
    expect(why.summary).toContain(
      `shop has been partly down since ${hosts.time}: 3 of 4 instances are serving. The agent of web-4 stopped sending heartbeats. 2 other services lost an instance on web-4 too.`,
    );
    expect(why).toMatchObject({ cause: 'node', verdict: { state: 'degraded', failure: { node: 'web-4' } } });
    expect((await hosts.why('db')).summary).toBe(
      `db has been down since ${hosts.time}: its only instance is not serving. The agent of web-4 stopped sending heartbeats. 2 other services lost an instance on web-4 too.`,
    );
    const status = renderOverview(hosts.overview, false);
    expect(status).toContain(
      'node web-4 at 10.0.0.4: its agent stopped sending heartbeats, and 3 services lost an instance',
    );
    expect(status).toContain('chora-manifest nodes remove web-4');
    expect(status).toContain('partly down; shop-4 on web-4 failed with its node');
    expect(hosts.overview.problems.map(({ service }) => service).sort()).toEqual(['db', 'mail', 'shop']);
    const [latest] = hosts.history.recent.ofService('shop');
    expect(latest && reasonOf(latest)).toBe('the agent of web-4 stopped sending heartbeats');
    expect(await hosts.why(agentService)).toMatchObject({
      summary: expect.stringContaining('The node web-4'),
      verdict: { state: 'up', needs_attention: false },
    });
  });

  it('is explained as a node if the question names it', async () => {
    const hosts = new Hosts();
    hosts.killWeb4();
    expect((await hosts.why('web-4')).summary).toMatch(
      /^web-4 is a node, and not a service\. The node web-4 has needed attention/,
    );
  });

  it('needs no attention when it has returned, and still explains the outage', async () => {
    const hosts = new Hosts();
    for (let times = 0; times < 3; times++) {
      hosts.killWeb4();
      hosts.wait(90);
      for (const instance of Hosts.onWeb4) hosts.beat(instance);
    }
    expect(hosts.overview).not.toHaveProperty('node_problems');
    expect(hosts.overview.problems.map(({ service }) => service)).not.toContain(agentService);
    expect(await hosts.why('mail')).toMatchObject({ cause: 'node', verdict: { state: 'flapping' } });
  });

  it('is the cause if its own check fails, and not if the check of a service fails', async () => {
    const hosts = new Hosts();
    hosts.set('shop/shop-1', 'own', 'critical', 'HTTP 500');
    expect(await hosts.why('shop')).toMatchObject({
      cause: 'check',
      summary: expect.stringContaining('The check own of instance shop-1 on web-1 failed with "HTTP 500"'),
    });
    expect(hosts.overview).not.toHaveProperty('node_problems');
    for (const instance of Hosts.onWeb4) hosts.set(instance, 'disk', 'critical', 'disk full');
    expect(await hosts.why('mail')).toMatchObject({
      cause: 'node',
      summary: expect.stringContaining('The check disk of the node web-4 failed with "disk full". 2 other services'),
    });
    expect(hosts.overview.node_problems).toMatchObject([{ node: 'web-4', kind: 'check', check: 'disk', services: 3 }]);
  });

  it('explains a drain by its maintenance, and not the maintenance of one service', async () => {
    const hosts = new Hosts();
    const maintain = (instance: string) => {
      const [name = '', id = ''] = instance.split('/');
      hosts.apply({ type: 'set-maintenance', name, id, draining: true, reason: 'new kernel' });
    };
    maintain('db/db-4');
    expect((await hosts.why('db')).summary).not.toContain('node');
    hosts.wait(60);
    for (const instance of Hosts.onWeb4.slice(1)) maintain(instance);
    const clause = 'the node web-4 went into maintenance with the reason "new kernel"';
    expect((await hosts.why('mail')).summary).toContain(clause);
    expect((await hosts.why('shop')).summary).toContain(`${clause}, with instance shop-4 on web-4.`);
    expect(hosts.overview).not.toHaveProperty('node_problems');
  });

  it('names both addresses while a second agent asks for its name', () => {
    const hosts = new Hosts();
    const rival = { address: '10.0.0.99', name: agentService, id: 'web-4', lacksRight: false, isRival: true };
    hosts.refusals.add(rival, hosts.wallMs);
    expect(renderOverview(hosts.overview, false)).toContain(
      'node web-4 at 10.0.0.4: the agent at 10.0.0.99 asks for the same name',
    );
    hosts.wait(121);
    expect(hosts.overview).not.toHaveProperty('node_problems');
  });

  it('is found once by its name', () => {
    expect(inOneGo(searching(new Hosts().state.catalog, 'web-4', 10))).toEqual([
      { kind: 'instance', service: agentService, instance: 'web-4', match: 'web-4', status: 'up' },
    ]);
  });
});

describe('a version that changes in place', () => {
  it.each([
    ['critical', false],
    ['critical', true],
    ['passing', false],
    ['passing', true],
  ] as const)('is named if it fails (the check was %s, drained: %s)', async (status, isDrained) => {
    const hosts = new Hosts();
    if (isDrained) hosts.drain('shop/shop-1');
    hosts.set('shop/shop-1', 'own', status);
    hosts.wait(3);
    hosts.upgradeShop1(status);
    hosts.wait(3);
    hosts.set('shop/shop-1', 'own', 'critical', 'HTTP 404');
    // A drained instance has ten minutes to become ready.
    hosts.wait(isDrained ? 601 : 90);
    const { summary, cause } = await hosts.why('shop');
    // For the roster, a version that registers with a passing check has served, and is no longer starting.
    const named = status === 'critical' ? 'version 3.0.0' : 'shop-1 on web-1 failed a check';
    expect.soft(renderOverview(hosts.overview, false)).toContain(named);
    expect.soft(summary).toMatch(/shop-1 on web-1 failed with "HTTP 404".*Version 3.0.0 .*likely cause/);
    expect.soft(cause).toBe('release');
  });

  it.each([
    ['critical', 3],
    ['passing', 120],
  ] as const)('is not called unready once it has worked (the check was %s)', async (status, seconds) => {
    const hosts = new Hosts();
    hosts.set('shop/shop-1', 'own', status);
    hosts.upgradeShop1(status);
    hosts.set('shop/shop-1', 'own', 'passing');
    hosts.wait(seconds);
    hosts.set('shop/shop-1', 'own', 'critical', 'HTTP 404');
    expect(renderOverview(hosts.overview, false) + (await hosts.why('shop')).summary).not.toContain('become ready');
  });
});
