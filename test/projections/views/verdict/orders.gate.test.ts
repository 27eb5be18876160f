import { describe, expect, test } from 'vitest';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { findingVerdict } from '../../../harness/verdicts.ts';
import { World } from './world.ts';

/** What a process shares with the previous process of its worker. */
const kept = ['nothing', 'id', 'address'] as const;

/** A step such as `crash a` has an action and a worker. A worker runs one process at a time. */
type Step = `${'start' | 'stop' | 'exit' | 'crash'} ${string}`;

/** Runs the workers of the service `mail`, and knows which of them really run. */
class Workers {
  readonly world = new World();
  readonly #running = new Map<string, string>();
  readonly #crashed = new Set<string>();
  readonly #keeps: (typeof kept)[number];
  #starts = 0;

  constructor(keeps: (typeof kept)[number]) {
    this.#keeps = keeps;
    this.take('start steady', 'start a', 'start b');
    this.world.wait(900);
  }

  take(...steps: readonly Step[]): void {
    for (const step of steps) {
      const [action, worker = ''] = step.split(' ');
      if (action === 'start') this.#start(worker);
      else {
        const instance = this.#running.get(worker) ?? '';
        this.#running.delete(worker);
        if (action === 'crash') {
          this.#crashed.add(worker);
          this.world.crash(instance);
        } else this.world.stop(instance, action === 'exit' ? 'exit code 0' : undefined);
      }
      this.world.wait(4);
    }
  }

  get verdict() {
    return inOneGo(findingVerdict(this.world.records, 'mail'));
  }

  async expectTruth(message?: string): Promise<void> {
    const { world } = this;
    const failed = this.#crashed.size;
    const truth = { state: failed > 0 ? 'degraded' : 'up', serving: this.#running.size, failed };
    expect(this.verdict, message).toMatchObject(truth);
    const { summary } = await world.why('mail', { at: world.now });
    expect(summary.includes('partly down'), `${message}: ${summary}`).toBe(failed > 0);
  }

  #start(worker: string): void {
    const fresh = `${worker}-${++this.#starts}`;
    const instance = `mail/${this.#keeps === 'id' ? worker : fresh}`;
    this.world.start(instance, { host: this.#keeps === 'address' ? worker : fresh });
    this.#running.set(worker, instance);
    this.#crashed.delete(worker);
  }
}

/** Returns every order of the steps in which each of the two lists keeps its own order. */
function ordersOf(one: readonly Step[], other: readonly Step[]): Step[][] {
  const [[first, ...rest], [otherFirst, ...otherRest]] = [one, other];
  if (!first || !otherFirst) return [[...one, ...other]];
  return [
    ...ordersOf(rest, other).map((order) => [first, ...order]),
    ...ordersOf(one, otherRest).map((order) => [otherFirst, ...order]),
  ];
}

describe.each(kept)('a worker whose next process keeps: %s', (keeps) => {
  const restarts: Step[][] = [
    ['stop b', 'start b'],
    ['exit b', 'start b', 'exit b', 'start b'],
  ];
  const incidents: Step[][] = [['crash a'], ['crash a', 'start a']];

  test('restarts beside a crash and its repair, in any order', async () => {
    for (const order of restarts.flatMap((own) => incidents.flatMap((incident) => ordersOf(own, incident)))) {
      const workers = new Workers(keeps);
      workers.take(...order);
      // Without a kept id or address, nothing tells the end of the restart from the repair. The count is right anyway.
      if (keeps === 'nothing' && !order.includes('start a'))
        expect(workers.verdict).toMatchObject({ serving: 2, served_before: 3 });
      else await workers.expectTruth(order.join(', '));
    }
  });

  test('is repaired after its own crash', async () => {
    const workers = new Workers(keeps);
    workers.take('start young', 'exit young', 'start young', 'crash young', 'start young');
    await workers.expectTruth();
  });
});

test.each(['id', 'address'] as const)('finished jobs hide no repair that keeps the %s', async (keeps) => {
  const workers = new Workers(keeps);
  workers.take('start one', 'exit one', 'start two', 'exit two', 'crash a', 'start a');
  await workers.expectTruth();
});

test.each(['id', 'address'] as const)('a job beside other workers is repaired by a run with its %s', async (keeps) => {
  const workers = new Workers(keeps);
  workers.take('start job', 'crash job', 'start job', 'exit job');
  await workers.expectTruth();
});

test('a job hides no repair that comes over five minutes after its end', async () => {
  const workers = new Workers('nothing');
  workers.take('start job', 'exit job', 'crash a');
  workers.world.wait(300);
  workers.take('start a');
  await workers.expectTruth();
});

test('a restart beside a repair leaves the blame with the worker that is still down', async () => {
  for (const order of ordersOf(['stop steady', 'start steady'], ['crash a', 'start a', 'crash b'])) {
    const workers = new Workers('address');
    workers.take(...order);
    await workers.expectTruth(order.join(', '));
    expect(workers.verdict.failure?.instance, order.join(', ')).toMatch(/^b/);
  }
});

test.each(['id', 'address'] as const)(
  'a repair that crashes again during a restart is not blamed once it is back (a process keeps: %s)',
  async (keeps) => {
    const steps = ['crash a', 'start a', 'crash a', 'crash b', 'start a'] as const;
    for (const order of ordersOf(['stop steady', 'start steady'], steps)) {
      const workers = new Workers(keeps);
      workers.take(...order);
      await workers.expectTruth(order.join(', '));
      expect(workers.verdict.failure?.instance, order.join(', ')).toMatch(/^b/);
    }
  },
);

test.each(kept)('each rollback of a blue-green release ends its failure (a process keeps: %s)', (keeps) => {
  const workers = new Workers(keeps);
  for (let release = 0; release < 3; release++) {
    workers.take('start green', 'stop a', 'crash green', 'start a');
    expect(workers.verdict).toMatchObject({
      state: 'up',
      serving: 3,
      failed: 0,
    });
    workers.world.wait(600);
  }
});
