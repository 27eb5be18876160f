import { beforeEach, describe, expect, test } from 'vitest';
import { sourcePutOf } from '../../../../src/shared/model/sources/instance-puts.ts';
import { defaultSourceTimes } from '../../../../src/shared/replicated/sources/sources.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { registration } from '../../../harness/machine-driver.ts';

let stage: Incidents;
beforeEach(() => {
  stage = new Incidents();
});

const summaryOf = async (service: string) => (await stage.why(service)).summary;

test('states the recorded failure first, and calls the release likely', async () => {
  stage.start('api', { version: '1.0.0' });
  stage.start('api', { version: '1.1.0' });
  stage.stop('api', 'signal SIGKILL');
  expect(await summaryOf('api')).toMatch(
    /^api has been down since \S+: .* Instance a crashed with signal SIGKILL\. Version 1\.1\.0 .* likely cause\.$/,
  );
});

test('reports that two addresses use one id', async () => {
  for (const host of [1, 2, 1, 2, 1]) {
    const record = { ...registration('basket', 'one'), interfaces: { REST: `http://10.0.0.${host}:80` } };
    stage.apply({ type: 'register', registration: record, validateDependencies: false });
    stage.wait(5);
  }
  expect(await summaryOf('basket')).toMatch(/^basket has been flapping .*10\.0\.0\.1.*10\.0\.0\.2.* with the id one\./);
});

test('lists a drain together with its end', async () => {
  stage.start('api');
  stage.drain('api');
  stage.wait(5);
  stage.drain('api', false);
  stage.wait(300);
  stage.crash('api');
  const texts = (await stage.why('api')).changes?.map(({ text }) => text);
  expect(texts).toEqual(['a drained', 'a undrained', 'a crashed with exit code 7']);
});

test('calls a service up while some of its instances drain, and draining when all do', async () => {
  for (const name of ['api/a', 'api/b']) stage.start(name);
  stage.drain('api/a');
  expect(await summaryOf('api')).toMatch(/^api is up: 1 of 2 .* instance a was drained by ops/);
  stage.drain('api/b');
  expect(await summaryOf('api')).toMatch(/^api has been draining since/);
});

test('sees no outage in the start of the first instance', async () => {
  stage.start('api', { hasCheck: true });
  stage.report('api', 'critical', 'connection refused');
  expect(await summaryOf('api')).toMatch(/^api has been down since/);
  stage.wait(20);
  stage.report('api', 'passing');
  expect(await summaryOf('api')).toMatch(/^api is up, with no outage/);
});

describe('refused heartbeats', () => {
  const refuse = (name: string, id: string) =>
    stage.refusals.add({ address: '10.0.0.66', name, id, lacksRight: false }, stage.wallMs);

  beforeEach(() => {
    stage.start('sms', { version: '1.0.0' });
    stage.start('sms', { version: '1.1.0' });
    stage.wait(5, 'sms');
  });

  test.each([
    ['sms', 'a', 'refused heartbeats for instance a from 10.0.0.66'],
    ['', '', 'refused heartbeats from 10.0.0.66 that may be those of instance a'],
  ])('come first, and no release is blamed (for %j)', async (name, id, words) => {
    refuse(name, id);
    stage.wait(30, 'sms');
    stage.lapse('sms');
    const { summary, cause, facts } = await stage.why('sms');
    expect(summary.split('. ')[1]).toContain(words);
    expect(summary).not.toMatch(/likely|sent no heartbeat/);
    expect(cause).toBe('heartbeats');
    expect(facts).toContainEqual(expect.objectContaining({ kind: 'evidence', text: expect.stringContaining(words) }));
  });

  test('explain nothing if a heartbeat was accepted later, or if they began after the failure', async () => {
    refuse('sms', 'a');
    stage.wait(1);
    stage.wait(30, 'sms');
    stage.lapse('sms');
    expect(await summaryOf('sms')).not.toContain('refused');
    stage.wait(700);
    refuse('sms', 'a');
    expect(await summaryOf('sms')).not.toContain('refused');
  });

  test('do not explain a crash', async () => {
    refuse('sms', 'a');
    stage.crash('sms');
    expect(await summaryOf('sms')).not.toContain('refused');
  });
});

describe('a dependency in a peer region', () => {
  beforeEach(() => {
    const holder = { kind: 'manifest', origin: '', holder: 'sync', holderId: 'one', times: defaultSourceTimes };
    const { leaseId } = Object(stage.apply({ type: 'open-source', name: 'us', ...holder, distance: 1 }).result);
    const puts = [sourcePutOf('us', registration('geo', 'us-1'), {})];
    const quota = { instances: 100, bytes: 1e9 };
    stage.apply({ type: 'change-source', name: 'us', leaseId, puts, removals: [], inSync: true, close: false, quota });
    stage.start('maps', { dependencies: ['geo'] });
  });

  test('is up there', async () => {
    expect(await summaryOf('maps')).toContain('Its dependency geo is up in the region us.');
    expect(await summaryOf('geo')).toMatch(/^geo is up in the region us\./);
  });

  test('is no cause of a crash after its local instance has stopped', async () => {
    stage.start('geo');
    stage.stop('geo');
    stage.wait(5);
    stage.crash('maps');
    expect(await stage.why('maps')).toMatchObject({
      cause: 'crash',
      summary: expect.stringContaining('geo is up in the region us'),
    });
  });
});
