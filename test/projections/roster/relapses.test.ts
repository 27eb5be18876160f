/** An instance that keeps failing under the drain of a safe restart never serves, but it is ready between its failures. */

import { beforeEach, expect, test } from 'vitest';
import { Stage } from './stage.ts';

let stage: Stage;
beforeEach(() => {
  stage = new Stage();
  for (const id of 'abc') start(id);
  stage.wait(86_400);
});

function start(id: string, version = '1.0.0') {
  stage.start(`web/${id}`, { host: `host-${id}`, version, hasCheck: true });
  stage.report(`web/${id}`, 'passing');
}

function setRestart(draining: boolean) {
  stage.apply({ type: 'set-maintenance', name: 'web', id: 'a', draining, restart: true, run: { id: 'run' } });
}

function crashAndReturn(times: number, version?: string) {
  for (let round = 0; round < times; round++) {
    stage.wait(5);
    stage.crash('web/a');
    stage.wait(5);
    start('a', version);
  }
}

function failAndRecover(times: number) {
  for (let round = 0; round < times; round++) {
    stage.wait(5);
    stage.report('web/a', 'critical', 'connection refused');
    stage.wait(5);
    stage.report('web/a', 'passing');
  }
}

test('a crash loop keeps its alarm while its instance is ready, until a rollback serves', () => {
  setRestart(true);
  crashAndReturn(4, '2.0.0');
  expect(stage.verdict()).toMatchObject({ state: 'flapping', serving: 2, needs_attention: true });
  crashAndReturn(1);
  setRestart(false);
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 3, needs_attention: false });
});

test('failed checks form a series only after the ten minutes of the restart', () => {
  setRestart(true);
  failAndRecover(5);
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 2, needs_attention: false });
  stage.wait(600);
  failAndRecover(3);
  expect(stage.verdict()).toMatchObject({ state: 'flapping', serving: 2 });
});

test('a program that exits with an error at each safe restart does not flap', () => {
  for (let round = 0; round < 4; round++) {
    setRestart(true);
    crashAndReturn(1);
    setRestart(false);
  }
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 3, needs_attention: false });
});

test('a program that crashes only until it is ready leaves no alarm after its safe restart', () => {
  setRestart(true);
  for (let round = 0; round < 5; round++) {
    stage.crash('web/a');
    stage.wait(5);
    stage.start('web/a', { host: 'host-a', hasCheck: true });
  }
  stage.report('web/a', 'passing');
  setRestart(false);
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 3, needs_attention: false });
});

test('failed checks during maintenance form no series', () => {
  stage.drain('web/a');
  failAndRecover(1);
  stage.wait(600);
  failAndRecover(3);
  expect(stage.verdict()).toMatchObject({ state: 'up', serving: 2, needs_attention: false });
});
