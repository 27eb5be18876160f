import { beforeEach, describe, expect, test } from 'vitest';
import { Incidents } from '../../../harness/incidents.ts';

let stage: Incidents;
beforeEach(() => {
  stage = new Incidents();
  for (const name of ['api', 'db']) stage.start(name);
  for (const id of 'abc') stage.start(`web/${id}`, { dependencies: ['db'] });
  stage.wait(4_000);
});

function release(version: string): void {
  for (const id of 'abc') {
    stage.stop(`web/${id}`);
    stage.start(`web/${id}`, { version, dependencies: ['db'] });
  }
  stage.wait(30);
}

function crash(ids: string): void {
  for (const id of ids) stage.crash(`web/${id}`);
}

async function expectCleared(cause: string, text: RegExp): Promise<void> {
  const why = await stage.why('web');
  expect(why.summary).toMatch(text);
  expect(why.summary).not.toContain('the likely cause');
  expect([why.cause, why.likely_causes]).toEqual([cause, undefined]);
}

describe('a release', () => {
  test('is a suspect again if one instance tries it once more after a rollback', async () => {
    for (const version of ['2.0.0', '1.0.0', '2.0.0']) {
      stage.wait(900);
      stage.start('web/a', { version });
    }
    crash('a');
    expect(await stage.why('web')).toHaveProperty('cause', 'release');
  });

  test('is cleared by another service that crashes with it', async () => {
    release('2.0.0');
    crash('abc');
    stage.crash('api');
    await expectCleared('crash', /Version 2.0.0 .* Instances of api failed at about the same time/);
  });

  test('is not cleared by a crash 30 s later in a fleet where something fails in every minute', async () => {
    for (let minute = 0; minute < 30; minute++) {
      stage.crash('api');
      stage.start('api');
      stage.wait(60);
    }
    release('2.0.0');
    crash('abc');
    stage.wait(30);
    stage.crash('api');
    expect((await stage.why('web')).likely_causes).toEqual(['release']);
  });

  test('is not cleared by a dependent', async () => {
    stage.start('shop', { dependencies: ['web'] });
    release('2.0.0');
    crash('abc');
    stage.crash('shop');
    expect((await stage.why('web')).likely_causes).toEqual(['release']);
  });

  test('is cleared once an instance of that version has outlived the others', async () => {
    release('2.0.0');
    crash('ab');
    expect((await stage.why('web')).cause).toBe('release');
    stage.wait(240);
    await expectCleared('crash', /Version 2.0.0 was deployed/);
  });

  test('is cleared by a survivor of a second restart, whose process is as old as that of the others', async () => {
    release('2.0.0');
    stage.wait(100);
    for (const id of 'abc') {
      stage.apply({ type: 'set-maintenance', name: 'web', id, draining: true, restart: true });
      stage.apply({ type: 'set-maintenance', name: 'web', id, draining: false, restart: true });
    }
    stage.wait(30);
    crash('ab');
    expect((await stage.why('web')).cause).toBe('release');
    stage.wait(90);
    await expectCleared('crash', /Version 2.0.0 was deployed/);
  });

  test('is no suspect if it is a rollback to a release candidate', async () => {
    for (const version of ['2.0.0-rc.1', '2.0.0', '2.0.0-rc.1']) release(version);
    crash('abc');
    await expectCleared('crash', /exit code 7/);
  });

  test('is the cause if it crashes during the safe restart of the only instance', async () => {
    stage.apply({ type: 'set-maintenance', name: 'api', id: 'a', draining: true, restart: true });
    stage.stop('api');
    stage.start('api', { version: '2.0.0' });
    stage.crash('api');
    expect(await stage.why('api')).toMatchObject({ cause: 'release', summary: expect.stringMatching(/code 7.*2.0.0/) });
  });
});

test('a dependency is cleared by an instance that serves without it', async () => {
  stage.crash('db');
  stage.wait(5);
  crash('ab');
  stage.wait(200);
  await expectCleared('crash', /db is down/);
});

test('a dependency and a release can both be likely', async () => {
  release('2.0.0');
  stage.stop('db');
  crash('abc');
  expect((await stage.why('web')).likely_causes).toEqual(['dependency', 'release']);
});

test('the registry is cleared by an instance that has reconnected', async () => {
  stage.pass(25_000);
  stage.newTerm(true);
  stage.beat('web/c');
  stage.wait(31);
  for (const id of 'ab') stage.lapse(`web/${id}`);
  await expectCleared('heartbeats', /sent no heartbeat/);
  expect((await stage.why('web')).changes).toContainEqual(expect.objectContaining({ kind: 'registry' }));
});
