import { beforeEach, describe, expect, test } from 'vitest';
import { type Lane, Scheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import type { Sliced } from '../../../../src/shared/base/slices.ts';

let nowMs = 0;
let timers: (() => void)[] = [];
let done: string[] = [];
let scheduler: Scheduler;

beforeEach(() => {
  [nowMs, timers, done] = [0, [], []];
  scheduler = new Scheduler({
    monotonicMs: () => nowMs,
    wallMs: () => 0,
    after(_delayMs, callback) {
      timers.push(callback);
      return () => {};
    },
  });
});

/** @returns what was done in it */
async function turn() {
  done = [];
  for (const callback of timers.splice(0)) callback();
  await new Promise((resolve) => setImmediate(resolve));
  return done;
}

const piece = (name: string, ms: number) => () => {
  done.push(name);
  nowMs += ms;
};

const run = (lane: Lane, name: string, ms: number, client = '') => scheduler.run(lane, client, piece(name, ms));

describe('the time of a turn', () => {
  test('is one allowance for all lanes, and work that finds time is done at once', async () => {
    run('request', 'a', 6);
    run('watch', 'b', 6);
    run('monitoring', 'c', 6);
    expect(done).toEqual(['a', 'b']);
    expect(await turn()).toEqual(['c']);
    await turn();
    expect(timers).toEqual([]);
  });

  test('is booked in advance by callers that continue together, so that only some of them get it', async () => {
    const book = () => scheduler.book('request', 3);
    expect(Array.from({ length: 6 }, book)).toEqual([true, true, true, true, false, false]);
    run('watch', 'a', 1);
    expect(done).toEqual([]);
    expect(await turn()).toEqual(['a']);
    expect(book()).toBe(true);
  });

  test('lets the short steps of long work follow each other until it is used up', async () => {
    void (async () => {
      for (const name of 'abc') await scheduler.whenFree({ client: 'one' }).then(piece(name, 6));
    })();
    await new Promise((resolve) => setImmediate(resolve));
    expect(done).toEqual(['a', 'b']);
    expect(await turn()).toEqual(['c']);
  });

  test('lets no short step overtake the waiting long work of another client, or outlive its request', async () => {
    const check = () => {
      throw new Error('cancelled');
    };
    await expect(scheduler.whenFree({ client: 'one', check })).rejects.toThrow('cancelled');
    scheduler.later('long', 'other', piece('other', 1));
    void scheduler.whenFree({ client: 'one' }).then(piece('one', 1));
    expect(await turn()).toEqual(['other', 'one']);
  });

  test('goes to the lanes in turn, so that a crowd in one does not delay another', async () => {
    run('watch', 'all of it', 10);
    for (const number of [1, 2, 3, 4, 5]) run('watch', `w${number}`, 3);
    for (const number of [1, 2]) run('request', `r${number}`, 1);
    expect(await turn()).toEqual(['r1', 'w1', 'r2', 'w2', 'w3']);
    expect(await turn()).toEqual(['w4', 'w5']);
  });

  test.each(['receive', 'request'] as const)(
    'is shared by time, so short work in %s keeps up beside slices',
    async (lane) => {
      run('long', 'all of it', 10);
      for (let i = 0; i < 100; i++) run(lane, 'short', 1 / 8);
      for (let i = 0; i < 100; i++) void scheduler.waitInLane('watch').then(piece('slice', 2));
      await turn();
      // Each lane has at least 4 of the 10 ms.
      expect(done.filter((name) => name === 'short').length).toBeGreaterThanOrEqual(32);
      expect(done.filter((name) => name === 'slice').length).toBeGreaterThanOrEqual(2);
    },
  );

  test.each(['long', 'member'] as const)('goes to short work first, and then to one piece in %s', async (lane) => {
    for (let i = 0; i < 100; i++) scheduler.later(lane, '', piece('slice', 10));
    for (let i = 0; i < 100; i++) scheduler.later('receive', '', piece('short', 1 / 8));
    expect(await turn()).toEqual([...Array(80).fill('short'), 'slice']);
  });

  test('is charged to the lane whose work goes on through many promises', async () => {
    const sendEvents = async () => {
      for (let event = 0; event < 64; event++) await Promise.resolve().then(piece('event', 1 / 32));
    };
    for (let i = 0; i < 100; i++) scheduler.later('receive', '', piece('heartbeat', 1 / 8));
    for (let i = 0; i < 100; i++) void scheduler.waitInLane('watch').then(sendEvents);
    await turn();
    // The heartbeats have at least 4 of the 10 ms.
    expect(done.filter((name) => name === 'heartbeat').length).toBeGreaterThanOrEqual(32);
  });

  test('goes to the clients of a lane in turn', async () => {
    run('request', 'all of it', 10);
    for (const name of ['a1', 'a2', 'a3']) run('request', name, 1, 'a');
    run('request', 'b1', 1, 'b');
    expect(await turn()).toEqual(['a1', 'b1', 'a2', 'a3']);
  });

  test('allows each lane one piece, however long the others take', async () => {
    run('receive', 'all of it', 10);
    for (const name of ['slow1', 'slow2']) run('receive', name, 50);
    for (const name of ['own1', 'own2']) run('member', name, 1);
    expect(await turn()).toEqual(['slow1', 'own1']);
  });

  test('is not taken by new work while older work of its lane waits', async () => {
    scheduler.later('request', '', piece('old', 0));
    run('request', 'new', 0);
    expect(done).toEqual([]);
    expect(await turn()).toEqual(['old', 'new']);
  });

  test('includes what follows a promise', async () => {
    for (const name of ['a', 'b', 'c', 'd']) void scheduler.waitInLane('request').then(piece(name, 10));
    expect((await turn()).length).toBeLessThanOrEqual(2);
  });
});

test.each([
  ['receive', 0],
  ['heartbeat', 0],
  ['request', 100],
] as const)('while work waits in the lane %s, the backlog earns %i ms', async (lane, earnedMs) => {
  const { backlog } = scheduler;
  scheduler.later(lane, 'a', () => {});
  backlog.tick(0);
  backlog.tick(100);
  expect(backlog.servedMs).toBe(earnedMs);
  await turn();
  backlog.tick(0);
  expect(backlog.servedMs).toBe(100);
});

describe('work in slices', () => {
  function* work(name: string, slices: number, ms = 2): Sliced<string> {
    for (let slice = 1; slice <= slices; slice++) {
      if (slice > 1) yield;
      piece(`${name}${slice}`, ms)();
    }
    return name;
  }

  test('needs no promise and no timer if it has one slice', () => {
    expect(scheduler.inSlices(work('a', 1))).toBe('a');
    expect(timers).toEqual([]);
  });

  test('begins at once, and goes on with one slice in a turn', async () => {
    const results = Promise.all(['a', 'b'].map((name) => scheduler.inSlices(work(name, 3))));
    expect(done).toEqual(['a1', 'b1']);
    expect([await turn(), await turn()]).toEqual([
      ['a2', 'b2'],
      ['a3', 'b3'],
    ]);
    expect(await results).toEqual(['a', 'b']);
  });

  test('of the member does not wait for that of its clients', async () => {
    for (const name of 'abcdef') void scheduler.inSlices(work(name, 3, 10), { client: name });
    void scheduler.inSlices(work('snapshot', 3));
    expect(await turn()).toContain('snapshot2');
  });

  test('ends when nobody waits for it, and one that fails ends no other', async () => {
    const check = () => {
      throw new Error('gone');
    };
    function* failing(): Sliced<string> {
      yield;
      throw new Error('no more');
    }
    const all = Promise.allSettled([
      scheduler.inSlices(work('a', 3), { check }),
      scheduler.inSlices(failing()),
      scheduler.inSlices(work('b', 2)),
    ]);
    expect(await turn()).toEqual(['b2']);
    expect(await all).toMatchObject([
      { reason: { message: 'gone' } },
      { reason: { message: 'no more' } },
      { value: 'b' },
    ]);
  });
});

test('end() resolves all waiters of one event-loop pass together', async () => {
  for (const name of ['first', 'second']) {
    for (const who of ['a', 'b']) void scheduler.end().then(piece(`${who} in the ${name}`, 0));
    expect(timers).toHaveLength(1);
    expect(await turn()).toEqual([`a in the ${name}`, `b in the ${name}`]);
  }
});
