import { beforeEach, describe, expect, test } from 'vitest';
import { renderOverview } from '../../../../src/cli/commands/cluster/status.ts';
import { makingOverview } from '../../../../src/projections/views/overview-maker.ts';
import { findingServiceStates } from '../../../../src/projections/views/verdict/service-states.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import { tooFewInstances } from '../../../../src/shared/model/drains/refusal.ts';
import type { HostedCheck } from '../../../../src/shared/model/nodes/hosted.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { World } from '../verdict/world.ts';

let stage: World;
beforeEach(() => {
  stage = new World();
  stage.stop('web');
  for (const id of 'abc') stage.start(`api/${id}`, { min_up: 2, hasCheck: true });
  for (const id of 'abc') stage.report(`api/${id}`, 'passing');
  stage.wait(900);
});

const summaryOf = async (service = 'api') => (await stage.why(service)).summary;

function status(): string {
  const { catalog, position } = stage.state;
  return renderOverview(inOneGo(makingOverview(catalog, position, stage.history.recent, stage.records)).value, false);
}

/** Returns the verdict in the metrics, and the counts that are not 0. */
function metricsOf(name = 'api') {
  const found = inOneGo(findingServiceStates(stage.records)).services.find(({ service }) => service === name);
  return { state: found?.state, ...Object.fromEntries(Object.entries(found?.instances ?? {}).filter(([, n]) => n)) };
}

test('the advice to lower a minimum allows for a stopped instance that may return, as in a reboot', () => {
  stage.stop('api/c', 'stopped by SIGTERM');
  expect(status()).toContain('It usually has 3. If it is meant to stay smaller, lower min_up.');
  stage.wait(3_600);
  expect(status()).toContain('Add an instance or lower min_up.');
});

describe('a release that does not start', () => {
  test('is named at once, and needs attention after 10 minutes', async () => {
    stage.drain('api/a');
    stage.report('api/a', 'critical', 'refused');
    const named = /The http check of instance a .* "refused".* instance a was drained by ops/;
    expect.soft(await summaryOf()).toMatch(named);
    expect.soft(metricsOf()).toEqual({ state: 'up', serving: 2, draining: 1 });
    stage.wait(601);
    expect(await summaryOf()).toMatch(/^api has been partly down.*instance a was drained by ops/);
    expect(metricsOf()).toEqual({ state: 'degraded', serving: 2, failed: 1 });
  });

  test('gets no further time by failing again and again', async () => {
    stage.drain('api/a');
    for (let times = 0; times < 4; times++) {
      stage.report('api/a', 'passing');
      stage.report('api/a', 'critical');
      stage.wait(160);
    }
    expect(metricsOf()).toEqual({ state: 'degraded', serving: 2, failed: 1 });
    expect(await summaryOf()).toMatch(/^api has been partly down/);
  });

  test('has a series while its new instance is not ready', () => {
    stage.start('api/d', { version: '2.0.0', hasCheck: true });
    stage.report('api/d', 'critical');
    expect(metricsOf()).toEqual({ state: 'up', serving: 3, starting: 1 });
  });
});

describe('an instance that left while it was drained', () => {
  test('is named in place of the advice to lower the minimum, until another instance replaces it', async () => {
    stage.drain('api/c');
    stage.stop('api/c', 'stopped by SIGTERM');
    for (const text of [await summaryOf(), status()]) {
      expect(text).toMatch(/further drains wait until c returns/);
      expect(text).not.toContain('lower min_up');
    }
    stage.start('api/d');
    stage.stop('api/b');
    expect(status()).toContain('lower min_up');
  });

  test('is still named when the history of its restart is lost, as after a restore', async () => {
    stage.start('api/s', { environment: 'staging' });
    for (const id of 'sc') {
      stage.apply({ type: 'set-maintenance', name: 'api', id, draining: true, restart: true });
      stage.stop(`api/${id}`, 'stopped by SIGTERM');
    }
    const named = /further drains wait until c returns/;
    const [before] = named.exec(status()) ?? [];
    stage.wait(60);
    stage.history.reset(stage.state.position);
    for (const text of [await summaryOf(), status()]) expect.soft(text).toContain(before);
    stage.start('api/d');
    stage.stop('api/b');
    stage.history.reset(stage.state.position);
    expect(status()).toContain('lower min_up');
  });

  test('has failed if it does not return from a restart in 10 minutes, but not after another drain', async () => {
    const leave = (id: string) => {
      stage.apply({ type: 'set-maintenance', name: 'api', id, draining: true, restart: true, force: true });
      stage.stop(`api/${id}`, 'stopped by SIGTERM');
      stage.wait(5);
    };
    const comeBack = (id: string) => {
      stage.start(`api/${id}`, { min_up: 2 });
      stage.drain(`api/${id}`, false);
    };
    leave('c');
    leave('b');
    comeBack('b');
    expect(metricsOf()).toEqual({ state: 'up', serving: 2 });
    stage.wait(601);
    expect(metricsOf()).toEqual({ state: 'degraded', serving: 2, failed: 1 });
    for (const text of [await summaryOf(), status()])
      expect(text).toMatch(/partly down.*c .*has not returned from (its|the) restart/);
    comeBack('c');
    stage.drain('api/a');
    stage.stop('api/a');
    stage.wait(601);
    expect(metricsOf()).toEqual({ state: 'up', serving: 2 });
  });

  test('is considered in the advice of a refusal', () => {
    const lists = { counting: ['b'], counting_total: 1, not_counting: [], not_counting_total: 0 };
    const size = { min_up: 2, instances: 2, impossible: true };
    const { message } = tooFewInstances({ service: 'api', environment: 'production', ...size, ...lists });
    expect(message).toMatch(/If another instance is restarting, .* Otherwise start one first\.$/);
  });
});

