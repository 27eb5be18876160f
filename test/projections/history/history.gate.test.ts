import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { beforeEach, expect, test } from 'vitest';
import { History } from '../../../src/projections/history/history.ts';
import { Scheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../src/shared/base/runtime/system-facilities.ts';
import { MachineDriver, registration } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { listed } from '../../state/registry/instances.ts';

let machine: MachineDriver;
let history: History;

function register(id: string): void {
  const command = { type: 'register', registration: registration('web', id), validateDependencies: false } as const;
  for (const event of machine.apply(command).events) history.append(event);
}

beforeEach(() => {
  machine = new MachineDriver();
  machine.openTerm(1, false);
  history = new History(machine.state.position, new Scheduler(systemClock));
  register('a');
});

test('equal queries share one page until the next change', async () => {
  const [first, again, other] = await Promise.all([
    history.search({ limit: 1 }, { client: 'one client' }),
    history.search({ limit: 1 }, { client: 'another' }),
    history.search({ limit: 2 }, { client: 'one client' }),
  ]);
  expect(again).toBe(first);
  expect(other).not.toBe(first);
  register('b');
  expect(await history.search({ limit: 1 }, { client: 'one client' })).toMatchObject({
    page: { total: 2 },
    revision: 2,
  });
});

test('different pages are read one at a time, because each needs a list of all matches', async () => {
  let reading = 0;
  let most = 0;
  class CountedTurns extends Scheduler {
    override async inSlices<T>(...parameters: Parameters<typeof Scheduler.prototype.inSlices<T>>): Promise<T> {
      most = Math.max(most, ++reading);
      return Promise.resolve(super.inSlices<T>(...parameters)).finally(() => reading--);
    }
  }
  history = new History(machine.state.position, new CountedTurns(systemClock));
  register('b');
  const pages = [1, 2, 3].map((limit) => history.search({ limit }, { client: `client-${limit}` }));
  expect(await Promise.all(pages)).toMatchObject([1, 2, 3].map(() => ({ page: { total: 1 } })));
  expect(most).toBe(1);
});

test('a query that nobody waits for any more is skipped, and an equal one of another client is not', async () => {
  const check = () => {
    throw new Error('The client is gone.');
  };
  const results = await Promise.allSettled([
    history.search({ limit: 1 }, { client: 'first' }),
    history.search({ limit: 2 }, { client: 'gone', check }),
    history.search({ limit: 2 }, { client: 'waiting' }),
  ]);
  expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled']);
});

test('a history that a snapshot replaced is read again, even at the same revision', async () => {
  expect(await history.search({}, { client: 'one client' })).toMatchObject({ page: { total: 1, begins_after: 0 } });
  history.reset(machine.state.position);
  expect(await history.search({}, { client: 'one client' })).toMatchObject({
    page: { total: 0, begins_after: 1 },
    revision: 1,
  });
});

test.runIf(isLongRun)(
  'pages keep no long registrations in memory that the history has forgotten (flood of updates)',
  async () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    history = new History({ revision: 0, wallMs: 0 }, new Scheduler(systemClock), { historyEvents: 1 });
    collect();
    const before = process.memoryUsage().heapUsed;
    for (let revision = 1; revision <= 1_000; revision++) {
      const metadata = { list: Array.from({ length: 3_000 }, () => ({})) };
      const instance = listed('web', 'a', revision, { registration: { ...registration('web', 'a'), metadata } });
      history.append({ type: 'registered', instance, previous: null, revision, atMs: revision });
      await history.search({ limit: 1, before: revision + 1 }, {});
    }
    collect();
    expect(process.memoryUsage().heapUsed - before).toBeLessThan(64 * 1024 * 1024);
  },
);

test.each([
  { pages: 200, characters: 1 },
  { pages: 20, characters: 50_000 },
])('does not remember $pages pages with one change and a filter of $characters characters', async (each) => {
  const read = (before: number) =>
    history.search({ limit: 1, before, metadata: { a: 'a'.repeat(each.characters) } }, {});
  const first = await read(0);
  for (let before = 1; before <= each.pages; before++) await read(before);
  expect(await read(0)).not.toBe(first);
});
