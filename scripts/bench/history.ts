/** Measures the history of one member, with LevelDB on a real disk and without a network: `npm run tool -- bench:history`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { EventArchive } from '../../src/projections/history/archive/event-archive.ts';
import { History } from '../../src/projections/history/history.ts';
import { Scheduler } from '../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../src/shared/base/runtime/system-facilities.ts';
import type { HistoryQuery } from '../../src/shared/model/history.ts';
import { MachineDriver, registration } from '../../test/harness/machine-driver.ts';
import { median } from './percentiles.ts';
import { measureWhy } from './why.ts';

const instances = 100_000;
const hourMs = 3_600_000;
const rounds = 9;
/** A member stores once a second, which is after three of these changes. A higher number shows the CPU time under load. */
const changesPerStore = Number(process.argv[2] ?? 3);

const machine = new MachineDriver();
machine.openTerm(1, false);
const { revision } = machine.state.position;
const metadata = { description: 'A service that is there to be measured', tags: ['core', 'payments'], region: 'eu-1' };
const startMs = machine.wallMs;
const events = Array.from({ length: instances }, (_, i) => {
  machine.wallMs = startMs + Math.floor((10 * hourMs * i) / instances);
  const record = registration(i === 0 ? 'billing' : `service-${i % 1_000}`, `instance-${i}`, metadata);
  return machine.apply({ type: 'register', registration: record, validateDependencies: false, actor: '10.0.0.7' })
    .events;
}).flat();

const directory = mkdtempSync(join(tmpdir(), 'manifest-history-'));
const database = new Level<string, Buffer>(directory, { valueEncoding: 'buffer' });
try {
  await database.open();
  const archive = new EventArchive(() => database, pino({ level: 'warn' }), { recentBytes: 0 });
  await archive.open();
  const start = { revision, wallMs: startMs };
  const stored = new History(start, new Scheduler(systemClock), {}, archive);
  const cpuBefore = process.cpuUsage();
  for (const [count, event] of events.entries()) {
    stored.append(event);
    if (count % changesPerStore === 0) await archive.store();
  }
  await archive.store({ sync: true });
  const { user, system } = process.cpuUsage(cpuBefore);
  console.log(
    `${instances} registrations in 10 hours. CPU time to store one: ${((user + system) / instances).toFixed(1)} µs`,
  );

  const hour = (from: number) => ({
    since: new Date(startMs + from * hourMs).toISOString(),
    until: new Date(startMs + (from + 1) * hourMs).toISOString(),
  });
  const queries: Record<string, HistoryQuery> = {
    'one hour, in memory': hour(8),
    'one hour, on disk': hour(1),
    'one hour of one service, on disk': { ...hour(1), services: ['service-7'] },
    'the only change of a service, the oldest of all': { services: ['billing'] },
    'one instance, on disk': { instance_id: 'instance-5000' },
  };
  for (const [name, query] of Object.entries(queries)) {
    const timesMs: number[] = [];
    let changes = 0;
    for (let round = 0; round < rounds; round++) {
      // A new history remembers no earlier query.
      const history = new History(start, new Scheduler(systemClock), {}, archive);
      for (const event of events) history.append(event);
      const beganMs = performance.now();
      changes = (await history.search(query)).page.changes.length;
      timesMs.push(performance.now() - beganMs);
    }
    console.log(`${name}: first page with ${changes} changes in ${median(timesMs).toFixed(1)} ms`);
  }
} finally {
  await database.close();
  rmSync(directory, { recursive: true });
}

await measureWhy();
