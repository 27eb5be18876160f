import { beforeEach, describe, expect, test } from 'vitest';
import { makingOverview } from '../../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import type { Cause } from '../../../../src/shared/model/causes/explanation.ts';
import { Incidents } from '../../../harness/incidents.ts';

let stage: Incidents;
beforeEach(() => {
  stage = new Incidents();
});

async function expectWhy(service: string, cause: Cause | undefined, words: string, query = {}) {
  const explanation = await stage.why(service, query);
  expect(explanation.summary).toContain(words);
  expect(explanation.cause).toBe(cause);
  return explanation;
}

describe('one service', () => {
  test.each([
    ['exit code 7', 'crash', 'crashed with exit code 7'],
    ['signal SIGKILL', 'crash', 'crashed with signal SIGKILL'],
    ['exception KeyError', 'crash', 'crashed with exception KeyError'],
    ['exit code 0', 'deregistration', 'ended with exit code 0'],
    ['stopped by SIGTERM', 'deregistration', 'was stopped by SIGTERM'],
    ['signal lost\nagain', 'deregistration', 'by ops (10.0.0.8) with the reason "signal lost again"'],
    [undefined, 'deregistration', 'was deregistered by ops (10.0.0.8).'],
  ] as const)('explains a deregistration with the reason %j', async (reason, cause, words) => {
    stage.start('api');
    stage.wait(60);
    stage.stop('api', reason);
    expect((await expectWhy('api', cause, words)).began_at).toBe(stage.now);
  });

  test('dates a crash loop to its first crash', async () => {
    const began = stage.now;
    for (let crashes = 0; crashes < 40; crashes++) {
      stage.start(`api/${crashes}`);
      stage.crash(`api/${crashes}`);
      stage.wait(5);
    }
    expect((await expectWhy('api', 'crash', 'after 39 such failures')).began_at).toBe(began);
  });

  test.each([
    [40, 'after 39 such failures'],
    [200, 'after at least 149 such failures'],
  ])('counts %i crashes in the overview, which reads the last 300 events', async (count, words) => {
    for (let crashes = 0; crashes < count; crashes++) {
      stage.start('api');
      stage.crash('api');
      stage.wait(5);
    }
    const { catalog, position, rosters } = stage.state;
    const records = { refusals: stage.refusals, rosters };
    const { problems } = inOneGo(makingOverview(catalog, position, stage.history.recent, records)).value;
    expect(problems[0]?.facts?.[0]?.text).toContain(words);
    await expectWhy('api', 'crash', `after ${count - 1} such failures`);
  });

  test('states nothing in the overview about failures that its 300 events cover only in part', async () => {
    for (const id of 'abc') stage.start(`api/${id}`, { hasCheck: true });
    for (const id of 'abc') stage.report(`api/${id}`, 'passing');
    const fail = (id: string, output: string) => {
      stage.wait(1);
      stage.report(`api/${id}`, 'critical', output);
      stage.report(`api/${id}`, 'passing');
    };
    for (const id of 'aaab') fail(id, 'HTTP 503');
    for (let starts = 0; starts < 150; starts++) {
      stage.start(`api/${starts}`);
      stage.stop(`api/${starts}`, 'done');
    }
    fail('c', 'HTTP 503');
    stage.report('api/b', 'critical', 'HTTP 500');
    const { catalog, position, rosters } = stage.state;
    const records = { refusals: stage.refusals, rosters };
    const { problems } = inOneGo(makingOverview(catalog, position, stage.history.recent, records)).value;
    const texts = problems[0]?.facts?.map(({ text }) => text) ?? [];
    expect(texts[0]).toContain('HTTP 500');
    expect((await stage.why('api')).current_facts?.map(({ text }) => text)).toEqual(expect.arrayContaining(texts));
  });

  test('quotes a failing check, and reports the recovery', async () => {
    stage.start('api', { hasCheck: true });
    await expectWhy('api', undefined, 'had no result');
    stage.report('api', 'passing');
    stage.wait(60);
    stage.report('api', 'critical', 'HTTP 503');
    stage.wait(60);
    stage.report('api', 'passing');
    const explanation = await expectWhy('api', 'check', 'failed with "HTTP 503"');
    expect(explanation).toMatchObject({
      summary: expect.stringMatching(/^api is up: .* It was down/),
      ended_at: stage.now,
    });
  });

  test('keeps a drain as the cause when the drained instance stops', async () => {
    stage.start('api');
    stage.drain('api', true, 'new disk');
    stage.wait(5);
    stage.stop('api');
    const { facts } = await expectWhy('api', 'drain', 'drained by ops (10.0.0.8) with the reason "new disk"');
    expect(facts.map(({ kind, actor }) => [kind, actor])).toEqual([
      ['evidence', 'ops (10.0.0.8)'],
      ['effect', 'ops (10.0.0.8)'],
    ]);
  });

  test('reports a partial outage until the lost instance is replaced', async () => {
    stage.start('api/a');
    stage.start('api/b');
    stage.wait(60);
    stage.crash('api/a');
    await expectWhy('api', 'crash', 'has been partly down');
    stage.wait(5);
    stage.start('api/c');
    await expectWhy('api', 'crash', 'api is up: 2 instances are serving. It was partly down');
  });

  test('sees no outage in a rolling deployment', async () => {
    stage.start('api/a');
    stage.start('api/b', { version: '2.0.0' });
    stage.drain('api/a');
    stage.stop('api/a', 'stopped by SIGTERM');
    await expectWhy('api', undefined, 'api is up: ');
  });

  test('finds the environment that is down', async () => {
    stage.start('api/a', { environment: 'production' });
    stage.start('api/b', { environment: 'staging' });
    stage.stop('api/a');
    await expectWhy('api', 'deregistration', 'api is not running in production.');
    await expectWhy('api', undefined, 'api is up in staging', { environment: 'staging' });
    await expectWhy('api', undefined, 'has no instance in development', { environment: 'development' });
  });
});

