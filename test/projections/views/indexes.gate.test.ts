/** Compares what the reports read through their indexes with a scan of everything, after random changes. */

import { expect, test, vi } from 'vitest';
import { isFailure } from '../../../src/projections/history/event-history.ts';
import { isLocalEvent } from '../../../src/projections/history/local-events.ts';
import { takingCensus } from '../../../src/projections/views/census.ts';
import { findingDependentsAmong } from '../../../src/projections/views/dependents.ts';
import { searching } from '../../../src/projections/views/search.ts';
import { TaskIndex } from '../../../src/projections/views/task-index.ts';
import { inReportOrder } from '../../../src/projections/views/verdict/needs.ts';
import { mayBeNear } from '../../../src/projections/views/why/place-marks.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { SearchHit } from '../../../src/shared/model/overview.ts';
import { isPreview } from '../../../src/shared/replicated/environment-names.ts';
import type { Environment, Registration } from '../../../src/shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../../src/state/registry/catalog/catalog.ts';
import { Incidents } from '../../harness/incidents.ts';
import { registration, throughSnapshot } from '../../harness/machine-driver.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

const seeds = ['a', 'b'];
const services = ['web', 'web-shop', 'db', 'mail', 'w', 'manifest-agent'];
const words = ['prints', 'ships', 'counts'];

class RandomFleet extends Incidents {
  readonly random: SimulatedRandom;
  readonly #environments: readonly Environment[];

  constructor(seed: string, environments: readonly Environment[] = ['production', 'staging']) {
    super({ historyEvents: 150 });
    this.#environments = environments;
    this.random = new SimulatedRandom(seed);
  }

  /** Changes the fleet for a number of rounds, and yields after each round. */
  *rounds(count: number): Iterable<number> {
    for (let round = 0; round < count; round++) {
      for (let left = this.random.integer(30); left >= 0; left--) this.#change();
      yield round;
    }
  }

