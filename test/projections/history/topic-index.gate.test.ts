import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { EventArchive } from '../../../src/projections/history/archive/event-archive.ts';
import { History, type HistoryLimits } from '../../../src/projections/history/history.ts';
import { eventsPerSection, TopicIndex } from '../../../src/projections/history/topic-index.ts';
import { concerns } from '../../../src/projections/history/watching.ts';
import { Scheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import type { Instance, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { Metadata } from '../../../src/shared/replicated/records.ts';
import { SeededRandom } from '../../consensus/transport/random-messages.ts';
import { registration } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { listed } from '../../state/registry/instances.ts';

function eventOf(revision: number, name: string, metadata: Metadata = {}, previous?: Instance): RegistryEvent {
  const instance = listed(name, 'one', revision, { registration: registration(name, 'one', metadata) });
  return { type: previous ? 'updated' : 'registered', revision, atMs: revision, instance, previous: previous ?? null };
}

/** A member's history with a real archive, and the list of all its events. */
class World {
  readonly events: RegistryEvent[] = [];
  archive!: EventArchive;
  history!: History;
  readonly #database: Level<string, Buffer>;
  readonly #limits: Partial<HistoryLimits>;

  constructor(limits: Partial<HistoryLimits>) {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-topics-'));
    this.#limits = limits;
    this.#database = new Level(directory, { valueEncoding: 'buffer' });
    onTestFinished(async () => {
      await this.archive.close();
      await this.#database.close();
      rmSync(directory, { recursive: true });
    });
  }

  /** Starts from a snapshot, and applies the last `logged` events again. */
  async restart(logged = 0): Promise<void> {
    await this.archive?.close();
    await this.#database.open();
    this.archive = new EventArchive(() => this.#database, pino({ level: 'silent' }));
    await this.archive.open();
    const revision = this.events.length - logged;
    this.history = new History({ revision, wallMs: revision }, new Scheduler(systemClock), this.#limits, this.archive);
    await this.history.recall(revision);
    for (const event of this.events.slice(revision)) this.history.append(event);
  }

  installSnapshot(): void {
    this.history.reset({ revision: this.events.length, wallMs: this.events.length });
  }

  append(name: string, metadata?: Metadata, previous?: Instance): Instance {
    const event = eventOf(this.events.length + 1, name, metadata, previous);
    this.events.push(event);
    this.history.append(event);
    return event.instance;
  }

  /** Returns the revisions of the events that a watch receives until it has caught up. */
  async watch(from: number, filter: InstanceFilter): Promise<number[]> {
    const received: number[] = [];
    for (let position = from; position < this.events.length;) {
      const next = await this.history.after(position, filter);
      if (!next || next.through <= position) throw new Error(`The watch cannot pass revision ${position}.`);
      for (const revision of next.revisions) received.push(next.eventOf(revision)?.revision ?? Number.NaN);
      position = next.through;
    }
    return received;
  }
}

const histories = [
  { seed: 1, historyEvents: 50_000 },
  { seed: 2, historyEvents: 10 },
  { seed: 3, historyEvents: 1_500 },
  { seed: 4, historyEvents: 1_500, topicIndexBytes: 30_000 },
];

// The last history has its events in memory and on disk, and its index drops sections.
test.each(isLongRun ? histories : histories.slice(-1))(
  'watches get the same events as a plain filter, across restarts and snapshots: %o',
  async ({ seed, ...limits }) => {
    const random = new SeededRandom(seed);
    const world = new World(limits);
    const word = () => `w-${random.integer(random.oneOf([3, 40, 500]))}`;
    const words = (count: number) => Array.from({ length: count }, word);
    const metadata = () => ({
      tags: words(random.integer(100) === 0 ? 80 : random.integer(3)),
      dependencies: words(random.integer(2)),
    });
    const anyFilter = () =>
      random.oneOf<InstanceFilter>([
        { services: words(random.oneOf([1, 1, 3, 40])) },
        { services: words(3), tags: words(1) },
        { tags: words(random.oneOf([1, 1, 2])) },
        { dependency: word() },
        { name: word() },
      ]);
    const latest = new Map<string, Instance>();
    let received = 0;
    await world.restart();
    for (const step of ['wait', 'store', 'restart', 'snapshot', 'restart'] as const) {
      for (let count = 600 + random.integer(1_200); count > 0; count--) {
        const name = word();
        latest.set(name, world.append(name, metadata(), latest.get(name)));
      }
      if (step === 'store') await world.archive.store();
      if (step === 'restart') await world.restart(random.integer(1_500));
      if (step === 'snapshot') world.installSnapshot();
      for (let count = 0; count < 25; count++) {
        const [from, filter] = [random.integer(world.events.length), anyFilter()];
        const expected = world.events.slice(from).filter((event) => concerns(event, filter));
        const revisions = expected.map(({ revision }) => revision);
        expect(await world.watch(from, filter), JSON.stringify({ step, from, filter })).toEqual(revisions);
        received += revisions.length;
      }
    }
    expect(received).toBeGreaterThan(5_000);
  },
);

test.each<InstanceFilter>([{ services: ['rare'] }, { tags: ['pci'] }, { dependency: 'bank' }])(
  'a watch of %o reads only the page with its event, even before the snapshot once the index is filled',
  async (filter) => {
    const world = new World({ historyEvents: 10 });
    await world.restart();
    for (let revision = 1; revision <= 3 * eventsPerSection; revision++) {
      if (revision === 1_500) world.append('rare', { tags: ['pci'], dependencies: ['bank'] });
      else world.append('web', { tags: ['public'] });
    }
    const pagesReadBy = async (watches: number) => {
      const around = vi.spyOn(world.archive, 'around').mockClear();
      const received = await Promise.all(Array.from({ length: watches }, () => world.watch(0, filter)));
      expect(received).toEqual(Array(watches).fill([1_500]));
      return around.mock.calls.length;
    };
    expect(await pagesReadBy(1)).toBe(1);
    await world.restart();
    // The 31 pages are read once for all watches, and two of them belong to two sections.
    expect(await pagesReadBy(10)).toBeLessThanOrEqual(33 + 10);
    expect(await pagesReadBy(1)).toBe(1);
  },
);

test('the index drops its oldest sections when its memory is used up', () => {
  const index = new TopicIndex(0, 20_000);
  for (let revision = 1; revision <= 10 * eventsPerSection; revision++) index.add(eventOf(revision, 'web'));
  const isKept = (section: number) => !index.lacks(section * eventsPerSection, { services: ['web'] });
  expect([0, 5, 9].map(isKept)).toEqual([false, false, true]);
});
