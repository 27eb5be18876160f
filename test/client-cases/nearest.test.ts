/** `clients/python/tests/test_regions.py` runs the same cases, so that both clients choose the same region. */

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { systemFacilities } from '../../src/client/calls/facilities.ts';
import { AwaitedInstances } from '../../src/client/discovery/awaited-instances.ts';
import { ViewContents } from '../../src/client/discovery/view-contents.ts';
import { nearestRecords } from '../../src/shared/model/regions/nearest.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { record } from '../client/scripted-watch.ts';

type Given = Partial<InstanceRecord>;

/** A step delivers a whole state, a changed instance or a removal. `shows` has the ids that the view returns then. */
interface Step {
  readonly state?: readonly Given[];
  readonly lost?: boolean;
  readonly put?: Given;
  readonly remove?: Given;
  readonly shows: readonly string[];
}

const cases: readonly { title: string; status?: 'up'; steps: readonly Step[] }[] = JSON.parse(
  readFileSync(new URL('nearest-cases.json', import.meta.url), 'utf8'),
);

test.for(cases)('a view of the nearest region $title', ({ status, steps }) => {
  const reported = new Map<string, InstanceRecord>();
  const awaited = new AwaitedInstances(systemFacilities, 0, () => {});
  const contents = new ViewContents(
    { datacenter: 'nearest', status },
    undefined,
    ({ before, after }) => {
      if (after) reported.set(after.id, after);
      else if (before) reported.delete(before.id);
    },
    awaited,
  );
  for (const [revision, { state, lost = false, put, remove, shows }] of steps.entries()) {
    const whole = (given: Given) => ({ ...record('web', '', revision), ...given });
    if (state) {
      contents.beginState(lost);
      for (const given of state) contents.addToState(whole(given));
      contents.completeState({ confirmedAtMs: 0, untilMs: 0 });
    }
    if (put) contents.change({ type: 'registered', revision, record: whole(put) });
    if (remove) contents.change({ type: 'expired', revision, record: { ...whole(remove), status: 'down' } });
    const shown = contents.shown.get('web');
    expect(shown.map(({ id }) => id)).toEqual(shows);
    expect(shown).toEqual(nearestRecords(contents.held.get('web')));
    expect(reported).toEqual(new Map(shown.map((each) => [each.id, each])));
  }
});