describe('releases', () => {
  beforeEach(() => {
    stage.start('api/old');
    stage.wait(3_600);
  });

  test.each([
    [30, 'release'],
    [3_600, 'crash'],
  ] as const)('calls a crash %i s after a release a %s', async (seconds, cause) => {
    stage.start('api/new', { version: '2.0.0' });
    stage.stop('api/old');
    stage.wait(seconds);
    stage.crash('api/new');
    await expectWhy('api', cause, 'exit code 7');
  });

  test('blames a version that never came up after the old version had stopped', async () => {
    stage.stop('api/old');
    stage.start('api/new', { version: '2.0.0', hasCheck: true });
    stage.report('api/new', 'critical', 'HTTP 500');
    await expectWhy('api', 'release', 'Version 2.0.0 is the likely cause.');
  });

  test('blames a version that failed before the old version was stopped', async () => {
    stage.start('api/new', { version: '2.0.0' });
    stage.crash('api/new');
    await expectWhy('api', undefined, 'instance new crashed with exit code 7. Version 2.0.0 was deployed');
    stage.stop('api/old');
    await expectWhy('api', 'release', 'api is not running.');
  });

  test('does not blame a release for a drain, or if the old version fails too', async () => {
    stage.start('api/new', { version: '2.0.0' });
    stage.wait(10);
    stage.crash('api/old');
    stage.crash('api/new');
    await expectWhy('api', 'crash', 'Instance new crashed');
    stage.start('api/new', { version: '3.0.0' });
    stage.drain('api/new');
    await expectWhy('api', 'drain', 'drained');
  });
});

