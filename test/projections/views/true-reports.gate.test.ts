import { beforeEach, describe, expect, test } from 'vitest';
import { renderOverview } from '../../../src/cli/terminal/overview.ts';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import type { CallingService } from '../../../src/shared/model/causes/call-reports.ts';
import { completeChecks } from '../../../src/shared/replicated/checks/check-schemas.ts';
import { registration } from '../../harness/machine-driver.ts';
import { CalledWorld } from './verdict/called-world.ts';
import { readsOf, whyOf } from './verdict/reporters.ts';

let world: CalledWorld;
beforeEach(() => {
  world = new CalledWorld();
  world.start('db', production);
});

const production = { environment: 'production' } as const;
const staging = { environment: 'staging' } as const;
const preview = 'pr-7-on-staging';
const why = (service: string, environment?: string) => whyOf(world, service, environment);
const overviewIn = (environment?: string) => readsOf(world).overviewIn(environment);

function startChecked(instance: string, options = {}): void {
  world.start(instance, { hasCheck: true, ...options });
  world.report(instance, 'passing');
}

/** Lets a caller send two reports on calls that all got 500. The first of those calls came 8 s before the first report. */
function failCalls(caller: CallingService, name: string, id: string, isCrossing = false): void {
  for (let report = 0; report < 2; report++) {
    world.wait(report === 0 ? 1 : 10);
    const lease_id = world.state.catalog.find(name, id)?.leaseId ?? 0;
    const counts = { calls: 20, failures: 20, failure: '500', first_failure_age_ms: 8_000 } as const;
    world.calls.callReports.add(
      { caller, instances: [{ name, id, lease_id, ...counts, isCrossing }] },
      '10.0.0.7',
      world.wallMs,
    );
  }
}

describe('a report on one environment', () => {
  test('lists only the dependents that need the service there', () => {
    world.start('db/s', staging);
    world.start('report', { ...staging, dependencies: ['db'] });
    world.crash('db');
    for (const environment of [undefined, 'production'])
      expect(overviewIn(environment).problems).toMatchObject([{ service: 'db', dependents: ['web'], instances: 0 }]);
    expect(overviewIn('staging')).toMatchObject({ problems: [], instances: 2, services: 2 });
    expect(overviewIn('staging').environments).toEqual([
      { ...production, services: 1, problems: 1 },
      { ...staging, services: 2, problems: 0 },
    ]);
  });

  test('has only the edges of that environment', () => {
    world.start('web/s', { ...staging, dependencies: ['fraud'] });
    expect(readsOf(world).graphIn('production')).toMatchObject({ edges: [{ from: 'web', to: 'db' }], missing: [] });
    expect(readsOf(world).graphIn('staging')).toMatchObject({ edges: [{ to: 'fraud' }], missing: [{ name: 'fraud' }] });
  });

  test('does not tell the outage of another environment as its own', async () => {
    world.start('pay/a');
    world.start('pay/s', staging);
    world.wait(60);
    world.stop('pay/s');
    expect(await why('pay')).toMatchObject({ ...production, summary: expect.stringContaining('with no outage') });
  });

  test('calls an outage of all its instances whole', async () => {
    startChecked('api/a');
    startChecked('api/s', staging);
    for (const status of ['critical', 'passing'] as const) {
      world.wait(60);
      world.report('api/a', status);
    }
    expect((await why('api')).summary).toContain('It was down from');
  });

  test('keeps a preview whose only instance has crashed', () => {
    world.start('cart', { environment: preview });
    world.crash('cart');
    const lost = { name: 'cart', instances: 0, verdict: { state: 'down' } };
    expect(readsOf(world).graph.previews).toMatchObject([{ environment: preview, services: [lost] }]);
    expect(overviewIn(preview).problems).toMatchObject([{ service: 'cart' }]);
    expect(overviewIn()).toMatchObject({
      problems: [],
      environments: [production, { environment: preview, problems: 1 }],
    });
  });

  test('shows the failing calls of a preview, and its base does not', async () => {
    world.start('pricing', staging);
    world.start('cart', { environment: preview, dependencies: ['pricing'] });
    failCalls({ name: 'cart', id: 'a', environment: preview }, 'pricing', 'a', true);
    expect((await why('cart', preview)).summary).toContain('from cart to pricing got 500');
    expect((await why('pricing', 'staging')).summary).toMatch(/^pricing is up in staging, with no outage[^.]*\.$/);
  });

  test('misses no dependency that a caller reaches by naming another environment', async () => {
    const load = { environment: 'staging-perf', dependencies: ['db'] } as const;
    world.start('load', load);
    failCalls({ name: 'load', id: 'a', environment: 'staging-perf' }, 'db', 'a', true);
    expect((await why('db', 'staging-perf')).verdict).toMatchObject({ needs_attention: false });
    world.start('other', load);
    expect((await why('db', 'staging-perf')).verdict).toMatchObject({ state: 'missing', needs_attention: true });
  });

  test('names a caller from another environment only beside the failures of its own callers', async () => {
    world.start('load', { environment: 'staging-perf', dependencies: ['db'] });
    failCalls({ name: 'load', id: 'a', environment: 'staging-perf' }, 'db', 'a', true);
    expect(JSON.stringify(await why('db'))).not.toContain('load');
    failCalls({ name: 'web', id: 'a', ...production }, 'db', 'a');
    expect((await why('db')).summary).toContain('Calls from load in staging-perf fail too.');
  });
});