test('restarts of a drained instance are no flapping', () => {
  for (let times = 0; times < 3; times++) {
    stage.drain('api/a');
    stage.report('api/a', 'critical');
    stage.wait(20);
    stage.report('api/a', 'passing');
    stage.drain('api/a', false);
  }
  expect(metricsOf()).toEqual({ state: 'up', serving: 3 });
});

describe('a drained node', () => {
  const onNode = [`${agentService}/n1`, 'front/f1', 'front/f2', 'shop/s1', 'shop/s2'];
  const host = (checks: readonly HostedCheck[] = [], boot = 'first') => {
    for (const [Name = '', id = '', at = 1] of [...onNode, 'shop/s3/2'].map((each) => each.split('/'))) {
      const node = { name: `n${at}`, address: `10.0.0.${at}`, meta: {}, version: '0.3.0' };
      const service = Name === agentService ? null : { Name, Port: 80 };
      const claim = { id: at === 1 ? boot : 'first' };
      const { body, own } = toHostedRegistration({
        node,
        service,
        checks: service && at === 1 ? checks : [],
        maintenance: null,
        claim,
      });
      const hosted = { ...registration(Name, id, body.metadata), ...own };
      stage.apply({ type: 'register', registration: hosted, validateDependencies: false });
    }
    stage.wait(60);
  };
  const drain = (draining = true, restart = false) => {
    const services = [agentService, 'front', 'shop'].map((name) => ({ name }));
    stage.apply({ type: 'set-node-maintenance', node: 'n1', draining, restart, note: 'kernel', services });
  };

  test('is explained with all its instances, and does not count a copy that was removed before', async () => {
    host();
    for (const status of ['up', 'unhealthy'] as const)
      stage.put('k8s', { service: 'front', environment: 'production' }, 'copy', { status });
    stage.change('k8s', { removals: [{ name: 'front', id: 'copy' }] });
    stage.wait(180);
    drain();
    expect
      .soft(await summaryOf('shop'))
      .toContain('the node n1 was drained with the reason "kernel", with instances s1 on n1 and s2 on n1.');
    expect.soft(await summaryOf('front')).toContain('with instances f1 on n1 and f2 on n1.');
    const { facts, summary } = await stage.why('front');
    expect(JSON.stringify(facts.filter(({ kind }) => kind === 'evidence'))).not.toContain('copy');
    expect(summary).not.toMatch(/first sign|Also|did not serve/);
  });

  test('has a line in the status until the drain is undone', () => {
    host();
    drain();
    expect(status()).toMatch(/node n1: drained since \S+ with the reason "kernel"\n/);
    drain(false);
    expect(status()).not.toContain('node n1');
  });

  test.each([
    [
      20,
      {
        cause: 'drain',
        summary: expect.stringContaining('because instances f1 on n1 and f2 on n1 were drained with the node'),
      },
      /^shop is up(?!.*down)/,
    ],
    [601, { cause: 'check' }, /was partly down/],
  ])(
    'is explained after its reboot, if the checks fail for a further %i s after the boot',
    async (seconds, ofFront, ofShop) => {
      const report = (status: 'passing' | 'critical') => {
        for (const [name = '', id = ''] of onNode.slice(1).map((each) => each.split('/')))
          stage.apply({ type: 'set-check', name, id, check: 'own', status, output: '' });
      };
      const check = {
        id: 'own',
        name: '',
        notes: '',
        kind: 'script',
        output: '',
        of_node: false,
        interval: 10,
        timeout: 2,
      } as const;
      host([{ ...check, status: 'passing' }]);
      drain(true, true);
      report('critical');
      stage.wait(20);
      expect(await stage.why('front')).toMatchObject({ cause: 'drain' });
      host([{ ...check, status: 'critical' }], 'second');
      stage.wait(seconds);
      report('passing');
      // The proof counts only the time in which the agent sends heartbeats.
      const leaseIds = Array.from(stage.state.catalog.all(), ({ leaseId }) => leaseId);
      for (const seconds of [0, 2, 2, 2, 2, 2, 2, 2]) {
        stage.wait(seconds);
        stage.apply({ type: 'heartbeats', leaseIds });
      }
      expect.soft(await stage.why('front')).toMatchObject(ofFront);
      expect(await summaryOf('shop')).toMatch(ofShop);
    },
  );

  test('misses a service that its agent drops at the boot, and that does not register again', async () => {
    host();
    drain(true, true);
    for (const instance of onNode.filter((each) => each.startsWith('front/'))) stage.stop(instance);
    stage.wait(60);
    expect((await stage.why('front')).verdict).toMatchObject({ needs_attention: false });
    stage.wait(600);
    expect(status()).toMatch(/front.*down/);
    expect((await stage.why('front')).verdict).toMatchObject({ needs_attention: true, failure: { kind: 'restart' } });
  });

  test('has 10 minutes for its reboot', async () => {
    host();
    drain();
    stage.wait(40, ...onNode);
    for (const instance of onNode) stage.lapse(instance);
    expect(status()).not.toMatch(/failed with its node|nodes remove/);
    expect(status()).toContain('its agent is silent, as during a reboot');
    expect(metricsOf('shop')).toEqual({ state: 'up', serving: 1, draining: 2 });
    expect(await summaryOf('shop')).toMatch(/^The agent of n1 stopped sending heartbeats.*shop is up/);
    expect(await stage.why('front')).toMatchObject({ cause: 'drain', verdict: { state: 'down', failed: 0 } });
    stage.wait(601);
    expect(status()).toContain('partly down; s2 on n1 failed with its node');
    expect(status()).toContain('nodes remove');
    expect(await summaryOf('shop')).toMatch(/1 of 3 instances/);
    expect(await summaryOf('front')).toContain('The agent of n1 stopped sending heartbeats');
  });
});

