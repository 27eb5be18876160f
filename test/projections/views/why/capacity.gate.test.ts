import { describe, expect, it } from 'vitest';
import { Incidents } from '../../../harness/incidents.ts';

function startChecked(stage: Incidents, instance: string, version: string, failure?: string): void {
  stage.start(instance, { version, hasCheck: true });
  stage.report(instance, failure ? 'critical' : 'passing', failure);
}

describe('instances that do not serve', () => {
  it('are named with their version and their output while they start', async () => {
    const stage = new Incidents();
    for (const id of 'abcd') startChecked(stage, `shop/${id}`, '1.0.0');
    stage.wait(900);
    for (const id of 'ef') startChecked(stage, `shop/${id}`, '2.0.0', 'HTTP 503');
    const { summary, cause } = await stage.why('shop');
    expect(summary).toMatch(/^shop is up.* instances e and f .*HTTP 503.*not ready yet. Version 2.0.0/);
    expect(cause).toBeUndefined();
  });

  it('keep their cause when a rollout exchanges another instance', async () => {
    const stage = new Incidents();
    for (const id of 'abc') stage.start(`shop/${id}`);
    stage.wait(900);
    stage.crash('shop/a');
    stage.wait(10);
    stage.stop('shop/b');
    stage.start('shop/d');
    stage.wait(10);
    const why = await stage.why('shop');
    expect([why.verdict?.state, why.cause, why.ended_at]).toEqual(['degraded', 'crash', undefined]);
    const at = stage.now;
    stage.wait(400);
    stage.start('shop/e');
    const replaced = stage.now;
    stage.wait(400);
    stage.start('shop/f');
    expect(await stage.why('shop', { at })).toMatchObject({ cause: 'crash', ended_at: replaced });
  });

  it('blame the release that has replaced most of them, and is not ready', async () => {
    const stage = new Incidents();
    for (const id of 'abcd') startChecked(stage, `shop/${id}`, '1.0.0');
    stage.wait(900);
    for (const id of 'abc') {
      stage.stop(`shop/${id}`);
      startChecked(stage, `shop/${id}`, '2.0.0', 'HTTP 503');
    }
    stage.wait(10);
    const { cause, summary } = await stage.why('shop');
    expect(summary).toMatch(/partly down.*1 of 4 instances.*HTTP 503.*Version 2.0.0.*likely cause/);
    expect(cause).toBe('release');
    const at = stage.now;
    stage.wait(60);
    for (const id of 'abc') stage.report(`shop/${id}`, 'passing');
    for (const query of [{ at }, {}])
      expect(await stage.why('shop', query)).toMatchObject({ cause, ended_at: stage.now });
  });

  it('are counted in a slow crash loop', async () => {
    const stage = new Incidents();
    stage.start('shop');
    for (let crashes = 0; crashes < 3; crashes++) {
      stage.wait(400);
      stage.crash('shop');
      stage.wait(4);
      stage.start('shop');
    }
    expect((await stage.why('shop')).summary).toMatch(/^shop has been flapping.*exit code 7.*3 times/);
  });

  it('have no version unless somebody stated one', async () => {
    const stage = new Incidents();
    startChecked(stage, 'shop', '0.0.0');
    stage.report('shop', 'critical');
    stage.report('shop', 'passing');
    expect((await stage.why('shop')).facts.at(-1)?.text).toBe('Instance a was up again.');
  });
});

describe('instances that fall silent together', () => {
  it.each([
    [['h1', 'h2', 'h3'], 'what they share'],
    [['h1', 'h1', 'h1'], 'that host'],
  ])('on %j lead to the advice to check %s, and to no guess', async (hosts, suspect) => {
    const stage = new Incidents();
    const names = ['db', 'mail', 'shop'];
    for (const [at, host] of hosts.entries()) stage.start(`${names[at]}`, { host, dependencies: at > 0 ? ['db'] : [] });
    stage.wait(900);
    stage.wait(40, ...names);
    for (const name of names) stage.lapse(name);
    const { summary, cause } = await stage.why('shop');
    expect(summary).toMatch(new RegExp(`3 instances of 3 services .* fell silent together\\. Check ${suspect}`));
    expect(summary).not.toContain('likely');
    expect(cause).toBe('heartbeats');
  });
});

describe('a dependency', () => {
  it.each([
    ['production', 'crash'],
    ['staging', 'dependency'],
  ] as const)(
    'that has failed in %s beside an instance without a label gives the cause %s',
    async (environment, cause) => {
      const stage = new Incidents();
      stage.start('db/shared');
      stage.start('db/own', { environment });
      stage.start('web', { environment, dependencies: ['db'] });
      stage.wait(900);
      stage.wait(30, 'db/own');
      stage.lapse('db/own');
      stage.crash('web');
      expect((await stage.why('web')).cause).toBe(cause);
    },
  );
});

it('a lasting outage has the first and the latest output of its check', async () => {
  const stage = new Incidents();
  startChecked(stage, 'shop', '1.0.0');
  stage.report('shop', 'critical', 'Connection refused');
  expect((await stage.why('shop')).summary).not.toContain('latest result');
  stage.report('shop', 'critical', 'HTTP 404');
  expect((await stage.why('shop')).summary).toMatch(/HTTP 404.*It began when.*Connection refused/);
});
