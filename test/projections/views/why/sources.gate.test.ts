import { beforeEach, describe, expect, test } from 'vitest';
import { makingOverview } from '../../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import type { Cause } from '../../../../src/shared/model/causes/explanation.ts';
import { sourcePutOf } from '../../../../src/shared/model/sources/instance-puts.ts';
import { nodeKey } from '../../../../src/shared/replicated/nodes/nodes.ts';
import type { ChangeSourceCommand } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { defaultSourceTimes, type SourceInstance } from '../../../../src/shared/replicated/sources/sources.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { registration } from '../../../harness/machine-driver.ts';

let stage: Incidents;
let leaseId: number;

function open(): void {
  const holder = { kind: 'kubernetes', origin: '', holder: 'sync', holderId: 'one', times: defaultSourceTimes };
  leaseId = Object(stage.apply({ type: 'open-source', name: 'prod', ...holder }).result).leaseId;
}

function change(items: Partial<ChangeSourceCommand>): void {
  const rest = { inSync: true, close: false, quota: { instances: 100, bytes: 1e9 } };
  stage.apply({ type: 'change-source', name: 'prod', leaseId, puts: [], removals: [], ...rest, ...items });
}

function put(report: Pick<SourceInstance, 'status' | 'draining'> = {}, id = 'prod-1'): void {
  change({ puts: [sourcePutOf('prod', registration('db', id), report)] });
}

function stayAway(seconds: number): void {
  stage.pass(seconds * 1_000);
  stage.apply({ type: 'expire', term: stage.state.position.term, items: stage.state.sources.dueAt(stage.leaseMs) }, '');
}

async function expectWhy(cause: Cause, words: string): Promise<void> {
  const explanation = await stage.why('db');
  expect(explanation.summary).toContain(words);
  expect(explanation.cause).toBe(cause);
  expect(JSON.stringify(explanation)).not.toContain('heartbeat');
}

const overview = () =>
  inOneGo(
    makingOverview(stage.state.catalog, stage.state.position, stage.history.recent, { rosters: stage.state.rosters }),
  ).value;

beforeEach(() => {
  stage = new Incidents();
  open();
  put();
  stage.pass(3_600_000);
  put();
});

test('names the source that reported an instance as unhealthy, removed it or drained it', async () => {
  put({ status: 'unhealthy' });
  await expectWhy('source', 'The source prod reported instance prod-1 as unhealthy.');
  put();
  stage.pass(3_600_000);
  change({ removals: [{ name: 'db', id: 'prod-1' }] });
  await expectWhy('source', 'the source prod removed instance prod-1.');
  put();
  stage.pass(3_600_000);
  put({ draining: true });
  await expectWhy('drain', 'was drained by source prod');
});

describe('a host that moves from a source to a host agent', () => {
  const startOnHost = (id: string, more = {}) =>
    stage.start(`pay/${id}`, { host: '10.0.1.1', [nodeKey]: 'h1', ...more });

  function move(...ids: readonly string[]): void {
    const copies = ids.map((id) => ({
      ...registration('pay', `prod-${id}`),
      interfaces: { REST: 'http://10.0.1.1:80' },
    }));
    change({ puts: copies.map((copy) => sourcePutOf('prod', copy, {})) });
    stage.start('pay/other', { host: '10.0.1.2' });
    stage.wait(300);
    change({ removals: copies.map(({ name, id }) => ({ name, id })) });
    stage.wait(5);
    for (const id of ids) startOnHost(id);
  }

  test('has not restarted its process, and neither has an agent that sends a changed definition', async () => {
    move('a');
    startOnHost('a', { min_up: 1 });
    stage.crash('pay/other');
    const rows = ((await stage.why('pay')).changes ?? []).map(({ text }) => text).join('\n');
    expect(rows).toContain('registered again');
    expect(rows).not.toContain('restarted');
  });

  test('leaves no vacancy if its process has several ids', async () => {
    move('a', 'b');
    const { verdict } = await stage.why('pay');
    expect([verdict?.serving, verdict?.vacancies]).toEqual([3, undefined]);
  });
});

test('reports that the source was not renewed, and not that the instance failed', async () => {
  stayAway(601);
  await expectWhy('source', 'db has been unknown since');
  await expectWhy('source', 'The source prod was not renewed, so the status of instance prod-1 became unknown.');
  stayAway(86_400);
  expect(stage.state.catalog.find('db', 'prod-1')).toBeUndefined();
  await expectWhy('source', 'the source prod was not renewed');
});

test('names the source that did not return after a restart of the registry', async () => {
  stage.newTerm(true);
  expect((await stage.why('db')).summary).toMatch(/^db is unknown since the registry restarted \(keeps its traffic\)/);
  stayAway(86_401);
  await expectWhy('source', 'the source prod was not renewed');
});

test('names the failure that a source reports after its return', async () => {
  stayAway(601);
  open();
  put({ status: 'unhealthy' });
  await expectWhy('source', 'reported instance prod-1 as unhealthy');
});

test('names who deleted a source', async () => {
  change({ close: true });
  stage.apply({ type: 'delete-source', name: 'prod', actor: 'ops' });
  await expectWhy('source', 'when the source prod was deleted by ops');
});

test('the overview dates a problem to the report of the source, and announces no removal', () => {
  put({}, 'prod-2');
  stage.pass(601_000);
  put({ status: 'unhealthy' });
  const since = stage.now;
  stage.pass(120_000);
  expect(overview().problems).toMatchObject([{ kind: 'unhealthy', since, removal_at: null }]);
});

test('the overview dates the failure of a region to the reports of the source', () => {
  const report = (region: string, status: 'up' | 'unhealthy') =>
    change({
      puts: ['a', 'b', 'c'].map((name) =>
        sourcePutOf('prod', registration(name, `prod-${region}`, { region }), { status }),
      ),
    });
  for (const region of ['east', 'west']) report(region, 'up');
  stage.pass(120_000);
  report('east', 'unhealthy');
  const since = stage.now;
  stage.pass(120_000);
  expect(overview().failed_regions).toMatchObject([{ region: 'east', since }]);
});

test.each([true, false])(
  'sees no outage in a rollout (an old pod drains before it stops serving: %s)',
  async (drainsFirst) => {
    const pod = (id: string, report: Pick<SourceInstance, 'status' | 'draining'>) =>
      change({ puts: [sourcePutOf('prod', { ...registration('db', id), version: '1.1.0' }, report)] });
    const steps = [
      () => pod('prod-2', { status: 'unhealthy' }),
      () => pod('prod-2', { status: 'up' }),
      () => drainsFirst && put({ status: 'up', draining: true }),
      () => put({ status: 'unhealthy', draining: true }),
      () => change({ removals: [{ name: 'db', id: 'prod-1' }] }),
    ];
    for (const step of steps) {
      step();
      stage.pass(5_000);
      const { summary, cause } = await stage.why('db');
      expect(summary).toMatch(/^db is up\b(?!.*down)/);
      expect(cause).toBeUndefined();
    }
  },
);

test('names an added instance that never becomes ready, and sees no outage in it', async () => {
  put({ status: 'unhealthy' }, 'prod-2');
  stage.pass(601_000);
  put();
  expect((await stage.why('db')).summary).toMatch(/^db is up: .* prod-2 .* not ready yet/);
});

test('names the staleness of a source before its later deletion', async () => {
  stayAway(601);
  stage.pass(60_000);
  stage.apply({ type: 'delete-source', name: 'prod', actor: 'ops' });
  expect((await stage.why('db')).summary).toMatch(/was deleted by ops. It began when the source prod was not renewed/);
});
