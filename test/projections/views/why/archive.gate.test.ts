import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { EventArchive } from '../../../../src/projections/history/archive/event-archive.ts';
import { Incidents } from '../../../harness/incidents.ts';

test('gives the same explanations from memory, from the queue of the archive, and from disk', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-why-'));
  const database = new Level<string, Buffer>(directory, { valueEncoding: 'buffer' });
  const archive = new EventArchive(() => database, pino({ level: 'silent' }));
  onTestFinished(async () => {
    await archive.close();
    await database.close();
    rmSync(directory, { recursive: true });
  });
  await database.open();
  await archive.open();
  const [inMemory, archived] = [new Incidents(), new Incidents({ historyEvents: 20 }, archive)];
  let at = '';
  const steps: readonly ((stage: Incidents) => void)[] = [
    (stage) => stage.start('db'),
    (stage) => stage.start('api', { dependencies: ['db'] }),
    (stage) => stage.crash('db'),
    (stage) => {
      stage.crash('api');
      at = stage.now;
    },
    (stage) => stage.start('api', { role: { candidate: true } }),
    (stage) => stage.drain('api'),
  ];
  for (const [position, step] of steps.entries()) {
    for (const stage of [inMemory, archived]) {
      step(stage);
      stage.wait(20);
      for (let other = 0; other < 130; other++) stage.start('other');
    }
    if (position === 2) await archive.store();
  }
  // The verdict reads only the events in memory, where the crash of db is missing. So db is asked for a time.
  const ask = (stage: Incidents) => Promise.all([stage.why('api', { at }), stage.why('api'), stage.why('db', { at })]);
  const expected = await ask(inMemory);
  expect(expected).toMatchObject([
    { cause: 'dependency', ended_at: expect.any(String) },
    { cause: 'drain', leaders: [{ text: expect.stringContaining('when instance a was drained') }] },
    { affected: ['api'] },
  ]);
  expect(await ask(archived)).toEqual(expected);
  await archive.store();
  archive.forgetRecentPages();
  const reads = vi.spyOn(database, 'get');
  expect(await ask(archived)).toEqual(expected);
  const firstReads = reads.mock.calls.splice(0).length;
  expect(await ask(archived)).toEqual(expected);
  expect(reads.mock.calls.length, 'the pages that the repeated questions read').toBeLessThan(firstReads);
});
