import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { EventArchive } from '../../../../src/projections/history/archive/event-archive.ts';
import { History } from '../../../../src/projections/history/history.ts';
import { Scheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import type { HistoryQuery } from '../../../../src/shared/model/history.ts';
import type { RegistryEvent } from '../../../../src/shared/replicated/machine.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';
import { listed } from '../../../state/registry/instances.ts';

const names = ['web', 'web', 'web', 'billing', 'billing', 'rare'] as const;
const msOf = (revision: number) => 1_000 * revision;
const timeOf = (revision: number) => new Date(msOf(revision)).toISOString();

/** The history of a member with a bad disk and a bad network. Another member has all events. */
class World {
  readonly #random: SeededRandom;
  readonly #database: Level<string, Buffer>;
  readonly #events: RegistryEvent[] = [];
  /** The revisions whose page was damaged or deleted at some time. */
  readonly #harmed = new Set<number>();
  #archive!: EventArchive;
  #history!: History;

  constructor(random: SeededRandom) {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-archives-'));
    this.#random = random;
    this.#database = new Level(directory, { valueEncoding: 'buffer' });
    onTestFinished(async () => {
      await this.#archive.close();
      await this.#database.close();
      rmSync(directory, { recursive: true });
    });
  }

  async restart(): Promise<void> {
    await this.#archive?.close();
    await this.#database.open();
    this.#archive = new EventArchive(() => this.#database, pino({ level: 'silent' }));
    await this.#archive.open();
    this.#installSnapshot();
  }

  #installSnapshot(): void {
    const start = { revision: this.#events.length, wallMs: msOf(this.#events.length) };
    this.#history = new History(start, new Scheduler(systemClock), { historyEvents: 10 }, this.#archive);
  }

  #newEvents(): RegistryEvent[] {
    const count = 1 + this.#random.integer(this.#random.oneOf([3, 30, 200]));
    const metadata = { text: 'x'.repeat(this.#random.oneOf([0, 0, 4_000])) };
    return Array.from({ length: count }, () => {
      const [revision, name] = [this.#events.length + 1, this.#random.oneOf(names)];
      const id = `i-${revision}`;
      const instance = listed(name, id, revision, { registration: registration(name, id, metadata) });
      const event = { type: 'registered', revision, atMs: msOf(revision), instance, previous: null } as const;
      this.#events.push(event);
      return event;
    });
  }

  /** Does not wait for the disk, so that the next step overlaps with it. */
  change(): void {
    for (const event of this.#newEvents()) this.#history.append(event);
    void this.#archive.store();
  }

  fallBehind(): void {
    this.#newEvents();
    this.#installSnapshot();
  }

  /** Deletes or overwrites a random page or row of the index. */
  async damage(): Promise<void> {
    const keys = await this.#database.keys().all();
    const key = keys[this.#random.integer(keys.length)];
    if (key) await (this.#random.boolean() ? this.#database.del(key) : this.#database.put(key, Buffer.from('damaged')));
    if (!key || !/^\d/.test(key)) return;
    const [next = this.#events.length + 1] = await this.#database.keys({ gt: key, limit: 1 }).all();
    for (let revision = Number(key); revision < Number(next); revision++) this.#harmed.add(revision);
  }

  async copy(): Promise<void> {
    const revision = this.#archive.missingRevision;
    const count = this.#random.oneOf([7, 60, 100]);
    if (revision !== null) await this.#archive.prepend(this.#events.slice(Math.max(0, revision - count), revision));
  }

  /** Checks that the pages have all matching changes since `searched_back_to`, except harmed ones, and no others. */
  async search(query: HistoryQuery = this.#anyQuery()): Promise<{ readonly isComplete: boolean }> {
    const { services, instance_id, since = '', until = '9' } = query;
    const matching = this.#events.filter(({ revision, instance: { registration: record } }) => {
      const isInTime = since <= timeOf(revision) && timeOf(revision) < until;
      return isInTime && (services?.includes(record.name) ?? true) && (instance_id ?? record.id) === record.id;
    });
    const expected = matching.map(({ revision }) => revision).reverse();
    const found: number[] = [];
    for (let before: number | null | undefined; before !== null;) {
      const { page } = await this.#history.search({ ...query, before });
      found.push(...page.changes.map(({ revision }) => revision));
      const due = expected.filter((revision) =>
        this.#harmed.has(revision)
          ? found.includes(revision)
          : revision >= (found.at(-1) ?? Number.POSITIVE_INFINITY) || timeOf(revision) > page.searched_back_to,
      );
      expect(found, JSON.stringify(query)).toEqual(due);
      before = page.next;
    }
    expect(this.#archive.failure).toBeNull();
    return { isComplete: found.length === expected.length };
  }

  #anyQuery(): HistoryQuery {
    const random = this.#random;
    const revision = () => random.integer(this.#events.length + 1);
    return {
      limit: random.oneOf([30, 1_000]),
      ...random.oneOf<HistoryQuery>([{}, { services: [random.oneOf(names)] }, { instance_id: `i-${revision()}` }]),
      ...random.oneOf<HistoryQuery>([{}, { since: timeOf(revision()) }, { until: timeOf(revision()) }]),
    };
  }

  async heal(): Promise<void> {
    for (let round = 0; !(await this.search({ limit: 1_000 })).isComplete; round++) {
      expect(round).toBeLessThan(100);
      for (let page = 0; page < 30; page++) await this.copy();
    }
  }
}

const steps = [
  ...(['change', 'change', 'change', 'change', 'change', 'change'] as const),
  ...(['search', 'search', 'search', 'copy', 'copy', 'copy', 'damage', 'damage', 'restart'] as const),
] as const;

test.each(Array.from({ length: isLongRun ? 20 : 7 }, (_, i) => i + 1))(
  'searches skip no intact change, and the history becomes complete again (lost watch event): seed %d',
  async (seed) => {
    const random = new SeededRandom(seed);
    const world = new World(random);
    await world.restart();
    for (let step = 0; step < 60; step++) await world[random.integer(40) === 0 ? 'fallBehind' : random.oneOf(steps)]();
    await world.heal();
  },
);