describe('dependencies', () => {
  beforeEach(() => {
    stage.start('db', { dependencies: ['web'] });
    stage.start('api', { dependencies: ['db'] });
    stage.start('web', { dependencies: ['api'] });
    stage.wait(3_600);
  });

  const crashInTurn = (...names: readonly string[]) => {
    for (const name of names) {
      stage.crash(name);
      stage.wait(2);
    }
  };

  test('follows the chain to its root, even in a cycle of services that are gone', async () => {
    crashInTurn('db', 'api', 'web');
    await expectWhy('web', 'dependency', '(web → api → db): instance a crashed with exit code 7.');
    expect((await expectWhy('db', 'crash', 'exit code 7')).affected).toEqual(['api', 'web']);
  });

  test('looks through a dependency that stays up', async () => {
    crashInTurn('db', 'web');
    await expectWhy('web', 'dependency', 'web → api → db');
    await expectWhy('api', undefined, 'Its dependency db is down.');
  });

  test('does not blame a dependency that failed later', async () => {
    crashInTurn('api', 'db');
    await expectWhy('api', 'crash', 'exit code 7');
    expect((await stage.why('db')).affected).toEqual([]);
  });

  test('does not blame a dependency that had recovered', async () => {
    crashInTurn('db');
    stage.start('db');
    stage.wait(5);
    crashInTurn('api');
    await expectWhy('api', 'crash', 'exit code 7');
  });

  test('blames a dependency whose lost heartbeats were noticed only later', async () => {
    stage.wait(3, 'db');
    stage.crash('api');
    stage.wait(27, 'db');
    stage.lapse('db');
    await expectWhy('api', 'dependency', 'its dependency db: instance a sent no heartbeat');
    expect((await stage.why('db')).affected).toEqual(['api']);
  });
});

describe('the registry', () => {
  beforeEach(() => {
    stage.start('api');
    stage.wait(60);
  });

  test('sees no outage while an instance keeps its traffic after a restart, and then names the missing heartbeats', async () => {
    stage.newTerm(true);
    await expectWhy('api', undefined, 'api is unknown since the registry restarted (keeps its traffic)');
    stage.wait(31);
    stage.lapse('api');
    await expectWhy('api', 'heartbeats', 'Instance a sent no heartbeat after');
    stage.wait(60);
    stage.lapse('api', 'removed');
    await expectWhy('api', 'heartbeats', 'The registry restarted after that heartbeat');
  });

  test('keeps the cause and the start of an outage across a restart', async () => {
    stage.wait(30, 'api');
    stage.lapse('api');
    const { began_at } = await expectWhy('api', 'heartbeats', 'Instance a sent no heartbeat');
    stage.wait(10);
    stage.newTerm(true);
    expect(await stage.why('api')).toMatchObject({ cause: 'heartbeats', began_at });
    stage.beat('api');
    stage.wait(10);
    stage.newTerm(true);
    stage.beat('api');
    expect(await expectWhy('api', 'heartbeats', 'api is up: ')).toMatchObject({ began_at });
  });

  test('names a time without a leader', async () => {
    stage.pass(20_000);
    const at = stage.now;
    stage.pass(20_000);
    stage.newTerm(false, 40_000);
    await expectWhy('api', 'registry', 'The registry had no leader from', { at });
    stage.wait(30, 'api');
    stage.lapse('api');
    await expectWhy('api', 'registry', 'which is the likely cause');
  });

  test('adds a note if the history does not reach back to the outage', async () => {
    stage.lapse('api');
    stage.history.reset(stage.state.position);
    const { began_at } = await expectWhy('api', undefined, 'does not reach back to the start of this outage');
    expect(began_at).toBeUndefined();
  });
});

describe('questions', () => {
  test('explains the outage at a time', async () => {
    stage.start('api');
    stage.wait(60);
    const calm = stage.now;
    stage.wait(60.5);
    stage.drain('api');
    const drained = stage.now.replace('.500', '');
    stage.wait(60);
    stage.drain('api', false);
    stage.wait(60);
    stage.crash('api');
    await expectWhy('api', 'drain', 'was draining from', { at: drained });
    await expectWhy('api', undefined, `A later outage began at ${drained}`, { at: calm });
    await expectWhy('api', undefined, 'does not reach back to 2001', { at: '2001-01-01T00:00:00Z' });
    await expectWhy('api', 'crash', 'is after the end of the history', { at: '2101-01-01T00:00:00Z' });
  });

  test('suggests a similar name', async () => {
    stage.start('billing');
    await expectWhy('biling', undefined, 'Did you mean billing?');
    expect((await stage.why('search')).summary).not.toContain('Did you mean');
  });
});
