/** `clients/python/tests/test_client_partition.py` runs the same cases, so that both clients keep the same instances after a cut. */

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { AwaitedInstances } from '../../src/client/discovery/awaited-instances.ts';
import { ViewContents } from '../../src/client/discovery/view-contents.ts';
import type { ChangeEvent } from '../../src/shared/model/results.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { record } from '../client/scripted-watch.ts';

type Given = Partial<InstanceRecord>;

/** All times are in seconds. An instance is unhealthy after 30 s, and removed after 60 s, with a heartbeat every 10 s. */
interface Step {
  readonly at: number;
  /** A cut that began at this time ends with this step. */
  readonly cutSince?: number;
  readonly state?: readonly Given[];
  readonly event?: readonly [ChangeEvent['type'], Given];
  /** The fields of each instance that the view returns then, with `null` for an absent field. */
  readonly shows: readonly object[];
}

const cases: readonly { title: string; before?: Given; keep?: number; steps: readonly Step[] }[] = JSON.parse(
  readFileSync(new URL('client-partition-cases.json', import.meta.url), 'utf8'),
);

test.for(cases)('after its own cut, a view $title', ({ before = {}, keep = 3_600, steps }) => {
  let nowMs = 0;
  const facilities = { monotonicMs: () => nowMs, after: () => () => {}, random: () => 0 };
  const awaited = new AwaitedInstances(facilities, keep * 1_000, () => {});
  const contents = new ViewContents({}, undefined, () => {}, awaited);
  const first: Step = { at: 0, state: [before], shows: [before] };
  for (const [revision, { at, cutSince, state, event, shows }] of [first, ...steps].entries()) {
    const whole = (given: Given) => ({ ...record('web', 'one', revision), ...given });
    nowMs = at * 1_000;
    if (cutSince !== undefined) awaited.returned({ fromMs: cutSince * 1_000, untilMs: nowMs });
    if (state) {
      contents.beginState(false);
      for (const given of state) contents.addToState(whole(given));
      contents.completeState({ confirmedAtMs: 0, untilMs: 0 });
    }
    if (event) contents.change({ type: event[0], revision, record: whole(event[1]) });
    contents.dropOverdue();
    const names = shows.flatMap(Object.keys) as (keyof InstanceRecord)[];
    const fieldsOf = (shown: InstanceRecord) => Object.fromEntries(names.map((name) => [name, shown[name] ?? null]));
    expect(contents.shown.get('web').map(fieldsOf), `at ${at} s`).toEqual(shows);
  }
});
