import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { EventArchive } from '../../../src/projections/history/archive/event-archive.ts';
import { decodeIndexRow, encodeIndexRow, IndexSearch } from '../../../src/projections/history/event-index.ts';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { HistoryQuery } from '../../../src/shared/model/history.ts';
import { sourcePutOf } from '../../../src/shared/model/sources/instance-puts.ts';
import type { RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import type { ChangeSourceCommand } from '../../../src/shared/replicated/sources/source-commands.ts';
import { defaultSourceTimes } from '../../../src/shared/replicated/sources/sources.ts';
import { Incidents } from '../../harness/incidents.ts';
import { registration } from '../../harness/machine-driver.ts';

const services = ['db', 'api', 'web', 'mail', 'abroad'];

/** Opens the peer region `us`, and returns the functions that change one copy of each service. */
function peerRegionOf(stage: Incidents) {
  const holder = { kind: 'manifest', origin: 'us', holder: 'follower', holderId: 'one', times: defaultSourceTimes };
  const { leaseId } = Object(stage.apply({ type: 'open-source', name: 'us', distance: 100, ...holder }).result);
  const rest = { inSync: true, close: false, quota: { instances: 1_000, bytes: 1e9 } };
  const change = (items: Partial<ChangeSourceCommand>) =>
    stage.apply({ type: 'change-source', name: 'us', leaseId, puts: [], removals: [], ...rest, ...items }).events;
  const copyOf = (name: string) => registration(name, 'us-a', { region: 'east', dependencies: ['db'] });
  return {
    put: (status: 'up' | 'unhealthy') =>
      change({ puts: services.map((name) => sourcePutOf('us', copyOf(name), { status })) }),
    remove: () => change({ removals: services.map((name) => ({ name, id: 'us-a' })) }),
  };
}

/** Plays one local incident. With a peer region, copies of the same services fail and go around each step. */
function play(stage: Incidents, hasPeerRegion: boolean): Incidents {
  const peer = hasPeerRegion ? peerRegionOf(stage) : undefined;
  const steps = [
    () => stage.start('db', { region: 'east' }),
    () => stage.start('api', { dependencies: ['db'], region: 'east' }),
    () => stage.start('web', { role: { candidate: true } }),
    () => stage.start('mail', { dependencies: ['db'] }),
    () => stage.lapse('db'),
    () => stage.crash('api'),
    () => stage.lapse('db', 'removed'),
    () => {},
  ];
  for (const step of steps) {
    peer?.put('up');
    step();
    stage.wait(5);
    peer?.put('unhealthy');
    peer?.remove();
    stage.wait(5);
  }
  stage.wait(300);
  peer?.put('unhealthy');
  return stage;
}

/** Copies use up revisions, so these numbers may differ, and so may the lease ids and fencing tokens made from them. */
function withoutNumbering(value: unknown): unknown {
  const json = JSON.stringify(value, (key, each) => (/revision$|^lease_id$|token$/.test(key) ? undefined : each));
  return JSON.parse(json.replaceAll(/fencing token \d+/g, 'fencing token'));
}

const explanationsOf = (stage: Incidents) => {
  const at = new Date(stage.wallMs - 322_000).toISOString();
  return Promise.all(services.flatMap((service) => [stage.why(service), stage.why(service, { at })]));
};

const views: Readonly<Record<string, (stage: Incidents) => unknown>> = {
  'the overview': ({ state, history }) =>
    inOneGo(makingOverview(state.catalog, state.position, history.recent, { rosters: state.rosters })).value,
  why: explanationsOf,
  'the history with its histogram': async ({ history }) => (await history.search({})).page,
  'the grouped history of a service': async ({ history }) =>
    (await history.search({ services: ['db'], grouped: true })).page,
};

test.each(Object.entries(views))('%s is the same with and without a peer region', async (_, view) => {
  const [alone, withCopies] = [play(new Incidents(), false), play(new Incidents(), true)];
  expect(withCopies.state.copies.size).toBe(services.length);
  expect(withoutNumbering(await view(withCopies))).toEqual(withoutNumbering(await view(alone)));
});

async function playIntoArchive(hasPeerRegion: boolean): Promise<Incidents> {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-copies-'));
  const database = new Level<string, Buffer>(directory, { valueEncoding: 'buffer' });
  const archive = new EventArchive(() => database, pino({ level: 'silent' }));
  onTestFinished(async () => {
    await archive.close();
    await database.close();
    rmSync(directory, { recursive: true });
  });
  await database.open();
  await archive.open();
  const archived = play(new Incidents({ historyEvents: 2 }, archive), hasPeerRegion);
  await archive.store();
  return archived;
}

test('why ignores the copies in the archive, and a search there still finds them', async () => {
  const archived = await playIntoArchive(true);
  // The verdict on the present reads the copies and the few events in memory, so these questions name a time.
  const ask = (stage: Incidents) => {
    const times = [stage.now, new Date(stage.wallMs - 322_000).toISOString()];
    return Promise.all(services.flatMap((service) => times.map((at) => stage.why(service, { at }))));
  };
  const expected = await ask(await playIntoArchive(false));
  expect(withoutNumbering(await ask(archived))).toEqual(withoutNumbering(expected));
  const { page } = await archived.history.search({ services: ['db'], datacenter: 'us' });
  expect(page.changes).toHaveLength(25);
});

test('the index of the archive lets a local search skip the changes of copies', () => {
  const stage = new Incidents();
  stage.start('other');
  const local = stage.history.recent.at(stage.history.recent.lastRevision);
  const copies = peerRegionOf(stage).put('up');
  const mayMatch = (page: readonly RegistryEvent[], query: HistoryQuery) =>
    new IndexSearch(query).mayMatch(decodeIndexRow(1, encodeIndexRow(page)));
  expect([mayMatch(copies, {}), mayMatch([local, ...copies], { services: ['db'] })]).toEqual([false, false]);
  expect([mayMatch([local, ...copies], {}), mayMatch([local], { services: ['other'], datacenter: '*' })]).not.toContain(
    false,
  );
  for (const query of [
    { datacenter: '*' },
    { datacenter: 'us', services: ['db'] },
    { source: 'us', instance_id: 'us-a' },
  ]) {
    expect(mayMatch(copies, query)).toBe(true);
  }
});

test('the history of all regions has a group for each region', async () => {
  const stage = new Incidents();
  stage.start('db');
  peerRegionOf(stage).put('up');
  const { page } = await stage.history.search({ services: ['db'], datacenter: '*', grouped: true });
  expect(page.changes.map(({ record }) => record.datacenter)).toEqual(['us', undefined]);
});

test('no view takes the history in the form that includes copies', () => {
  const folder = new URL('../../../src/projections/views/', import.meta.url);
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.ts'));
  expect(files.filter((name) => /\bEventHistory\b/.test(readFileSync(new URL(name, folder), 'utf8')))).toEqual([]);
});
