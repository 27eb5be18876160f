/** Every reader must take the same id for a process that has several, and so show the same version. */

import { expect, test } from 'vitest';
import { listingOf, PastListing } from '../../../src/projections/views/past-listing.ts';
import { addingVerdicts } from '../../../src/projections/views/verdict/index.ts';
import { findEarlierIds } from '../../../src/projections/views/verdict/surplus-ids.ts';
import { versionsOf } from '../../../src/server/api/mcp/results.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { countOf } from '../../../src/shared/replicated/drains/guard.ts';
import { oneOfEachProcess } from '../../../src/shared/replicated/drains/processes.ts';
import { capabilitiesAt } from '../../../src/shared/replicated/feature-levels.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import type { ListedService } from '../../../src/state/registry/catalog/listed-service.ts';
import { newRecord } from '../../../src/state/registry/catalog/views.ts';
import { SeededRandom } from '../../consensus/transport/random-messages.ts';
import { Incidents } from '../../harness/incidents.ts';
import { Programs } from '../../state/registry/drains/programs-driver.ts';
import { atAgent, atMember, register } from '../../state/registry/growth/instances.ts';

const bestFirst = ['passing', 'warning', 'critical'] as const;

interface Started extends Pick<Registration, 'id' | 'version'> {
  readonly host: number;
  readonly status: (typeof bestFirst)[number];
}

/** Starts programs on three hosts. The ids are random, so that their order says nothing about their age. */
function play(seed: number) {
  const [random, stage, past] = [new SeededRandom(seed), new Incidents(), new PastListing()];
  const service = () => stage.state.catalog.service('web') as ListedService;
  let started: Started[] = [];
  for (let serial = 0; serial < 10; serial++) {
    const [host, version, status] = [random.oneOf([1, 2, 3]), `${serial}.0.0`, random.oneOf(bestFirst)];
    const own = atMember({ name: 'web', id: `${random.oneOf(['a', 'b', 'c', 'd'])}${serial}`, host });
    stage.apply(register({ ...own, version }));
    past.set(own.id, service().headerOf(own.id) ?? null);
    stage.report(`web/${own.id}`, status);
    past.set(own.id, service().headerOf(own.id) ?? null);
    started.push({ id: own.id, host, version, status });
    if (serial % 4 < 3) continue;
    const { id } = random.oneOf(started as [Started, ...Started[]]);
    stage.stop(`web/${id}`);
    past.set(id, null);
    started = started.filter((each) => each.id !== id);
  }
  const expected = [...Map.groupBy(started, ({ host }) => host).values()].map(
    (ids) => bestFirst.flatMap((status) => ids.findLast((each) => each.status === status) ?? [])[0] as Started,
  );
  return { stage, service: service(), past, started, expected };
}

test('the guard, the catalog, the reports and MCP take the newest of the healthiest ids for a process', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const { stage, service, past, started, expected } = play(seed);
    const { catalog, rosters } = stage.state;
    const records = [...service.sorted()].map(newRecord);

    const ofGuard = [[...service.headers()], records].map((listed) => {
      const { counting, not_counting } = countOf({ name: 'web', id: '', metadata: {} }, listed, []);
      return [...counting, ...not_counting.map(({ id }) => id)];
    });
    const ofReports = [service, past, listingOf(service.headers(), service.size)].map((listed) =>
      started.map(({ id }) => id).filter((id) => !findEarlierIds(listed).has(id)),
    );
    for (const ids of [...ofGuard, ...ofReports, oneOfEachProcess(records).map(({ id }) => id)])
      expect(ids.sort(), `seed ${seed}`).toEqual(expected.map(({ id }) => id).sort());

    const sources = { catalog, rosters, history: stage.history.recent, nowMs: stage.wallMs };
    const [summary] = inOneGo(addingVerdicts(sources, [service.summary()]));
    const ofCatalog = Object.entries(summary?.version_counts ?? {}).flatMap(([each, count]) => (count ? each : []));
    const ofMcp = (versionsOf(records).versions as Started[]).map(({ version }) => version);
    for (const versions of [ofCatalog, ofMcp])
      expect(versions.sort(), `seed ${seed}`).toEqual(expected.map(({ version }) => version).sort());
    expect(summary?.verdict?.serving).toBe(expected.filter(({ status }) => status !== 'critical').length);
  }
});

test('below level 17, a refusal names the newest id of a process of which no id counts', () => {
  const check = 'http://localhost/';
  const { listed } = new Programs('an agent')
    .add('a1', { check, status: 'warning' })
    .add('a2', { check, status: 'critical' });
  const whyAt = (level: number) =>
    countOf({ name: 'web', id: '', metadata: {} }, listed, [], 0, 'processes', capabilitiesAt(level)).not_counting;
  expect([whyAt(16), whyAt(17)]).toMatchObject([[{ why: 'unhealthy' }], [{ why: 'warning' }]]);
});

test.each(['an agent', 'a member'] as const)('at %s, the records of one process have one key', (way) => {
  const machine = new Programs(way).add('a1 a2 b1').add('a3', { Tags: ['replica'] });
  machine.add('a4', { check: 'ttl' }).add('a5', { Meta: { manifest_server: 'a' } });
  const keys = machine.listed.map((each) => newRecord(each).process);
  expect(keys.map((key) => key && keys.indexOf(key))).toEqual([0, 0, 2, 3, undefined, undefined]);
});

test('the key of a process does not depend on a secret in the target of its check', () => {
  const keyWith = (query: string) =>
    new Programs('a member').add('a1', { check: `http://localhost/?${query}` }).listed.map(newRecord)[0]?.process;
  expect(keyWith('token=first')).toBe(keyWith('token=second'));
  expect(keyWith('tenant=first')).not.toBe(keyWith('tenant=second'));
});

test('the key of a process does not depend on a secret in its Meta', () => {
  const keyWith = (password: string) =>
    new Programs('a member').add('a1', { Meta: { db: `postgres://app:${password}@db/shop` } }).listed.map(newRecord)[0];
  expect(keyWith('first')?.process).toMatch(/\w/);
  expect(keyWith('first')?.process).toBe(keyWith('second')?.process);
});

test('why names only one id of a process as not checked', async () => {
  const stage = new Incidents();
  for (const id of ['first', 'second', 'third']) stage.apply(register(atAgent({ name: 'web', id, host: 1 })));
  const { summary } = await stage.why('web');
  expect(summary).toMatch(/third\S* .*is not checked/);
  expect(summary).not.toContain('are not checked');
});