describe('the times of a report', () => {
  test('date failing calls from the first failure, and blame no later crash', async () => {
    world.start('audit');
    world.start('mail', { dependencies: ['audit'] });
    world.wait(700);
    const firstMs = world.wallMs - 7_000;
    world.crash('audit');
    failCalls({ name: 'desk', id: 'a' }, 'mail', 'a');
    const explanation = await why('mail');
    expect(explanation.began_at).toBe(new Date(firstMs).toISOString());
    expect(explanation).not.toHaveProperty('cause');
  });

  test('cover no time in which an instance has served, and give a lasting problem no end', async () => {
    startChecked('wiki');
    for (const status of ['critical', 'passing', 'critical', 'passing', 'critical'] as const) {
      world.wait(15);
      world.report('wiki', status);
    }
    expect((await why('wiki')).summary).toContain(`has been down since ${world.now.replace('.000', '')}`);
    world.report('wiki', 'passing');
    expect(await why('wiki')).toMatchObject({ verdict: { state: 'flapping' } });
    expect(await why('wiki')).not.toHaveProperty('ended_at');
  });
});

describe('an outage', () => {
  test('lasts when a host agent removes the failed instance', async () => {
    startChecked('edge');
    world.report('edge', 'critical');
    world.wait(60);
    world.stop('edge', 'its check stayed critical');
    const { verdict, summary } = await why('edge');
    expect(verdict).toMatchObject({ state: 'down', needs_attention: true });
    expect(summary).not.toContain('deregistered');
  });

  test('is still explained after new instances have repaired it', async () => {
    for (const n of [1, 2, 3]) startChecked(`video/old-${n}`, { host: `10.0.0.${n}` });
    world.wait(700);
    for (const n of [1, 2, 3]) world.report(`video/old-${n}`, 'critical');
    const began_at = world.now;
    for (const n of [1, 2, 3]) {
      world.wait(5);
      world.stop(`video/old-${n}`, 'stopped by SIGTERM');
      world.start(`video/new-${n}`, { hasCheck: true, host: `10.0.0.${n}` });
      world.report(`video/new-${n}`, 'critical');
      world.wait(2);
      world.report(`video/new-${n}`, 'passing');
    }
    expect(await why('video')).toMatchObject({ began_at });
  });

  test('of an indirect dependency is named after its end', async () => {
    world.start('shop', { ...production, dependencies: ['web'] });
    world.wait(60);
    world.crash('db');
    world.wait(15);
    world.start('db', production);
    expect((await why('shop')).summary).toContain('No instance of db served from');
  });
});

describe('a program that takes a new id at each start', () => {
  /** Returns the instance as `SERVICE/ID`. */
  function launch(ID: string, host: number): string {
    const address = `192.0.2.${host}`;
    const Check = { HTTP: `http://${address}/health`, Interval: '1s' };
    const { body, compat } = toRegistration(parseService({ Name: 'rate', ID, Port: 80, Check }, `h${host}`, address));
    const plain = { ...registration('rate', body.id), interfaces: body.interfaces, metadata: body.metadata };
    const checks = completeChecks(body.checks ?? [], body.interfaces, plain.ttl);
    world.apply({
      type: 'register',
      registration: { ...plain, checks, compat, permanent: true },
      validateDependencies: false,
    });
    world.report(`rate/${body.id}`, 'passing');
    world.wait(700);
    return `rate/${body.id}`;
  }

  test('has one count of processes, and is named by its address', async () => {
    const ids = [1, 2, 1, 2].map((host, at) => launch(`rate-${at}b1e4c0a-77aa-4c1d-9f0e-1d2c3b4a5f6e`, host));
    expect((await why('rate')).verdict).toMatchObject({ serving: 2 });
    for (const id of [ids[0], ids[2]]) world.report(id ?? '', 'critical');
    const status = renderOverview(overviewIn(), false);
    expect(status.match(/\d+ of \d+/g)).toEqual(['3 of 4', '1 of 2', '1 of 2']);
    expect(status).toContain('rate at 192.0.2.1:80');
    expect(status + (await why('rate')).summary).not.toContain('77aa');
  });

  test('lacks nothing when only an earlier id of a serving process fails', async () => {
    const [earlier = ''] = ['rate-1', 'rate-2'].map((id) => launch(id, 1));
    world.report(earlier, 'critical');
    expect((await why('rate')).summary).toMatch(/^rate is up: 1 instance is serving/);
  });
});