  #change(): void {
    const { random } = this;
    // A leader's clock can go back.
    if (random.chance(0.03)) this.wallMs -= random.integer(20_000);
    else this.pass(random.integer(3_000));
    const listed = [...this.state.catalog.all()];
    if (listed.length === 0 || random.chance(0.55)) {
      this.apply({ type: 'register', registration: this.#invent(), validateDependencies: false });
      return;
    }
    const { name, id } = random.pick(listed).registration;
    const all = () => {
      for (const each of listed) if (each.registration.name === name) this.stop(`${name}/${each.registration.id}`);
    };
    const common = [this.stop, this.crash, this.drain, this.lapse, this.beat];
    if (random.chance(0.03)) all();
    else if (random.chance(0.01)) this.newTerm(true);
    else random.pick(common).call(this, `${name}/${id}`);
  }

  #invent(): Registration {
    const { random } = this;
    const [name, node] = [random.pick(services), `Host-${random.integer(12)}`];
    const isNode = name === 'manifest-agent';
    const id = isNode ? node : `${random.pick(['', 'Web-'])}${random.integer(name === 'web' ? 200 : 8)}`;
    const metadata = {
      manifest_node: node,
      description: random.pick(words),
      tags: [random.pick(['web', 'core', 'shop'])],
      owner: random.pick(['Web', 'ops']),
      region: random.pick(['eu-1', 'us-1']),
      dependencies: [random.pick([...services, 'webhooks'])],
      environment: random.pick(this.#environments),
    };
    const address = `http://${random.pick(['', 'app:hunter2@'])}${node.toLowerCase()}:${8000 + random.integer(50)}`;
    return { ...registration(name, id, metadata), version: `1.${random.integer(3)}.0`, interfaces: { REST: address } };
  }
}

function scanForHits(catalog: ReadonlyCatalog, text: string): SearchHit[] {
  const has = (value: string | undefined) => value?.toLowerCase().includes(text.toLowerCase());
  const instances = [...catalog.all()];
  const registrations = instances.map((each) => each.registration);
  const hits: SearchHit[] = [];
  const placesOf = (isOwn: (each: Registration) => boolean | undefined) => {
    const own = registrations.filter(isOwn).map(({ metadata }) => metadata.environment ?? 'production');
    const environments = inReportOrder(new Set(own));
    return environments.some((each) => each !== 'production') && { environments };
  };
  for (const { name, status } of catalog.allServices())
    if (has(name))
      hits.push({ kind: 'service', service: name, match: name, status, ...placesOf((each) => each.name === name) });
  for (const name of catalog.dependents.missing) {
    const needs = ({ metadata }: Registration) =>
      !isPreview(metadata.environment) && metadata.dependencies?.includes(name);
    if (has(name)) hits.push({ kind: 'service', service: name, match: name, ...placesOf(needs) });
  }
  for (const kind of ['tag', 'owner', 'region'] as const) {
    const valueIn = ({ metadata }: Registration) => (kind === 'tag' ? metadata.tags?.[0] : metadata[kind]) as string;
    for (const match of new Set(registrations.map(valueIn).filter(has))) {
      const { size } = new Set(registrations.filter((each) => valueIn(each) === match).map(({ name }) => name));
      hits.push({ kind, match, services: size, ...placesOf((each) => valueIn(each) === match) });
    }
  }
  for (const { registration, status } of instances) {
    const { name, id, interfaces, version } = registration;
    const versions = /^\d+\./.test(text) && !version.startsWith(text) ? [] : [version];
    const texts = name === 'manifest-agent' ? [id] : [id, interfaces.REST?.replace('hunter2', '(hidden)'), ...versions];
    const match = texts.find(has);
    if (match)
      hits.push({
        kind: 'instance',
        service: name,
        instance: id,
        match,
        status,
        ...placesOf((each) => each === registration && name !== 'manifest-agent'),
      });
  }
  return hits;
}

const sorted = (items: readonly object[]): string[] => items.map((each) => JSON.stringify(each)).sort();
const texts = [
  'w',
  'EB',
  'web',
  'web-1',
  '7',
  '17',
  'host-1',
  'st-3:80',
  ':8007',
  '1.2',
  '2.0',
  'op',
  'u-1',
  'hunter2',
];

test.each(seeds)('the search finds what a scan finds, also beside abandoned searches (seed %s)', (seed) => {
  const fleet = new RandomFleet(seed);
  for (const round of fleet.rounds(50)) {
    const { catalog } = round % 10 === 9 ? throughSnapshot(fleet.state) : fleet.state;
    searching(catalog, 'web', 10).next();
    for (const text of round % 3 === 0 ? [] : texts)
      expect(sorted(inOneGo(searching(catalog, text, 1_000))), text).toEqual(sorted(scanForHits(catalog, text)));
  }
});

test.each(seeds)('the census and the search by task follow the changes of one catalog (seed %s)', (seed) => {
  const [fleet, index] = [new RandomFleet(seed), new TaskIndex(Infinity)];
  const find = (tasks: TaskIndex, catalog: ReadonlyCatalog) => {
    inOneGo(tasks.updating(catalog, 0));
    const found = words.map((task) => inOneGo(tasks.finding(catalog, { task, limit: 10 })));
    return found.map((instances) => instances.map((each) => each.registration.name).sort());
  };
  const count = (catalog: ReadonlyCatalog) => ({ ...inOneGo(takingCensus(catalog)) });
  for (const round of fleet.rounds(50)) {
    const [{ catalog }, fresh] = [fleet.state, throughSnapshot(fleet.state).catalog];
    if (fleet.random.chance(0.6)) expect(count(catalog)).toEqual(count(fresh));
    // A member keeps its index of tasks when a snapshot replaces the catalog.
    if (round < 40 && fleet.random.chance(0.4)) continue;
    const expected = find(new TaskIndex(Infinity), fresh);
    expect(find(index, round < 45 ? catalog : fresh)).toEqual(expected);
  }
});

test.each(seeds)('the dependents of a service are those that a scan finds, also in previews (seed %s)', (seed) => {
  const environments = ['production', 'ann-on-staging', 'bob-on-staging'] as const;
  const fleet = new RandomFleet(seed, environments);
  let inPreviews = 0;
  for (const round of fleet.rounds(25)) {
    const { catalog } = round % 10 === 9 ? throughSnapshot(fleet.state) : fleet.state;
    for (const name of round % 3 === 0 ? [] : [...services, 'webhooks']) {
      const environment = fleet.random.pick(environments);
      const scanned = Array.from(catalog.all(), (each) => each.registration)
        .filter(({ metadata }) => metadata.environment === environment && metadata.dependencies?.includes(name))
        .flatMap((each) => (each.name === name ? [] : each.name));
      const found = inOneGo(findingDependentsAmong(catalog, name, (each) => each === environment));
      expect(found).toEqual([...new Set(scanned)].sort());
      if (environment !== 'production') inPreviews += found.length;
    }
  }
  expect(inPreviews).toBeGreaterThan(20);
});

test('the search for dependents reads no other service of a preview', () => {
  const fleet = new Incidents();
  for (let number = 0; number < 50; number++) {
    const metadata = { environment: 'ann-on-staging', dependencies: [`service-${number + 1}`] } as const;
    const own = registration(`service-${number}`, 'one', metadata);
    fleet.apply({ type: 'register', registration: own, validateDependencies: false });
  }
  const { catalog } = fleet.state;
  inOneGo(takingCensus(catalog));
  using reads = vi.spyOn(catalog, 'service');
  expect(inOneGo(findingDependentsAmong(catalog, 'service-8', () => true))).toEqual(['service-7']);
  expect(reads.mock.calls).toEqual([['service-7']]);
});

test.each(seeds)('the rosters list each environment whose last instance has crashed (seed %s)', (seed) => {
  const fleet = new RandomFleet(seed);
  let seen = 0;
  for (const _ of fleet.rounds(15)) {
    const name = fleet.random.pick(services);
    for (const { registration } of [...(fleet.state.catalog.service(name)?.headers() ?? [])])
      fleet.crash(`${name}/${registration.id}`);
    for (const { rosters } of [fleet.state, throughSnapshot(fleet.state)]) {
      const all = services.flatMap((service) => rosters.of(service));
      const lost = all.filter(({ last }) => last?.fate === 'crashed' || last?.fate === 'expired');
      expect(all.filter((roster) => rosters.lost.has(roster))).toEqual(lost);
      expect(rosters.lost.size).toBe(lost.length);
      seen += lost.length;
    }
  }
  expect(seen).toBeGreaterThan(10);
});

test.each(seeds)('a page of the timeline has the counts that a scan of the events gives (seed %s)', async (seed) => {
  const fleet = new RandomFleet(seed);
  for (const _ of fleet.rounds(40)) {
    const { recent } = fleet.history;
    const all = recent.after(recent.startRevision, Infinity);
    const [fromMs = 0, toMs = 0] = [recent.startMs, all.at(-1)?.atMs ?? 0].sort((one, other) => one - other);
    for (const names of [undefined, ['db'], ['web', 'mail']]) {
      const { page } = await fleet.history.search({ ...(names && { services: names }), limit: 5 });
      const events = all
        .filter(isLocalEvent)
        .filter(({ instance }) => names?.includes(instance.registration.name) ?? true);
      const lengthMs = 1_000 * page.interval_seconds;
      const startOf = (atMs: number) => Math.floor(Math.min(toMs, Math.max(fromMs, atMs)) / lengthMs) * lengthMs;
      const counted = page.intervals.flatMap(({ at, changes }) => Array(changes).fill(Date.parse(at)));
      expect(counted).toEqual(events.map(({ atMs }) => startOf(atMs)).sort());
      expect(page.changes.map(({ revision }) => revision)).toEqual(
        events
          .map(({ revision }) => revision)
          .reverse()
          .slice(0, 5),
      );
      const failures = events.filter(isFailure);
      expect(page.failures).toBeLessThanOrEqual(failures.length);
      expect(page.failures).toBeGreaterThanOrEqual(
        failures.filter(({ previous }) => previous?.status !== 'unhealthy').length,
      );
    }
  }
});

test.each(seeds)('the marks of the events pass each neighbour, and few other events (seed %s)', (seed) => {
  const fleet = new RandomFleet(seed);
  const counts = { near: 0, passed: 0 };
  for (const _ of fleet.rounds(30)) {
    const { recent } = fleet.history;
    const passes = mayBeNear(['Host-3', 'host-4:8007'], 'db');
    for (const { revision, instance } of recent.after(recent.startRevision, Infinity).filter(isLocalEvent)) {
      const { metadata, interfaces } = instance.registration;
      const isNear =
        metadata.manifest_node === 'Host-3' ||
        interfaces.REST?.endsWith('host-4:8007') ||
        metadata.dependencies?.includes('db');
      if (isNear) expect(passes(revision, recent)).toBe(true);
      counts.near += Number(isNear);
      counts.passed += Number(passes(revision, recent));
    }
  }
  expect(counts.near).toBeGreaterThan(100);
  expect(counts.passed).toBeLessThan(2 * counts.near);
});
