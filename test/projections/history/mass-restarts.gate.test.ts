import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ArchiveLimits } from '../../../src/projections/history/archive/archive-limits.ts';
import { EventArchive } from '../../../src/projections/history/archive/event-archive.ts';
import { HistoryCopier } from '../../../src/projections/history/archive/history-copier.ts';
import { History } from '../../../src/projections/history/history.ts';
import { isKept } from '../../../src/projections/history/omitted-events.ts';
import { explain } from '../../../src/projections/views/why/index.ts';
import { Scheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { latestLevel, levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { ApplyOutcome, Command, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import { type Change, eventsOf } from '../../../src/state/registry/catalog/status-runs.ts';
import { entry, MachineDriver, registration } from '../../harness/machine-driver.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { changing, opening, putOf } from '../../state/registry/sources/source-commands.ts';

const scheduler = new Scheduler(systemClock);
const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

async function newDatabase(): Promise<Level<string, Buffer>> {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-mass-'));
  const database = new Level<string, Buffer>(directory, { valueEncoding: 'buffer' });
  await database.open();
  onTestFinished(async () => {
    await database.close();
    rmSync(directory, { recursive: true });
  });
  return database;
}

const agentChecks = [
  { id: 'agent', type: 'ttl', target: '', interval: 3, timeout: 3 },
  { id: 'http', type: 'reported', target: '', interval: 10, timeout: 2 },
] as const;

interface Options {
  readonly massRestartInstances?: number;
  readonly featureLevel?: number;
  readonly limits?: Partial<ArchiveLimits>;
}

/** A member with `size` instances of each kind: `web` sends heartbeats, `hosted` has an agent, and `pod` has a source. */
class Fleet extends MachineDriver {
  /** All events that the state machine has produced. */
  readonly events: RegistryEvent[] = [];
  archive!: EventArchive;
  history!: History;
  readonly #database: Level<string, Buffer>;
  readonly #options: Options;
  readonly #ids: readonly string[];

  static async start(size = 10, options: Options = {}): Promise<Fleet> {
    const fleet = new Fleet(await newDatabase(), size, options);
    await fleet.startMember();
    for (const id of fleet.#ids) {
      fleet.register('web', id);
      const hosted = { ...registration('hosted', id), checks: agentChecks };
      fleet.apply({ type: 'register', registration: hosted, validateDependencies: false });
    }
    fleet.sync();
    fleet.pass(60_000);
    return fleet;
  }

  private constructor(database: Level<string, Buffer>, size: number, options: Options) {
    super();
    this.#database = database;
    this.#options = options;
    this.#ids = Array.from({ length: size }, (_, at) => `i-${at}`);
    super.apply(
      { type: 'open-term', term: 1, coldStart: false, featureLevel: options.featureLevel ?? latestLevel },
      '',
    );
  }

  /** Takes a snapshot, and begins again from it with an empty memory. */
  async startMember(): Promise<void> {
    await this.archive?.store({ sync: true });
    await this.archive?.close();
    const { massRestartInstances = 20, limits } = this.#options;
    const archive = new EventArchive(() => this.#database, pino({ level: 'silent' }), limits);
    onTestFinished(() => archive.close());
    await archive.open();
    this.archive = archive;
    this.history = new History(this.state.position, scheduler, { historyEvents: 2, massRestartInstances }, archive);
  }

  override apply(command: Command): ApplyOutcome {
    const { state } = this;
    this.pass(1);
    if (command.type === 'open-term') this.history.beginColdStart(state.position, state.storedInstances, this.wallMs);
    const applying = state.applying(state.appliedIndex + 1, entry('', command, this));
    const changes: Change[] = [];
    let step = applying.next();
    for (; !step.done; step = applying.next()) changes.push(...step.value);
    changes.push(...step.value.events);
    for (const change of changes) this.history.append(change);
    const events = changes.flatMap(eventsOf);
    this.events.push(...events);
    return { ...step.value, events };
  }

  /** @returns the revision before the restart */
  restartCluster(): number {
    const { revision, term } = this.state.position;
    this.apply({ type: 'open-term', term: term + 1, coldStart: true });
    this.pass(1_000);
    return revision;
  }

  leaseOf(name: string, id: string): number {
    return this.state.catalog.leaseIdOf(name, id) ?? 0;
  }

  sync(ids = this.#ids): void {
    const { result } = this.apply(opening('pods'));
    const leaseId = result.type === 'source-opened' ? (result.leaseId ?? 0) : 0;
    this.apply(changing('pods', leaseId, { puts: ids.map((id) => putOf('pods', id, { name: 'pod' })), inSync: true }));
  }

  report(id: string, status: 'passing' | 'critical' = 'passing'): void {
    this.apply({ type: 'set-check', name: 'hosted', id, check: 'http', status, output: status });
  }

  /** All instances return, except those of each kind with this id. */
  comeBack(except?: string): void {
    const ids = this.#ids.filter((id) => id !== except);
    this.heartbeat(...ids.flatMap((id) => [this.leaseOf('web', id), this.leaseOf('hosted', id)]));
    for (const id of ids) this.report(id);
    this.sync(ids);
  }

  after(revision: number): RegistryEvent[] {
    return this.events.filter((event) => event.revision > revision);
  }

  /** Returns the events after a revision that the disk has. */
  async stored(revision: number, archive = this.archive): Promise<RegistryEvent[]> {
    await archive.store({ sync: true });
    const events: RegistryEvent[] = [];
    for (let next = revision + 1; next <= archive.lastRevision; next = revision + 1 + events.length) {
      const page = (await archive.around(next)) ?? expect.fail(`The revision ${next} is missing.`);
      events.push(...page.filter((event) => event.revision >= next));
    }
    expect(events.map(({ atMs }) => atMs)).toEqual(this.after(revision).map(({ atMs }) => atMs));
    return events.filter(isKept);
  }

  /** Returns the events that a watch gets, or `null` if it gets the whole state instead. */
  async watch(from: number, filter: InstanceFilter = {}): Promise<unknown> {
    await this.archive.store();
    const events: unknown[] = [];
    for (let position = from; position < this.state.position.revision;) {
      const next = await this.history.after(position, filter);
      if (!next) return null;
      events.push(...next.revisions.map((revision) => plain(next.eventOf(revision))));
      position = next.through;
    }
    return events;
  }
}

const isOf = (id: string) => (event: RegistryEvent) => event.instance.registration.id.endsWith(id);

const outline = (events: readonly RegistryEvent[]): string[] =>
  events.map(({ revision, atMs, type, reason, previous, instance: { registration, status, presumed } }) =>
    [revision, atMs, type, reason, registration.name, previous?.status, status, presumed].join(' '),
  );

describe('the history on disk keeps every event', () => {
  test.each<[string, Options]>([
    ['of a smaller cluster', { massRestartInstances: 31 }],
    ['below the feature level', { featureLevel: levelFor.massRestartRecords - 1 }],
    ['for which the memory has no room', { limits: { omittedBytes: 0 } }],
  ])('%s', async (_, options) => {
    const fleet = await Fleet.start(10, options);
    const before = fleet.restartCluster();
    fleet.comeBack();
    expect(plain(await fleet.stored(before))).toEqual(plain(fleet.after(before)));
  });

  test('of a mass silence or a failure after a mass restart', async () => {
    const fleet = await Fleet.start();
    fleet.restartCluster();
    fleet.comeBack();
    const before = fleet.state.position.revision;
    const { leaseId, lastHeartbeatIndex: heartbeatIndex } = fleet.lease(fleet.leaseOf('web', 'i-1'));
    fleet.apply({ type: 'expire', term: 2, items: [{ leaseId, heartbeatIndex, to: 'presumed' }] });
    fleet.report('i-2', 'critical');
    fleet.comeBack();
    expect(fleet.after(before)).toHaveLength(4);
    expect(plain(await fleet.stored(before))).toEqual(plain(fleet.after(before)));
  });

  test('of an instance that drains or has failed before a mass restart', async () => {
    const fleet = await Fleet.start();
    fleet.apply({ type: 'set-maintenance', name: 'web', id: 'i-1', draining: true });
    fleet.report('i-1', 'critical');
    const before = fleet.restartCluster();
    fleet.comeBack();
    const own = fleet.after(before).filter((event) => isOf('i-1')(event) && !event.instance.registration.source);
    expect(plain(await fleet.stored(before))).toEqual(plain(own));
  });
});

describe('after a mass restart', () => {
  test.each([false, true])(
    'the disk has no event of an instance that has returned (another start: %s)',
    async (again) => {
      const fleet = await Fleet.start();
      const before = fleet.restartCluster();
      if (again) await fleet.startMember();
      fleet.comeBack();
      expect(fleet.after(before)).toHaveLength(70);
      expect(await fleet.stored(before)).toEqual([]);
      await fleet.startMember();
      const { page } = await fleet.history.search({ datacenter: '*' });
      expect(page.changes.map(({ type }) => type)).toEqual(Array(30).fill('registered'));
    },
  );

  test('a member that has started again during the return frees the omitted changes too', async () => {
    const timers = new Map<number, () => void>();
    const after = (ms: number, action: () => void) => {
      timers.set(ms, action);
      return () => void timers.delete(ms);
    };
    const fleet = await Fleet.start(10, { limits: { clock: { wallMs: Date.now, after } } });
    fleet.restartCluster();
    await fleet.startMember();
    const before = fleet.state.position.revision;
    fleet.comeBack();
    expect(await fleet.watch(before)).toEqual(plain(fleet.after(before)));
    timers.get(600_000)?.();
    expect(await fleet.watch(before)).toBeNull();
  });

  const troubles: Readonly<Record<string, (fleet: Fleet) => void>> = {
    'stays silent': (fleet) => {
      for (const name of ['web', 'hosted']) fleet.expire(fleet.leaseOf(name, 'i-3'), 'unhealthy');
    },
    'returns late': (fleet) => {
      fleet.pass(300_000);
      fleet.comeBack();
    },
    'is removed': (fleet) => {
      for (const name of ['web', 'hosted']) fleet.deregister(name, 'i-3');
    },
    'registers again, or fails its check': (fleet) => {
      fleet.register('web', 'i-3');
      fleet.report('i-3', 'critical');
    },
    'gets a weight, and then returns': (fleet) => {
      for (const name of ['web', 'hosted']) fleet.apply({ type: 'set-maintenance', name, id: 'i-3', weight: 5 });
      fleet.comeBack();
    },
  };

  test.each(Object.entries(troubles))('an instance that %s keeps its own events', async (_, trouble) => {
    for (const losesMemory of [false, true]) {
      const fleet = await Fleet.start();
      const before = fleet.restartCluster();
      await (losesMemory ? fleet.startMember() : fleet.archive.store());
      fleet.comeBack('i-3');
      trouble(fleet);
      const [stored, own] = [await fleet.stored(before), fleet.after(before).filter(isOf('i-3'))];
      expect(outline(stored)).toEqual(outline(own));
      if (!losesMemory) expect(plain(stored)).toEqual(plain(own));
    }
  });

  test('a whole fleet that does not return keeps its events, even for a search that has read the index before', async () => {
    const fleet = await Fleet.start(700);
    const before = fleet.restartCluster();
    await fleet.archive.store();
    const rows = await fleet.archive.index(fleet.state.position.revision + 1, 2);
    const items = Array.from(fleet.state.catalog.headers(), ({ leaseId, lastHeartbeatIndex: heartbeatIndex }) => {
      return { leaseId, heartbeatIndex, to: 'unhealthy' as const };
    });
    fleet.apply({ type: 'expire', term: 2, items });
    fleet.sync([]);
    expect(outline(await fleet.stored(before))).toEqual(outline(fleet.after(before)));
    for (const row of rows)
      expect(await fleet.archive.pageOf(row, [])).toHaveLength(row.lastRevision - row.firstRevision + 1);
  });

  test.each([{}, { services: ['hosted'] }, { services: ['web'] }])(
    'a watch of %j gets every event for five minutes, and later the whole state',
    async (filter: InstanceFilter) => {
      const timers: { readonly delayMs: number; readonly callback: () => void }[] = [];
      const after = (delayMs: number, callback: () => void) => {
        timers.push({ delayMs, callback });
        return () => {};
      };
      const fleet = await Fleet.start(400, { limits: { clock: { wallMs: () => 0, after } } });
      const before = fleet.restartCluster();
      fleet.pass(290_000);
      fleet.comeBack('i-3');
      const isWanted = ({ instance }: RegistryEvent) => filter.services?.includes(instance.registration.name) ?? true;
      for (const { delayMs, callback } of timers) if (delayMs < 591_000) callback();
      expect(await fleet.watch(before, filter)).toEqual(plain(fleet.after(before).filter(isWanted)));
      for (const { callback } of timers) callback();
      expect(await fleet.watch(before, filter)).toBeNull();
      await fleet.startMember();
      expect(await fleet.watch(before, filter)).toBeNull();
      await fleet.history.recall(0);
      expect(await fleet.watch(before + 2_000, filter)).toBeNull();
    },
  );

  test('why explains the present and the past as it does with every event', async () => {
    const answers: unknown[] = [];
    for (const massRestartInstances of [100, 2]) {
      const fleet = await Fleet.start(3, { massRestartInstances });
      const calm = fleet.register('calm', 'a').lease_id;
      // A service can be older than the history.
      await fleet.startMember();
      fleet.archive.continueFrom({ ...fleet.state.position, foundingRevision: 1 });
      fleet.archive.continueFrom(fleet.state.position);
      fleet.register('other', 'a');
      fleet.pass(60_000);
      const earlier = new Date(fleet.wallMs - 30_000).toISOString();
      fleet.restartCluster();
      fleet.comeBack('i-1');
      fleet.heartbeat(calm);
      fleet.pass(30_000);
      for (const name of ['web', 'hosted']) fleet.expire(fleet.leaseOf(name, 'i-1'), 'unhealthy');
      fleet.pass(30_000);
      const failed = new Date(fleet.wallMs - 1_000).toISOString();
      fleet.apply({ type: 'advance-clock' });
      await fleet.startMember();
      const why = (service: string, at?: string) => explain(fleet.state, fleet.history, scheduler, {}, { service, at });
      const times = [undefined, earlier, failed];
      answers.push(
        await Promise.all(['web', 'hosted', 'pod', 'calm'].flatMap((name) => times.map((at) => why(name, at)))),
      );
      expect((await why('web')).summary).toContain('i-1');
      expect((await why('calm', earlier)).summary).toContain('1 instance was serving');
    }
    expect(answers[1]).toEqual(answers[0]);
  });

  test('an instance whose drain ends during the restart keeps its return', async () => {
    const fleet = await Fleet.start();
    fleet.comeBack();
    const { revision } = fleet.state.position;
    fleet.apply({ type: 'set-maintenance', name: 'hosted', id: 'i-3', draining: true });
    fleet.restartCluster();
    fleet.apply({ type: 'set-maintenance', name: 'hosted', id: 'i-3', draining: false });
    fleet.comeBack();
    const isOwn = (event: RegistryEvent) => isOf('i-3')(event) && event.instance.registration.name === 'hosted';
    expect(plain((await fleet.stored(revision)).filter(isOwn))).toEqual(plain(fleet.after(revision).filter(isOwn)));
  });

  test('a member copies the history from another one', async () => {
    const fleet = await Fleet.start(400);
    fleet.restartCluster();
    fleet.comeBack('i-3');
    fleet.deregister('web', 'i-3');
    const { foundingRevision } = fleet.state.position;
    const original = await fleet.stored(foundingRevision);
    const database = await newDatabase();
    const own = new EventArchive(() => database, pino({ level: 'silent' }));
    await own.open();
    own.continueFrom(fleet.state.position);
    const dropped = vi.fn();
    const peer: HistoryCopier = new HistoryCopier(fleet.archive, {
      send: (_, page) => copier.receive('a', page),
      dropped,
    });
    const copier = new HistoryCopier(own, { send: (_, request) => peer.receive('b', request), dropped });
    const isCopied = () => {
      copier.tick(performance.now(), () => ['a']);
      return own.startRevision === foundingRevision || undefined;
    };
    await waitFor(isCopied, { what: 'the copy', everyMs: 1 });
    expect(plain(await fleet.stored(foundingRevision, own))).toEqual(plain(original));
    expect(dropped).not.toHaveBeenCalled();
    await own.close();
  });
});
