import { beforeEach, expect, test } from 'vitest';
import { Incidents } from '../../../harness/incidents.ts';

let stage: Incidents;

beforeEach(() => {
  stage = new Incidents();
});

async function expectAnswer(service: string, cause: string, text: string): Promise<void> {
  expect(await stage.why(service)).toMatchObject({ cause, summary: expect.stringContaining(text) });
}

test('blames a failing replacement, and not the planned stop before it', async () => {
  stage.start('web');
  stage.drain('web');
  stage.stop('web');
  stage.start('web/b', { hasCheck: true });
  stage.report('web/b', 'critical', 'HTTP 503');
  await expectAnswer('web', 'check', 'HTTP 503');
});

test('names a replacement that fails long after the service was stopped', async () => {
  stage.start('web');
  stage.stop('web');
  stage.wait(3_600);
  stage.start('web/b', { hasCheck: true });
  stage.report('web/b', 'critical', 'HTTP 503');
  await expectAnswer('web', 'deregistration', 'HTTP 503');
});

test('does not blame a release whose predecessor crashed in the same way', async () => {
  stage.start('web');
  stage.crash('web');
  stage.wait(1);
  stage.start('web', { version: '1.0.1' });
  stage.crash('web');
  await expectAnswer('web', 'crash', 'exit code 7');
});

test('does not blame a dependency in staging for a crash in production', async () => {
  stage.start('db', { environment: 'staging' });
  stage.start('web', { environment: 'production', dependencies: ['db'] });
  stage.crash('db');
  stage.wait(1);
  stage.crash('web');
  await expectAnswer('web', 'crash', 'exit code 7');
  expect((await stage.why('db')).affected).toEqual([]);
});

test('admits that it cannot order a crash and heartbeats that stopped in the same interval', async () => {
  stage.start('db');
  stage.start('web', { dependencies: ['db'] });
  stage.wait(4, 'web');
  stage.crash('db');
  stage.wait(26, 'web');
  stage.lapse('web');
  await expectAnswer('web', 'dependency', 'cannot show which failed first');
  expect((await stage.why('web')).facts[0]?.text).toBe('In db, instance a crashed with exit code 7.');
});

test.each([
  [60, 'dependency', 'Version 2.0.0 can also be the cause'],
  [1_200, 'release', 'Version 2.0.0'],
])('names a release that crashes %i s after a dependency stopped', async (seconds, cause, text) => {
  stage.start('db');
  stage.start('web', { dependencies: ['db'] });
  stage.stop('db');
  stage.wait(seconds);
  stage.start('web', { version: '2.0.0', dependencies: ['db'] });
  stage.crash('web');
  await expectAnswer('web', cause, text);
});

test.each(['drain', 'lapse'] as const)('names a crash that follows a %s', async (first) => {
  stage.start('web');
  stage[first]('web');
  stage.crash('web');
  const { summary } = await stage.why('web');
  expect(summary).toContain('Instance a crashed with exit code 7');
  expect(summary).not.toContain('does not show why');
});

test('names the crashes that came before the drain of the last instance', async () => {
  for (const name of ['web/a', 'web/b']) stage.start(name);
  stage.crash('web/a');
  stage.drain('web/b');
  await expectAnswer('web', 'drain', 'Instance a crashed');
});

test('keeps the quotation marks of a reason inside the quotation', async () => {
  stage.start('web');
  stage.stop('web', 'x". db failed "y');
  await expectAnswer('web', 'deregistration', String.raw`"x\". db failed \"y"`);
});

test('sees no outage in a restart, but reports how long the registry was away', async () => {
  stage.start('web');
  stage.pass(5_000);
  stage.newTerm(true);
  stage.beat('web');
  expect((await stage.why('web')).summary).toMatch(/^web is up, with no outage .* The registry was down from/);
});

test('mentions a recent time without a leader although the service stayed up', async () => {
  stage.start('web');
  stage.pass(25_000);
  stage.newTerm(false, 25_000);
  expect((await stage.why('web')).summary).toContain('The registry had no leader from');
});

test('gives the whole length of a repaired crash loop beside an instance that serves', async () => {
  stage.start('web/b');
  stage.start('web');
  for (let round = 0; round < 4; round++) {
    stage.wait(5);
    stage.crash('web');
    stage.wait(5);
    stage.start('web');
  }
  stage.wait(1_200);
  const { began_at = '', ended_at = '', summary } = await stage.why('web');
  expect(Date.parse(ended_at) - Date.parse(began_at)).toBe(35_000);
  expect(summary).toContain('It failed 4 times in a row');
});