test('the facts of an outage give the beginning of an earlier drain, although the instance restarted during it', async () => {
  stage.drain('api/a');
  const drainedAt = stage.now;
  for (const result of ['critical', 'passing'] as const) {
    stage.wait(5);
    stage.report('api/a', result);
  }
  stage.drain('api/a', false);
  stage.wait(60);
  for (const id of 'abc') stage.report(`api/${id}`, 'critical');

  const { facts } = await stage.why('api');
  expect(facts.filter(({ text }) => / drained/.test(text))).toMatchObject([{ at: drainedAt, actor: 'ops (10.0.0.8)' }]);
});

describe.each(['a', 'e'])('a safe restart of a, whose new process registers as %s,', (id) => {
  const options = { host: '10.0.1.4', hasCheck: true };
  let drainedAt: string;
  beforeEach(() => {
    stage.start('db/a', options);
    stage.report('db/a', 'passing');
    stage.start('db/b');
    stage.wait(900);
    const restart = { draining: true, restart: true, run: { id: 'run-1' }, actor: 'ops (10.0.0.8)' };
    stage.apply({ type: 'set-maintenance', name: 'db', id: 'a', ...restart });
    drainedAt = stage.now;
    stage.wait(5);
    stage.stop('db/a', 'stopped by SIGTERM');
    stage.wait(5);
    stage.start(`db/${id}`, options);
    stage.report(`db/${id}`, 'passing');
    stage.wait(20);
    expect(stage.state.catalog.find('db', id)?.maintenance?.draining).toBe(true);
  });

  const [crash, undrain] = [() => stage.crash('db/b'), () => stage.drain(`db/${id}`, false)];
  test.each([
    ['an outage during the drain', [crash]],
    ['an outage that the end of the drain has ended', [crash, undrain, () => stage.start('db/b')]],
    ['a later outage', [undrain, crash]],
  ])('keeps the actor and the time of its drain in the account of %s', async (_, steps) => {
    for (const step of steps) {
      step();
      stage.wait(30);
    }
    const { summary, facts } = await stage.why('db');
    expect.soft(summary).not.toContain('drained by deploy');
    for (const [, at] of summary.matchAll(/At (\S+)Z, instance \w was drained/g)) expect.soft(drainedAt).toContain(at);
    expect(facts.filter(({ text }) => / drained/.test(text))).toMatchObject([
      { at: drainedAt, actor: 'ops (10.0.0.8)' },
    ]);
  });
});
