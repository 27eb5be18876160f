/** These tests count reads instead of measuring time. Each of them runs with a small and with a ten times larger service. */

import { expect, onTestFinished, test, vi } from 'vitest';
import { type Input, next } from '../../../src/projections/roster/next.ts';
import type { InstanceObservation } from '../../../src/projections/roster/observations.ts';
import { Roster } from '../../../src/projections/roster/roster.ts';
import { ListedService } from '../../../src/state/registry/catalog/listed-service.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { Stage } from './stage.ts';

const startMs = 1_700_000_000_000;

/** A roster whose instances share one site. It counts how often the rules read an observation. */
class Crowd {
  reads = 0;
  readonly roster = Object.assign(new Roster('web', 'production'), { serving: 10_000 });
  #nowMs = startMs;

  tell(input: Input): void {
    next(this.roster, input, () => false);
  }

  /** @returns the new time */
  passSecond(): number {
    this.#nowMs += 1_000;
    this.tell({ type: 'time', atMs: this.#nowMs, hasGoneBack: false });
    return this.#nowMs;
  }

  leave(id: string, fate: InstanceObservation['fate'], more: Partial<InstanceObservation> = {}): void {
    const times = { atMs: this.#nowMs, revision: this.reads, registeredAtMs: 0, lastSignMs: this.#nowMs };
    const fields = { id, fate, version: '1.0.0', site: 'production h:80', host: 'h', ...times, ...more };
    const seen = new Proxy(fields, { get: (target, field) => ++this.reads && Reflect.get(target, field) });
    this.tell({ type: 'absence', seen, hasServed: true, heartbeatMs: this.#nowMs });
  }
}

type Step = (crowd: Crowd, id: string) => void;

const leaveAsSurplus =
  (fate: InstanceObservation['fate']): Step =>
  (crowd, id) => {
    crowd.roster.addSurplus(startMs + 600_000);
    crowd.leave(id, fate);
  };

const situations: Record<string, readonly [toEach: Step, toOne: Step]> = {
  'a failure beside other failures': [
    (crowd, id) => crowd.leave(id, 'crashed'),
    (crowd, id) => crowd.leave(id, 'crashed'),
  ],
  'a silence beside the notes of other silences': [leaveAsSurplus('unhealthy'), leaveAsSurplus('unhealthy')],
  'a silence beside earlier drains': [leaveAsSurplus('drained'), leaveAsSurplus('unhealthy')],
  'a boot beside the stops of another host': [
    (crowd, id) => crowd.leave(id, 'stopped'),
    (crowd) => crowd.tell({ type: 'boot', atMs: crowd.passSecond(), hosts: ['other'] }),
  ],
};

test.each(Object.entries(situations))('%s reads no more in a larger roster', (_, [toEach, toOne]) => {
  const [small = 0, large] = [100, 1_000].map((size) => {
    const crowd = new Crowd();
    for (let at = 0; at < size; at++) toEach(crowd, `each-${at}`);
    const play = (id: string): void => {
      crowd.passSecond();
      toOne(crowd, id);
      crowd.passSecond();
    };
    // The first search builds the indexes.
    play('first');
    const before = crowd.reads;
    play('second');
    return crowd.reads - before;
  });
  expect(large).toBeLessThanOrEqual(small);
});

test('time ends each vacancy and surplus of a large roster when it is due, although few items are visited', () => {
  const stage = new Stage();
  for (let at = 0; at < 60; at++) stage.start(`web/i${at}`, { host: `h${at}` });
  stage.wait(3_600);
  for (let at = 0; at < 40; at++) stage.drain(`web/i${at}`);
  stage.wait(60);
  const { leaseId } = stage.state.catalog.find('web', 'i0') ?? { leaseId: 0 };
  stage.expire(leaseId, 'unhealthy');
  stage.stop('web/i1', 'stopped by SIGTERM');
  // The earlier id at this site keeps the new one from closing a vacancy.
  stage.start('web/twin', { host: 'h59' });
  const after = (seconds: number) => {
    stage.wait(seconds);
    const [roster] = stage.state.rosters.of('web');
    return [roster?.vacancies.get('i0')?.kind, roster?.vacancies.size, roster?.surplus.length];
  };
  expect(after(599)).toEqual(['awaited', 40, 1]);
  expect(after(1)).toEqual(['failure', 40, 0]);
  stage.start('web/other-twin', { host: 'h58' });
  expect(after(599)).toEqual(['failure', 40, 1]);
  expect(after(1)).toEqual(['failure', 40, 0]);
  expect(after(2_399)).toEqual(['failure', 40, 0]);
  expect(after(1)).toEqual(['failure', 39, 0]);
});

test('a slow rollout of a large service does not read its instances at each step', () => {
  // The check of the invariants reads all instances.
  onTestFinished(tolerateGuardedErrors());
  const stage = new Stage();
  for (let at = 0; at < 600; at++) stage.start(`web/old-${at}`, { host: `old-${at}` });
  const headers = vi.spyOn(ListedService.prototype, 'headers');
  onTestFinished(() => headers.mockRestore());
  for (let at = 0; at < 30; at++) {
    if (at === 10) headers.mockClear();
    stage.pass(30_000);
    stage.stop(`web/old-${at}`, 'stopped by SIGTERM');
    stage.start(`web/new-${at}`, { host: `new-${at}` });
  }
  expect(headers).not.toHaveBeenCalled();
  expect(stage.state.rosters.of('web')).toMatchObject([{ serving: 600, usual: 600 }]);
});
