import { expect, test } from 'vitest';
import { EventReader, type Walk } from '../../../../src/projections/views/why/event-reader.ts';
import { Scheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../../../src/shared/base/runtime/system-facilities.ts';
import { Incidents } from '../../../harness/incidents.ts';

/** Registers 1,000 instances, one in each second. Every hundredth one crashes at once. */
function stageRegistrations(historyEvents: number): Incidents {
  const stage = new Incidents({ historyEvents });
  for (let number = 1; number <= 1_000; number++) {
    stage.pass(1_000);
    stage.start(`s${number}`);
    if (number % 100 === 0) stage.crash(`s${number}`);
  }
  return stage;
}

const isNotCalm: Walk['isNeeded'] = (revision, history) => history.classAt(revision) !== 'calm';

async function walkBack(stage: Incidents, walk: Pick<Walk, 'isNeeded' | 'limitMs'>) {
  const reader = new EventReader(stage.history, new Scheduler(systemClock), {});
  const batches = reader.walk({ ...walk, from: reader.lastRevision, direction: -1, budget: { left: 1 } });
  const read = { names: [] as string[], examined: 0 };
  for await (const { events, skipped = 0 } of batches) {
    read.names.push(...events.map(({ instance }) => instance.registration.name));
    read.examined += events.length + skipped;
  }
  return read;
}

test('a walk that skips calm events returns each crash and counts the rest, also after old events were dropped', async () => {
  expect(await walkBack(stageRegistrations(350), { isNeeded: isNotCalm })).toEqual({
    names: ['s1000', 's900', 's800', 's700'],
    examined: 350,
  });
});

test('a walk ends at the same time limit whether or not it skips calm events', async () => {
  const stage = stageRegistrations(2_000);
  const limitMs = stage.wallMs - 310_000;
  expect((await walkBack(stage, { limitMs })).examined).toBe(500);
  expect((await walkBack(stage, { limitMs, isNeeded: isNotCalm })).examined).toBe(500);
});
