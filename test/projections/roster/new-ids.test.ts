/** A program for Consul takes a new id at each start. If it returns before its next check, only the ids show its restarts. */

import { beforeEach, describe, expect, test } from 'vitest';
import { writeReason } from '../../../src/shared/replicated/causes/recorded-reasons.ts';
import { checkTargetsKey, replacingTargets } from '../../../src/shared/replicated/nodes/hosted-checks.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import { captureOf, throughSnapshot } from '../../harness/machine-driver.ts';
import {
  atAgent,
  atMember,
  change,
  type Kind,
  native,
  register,
  restart,
  worker,
} from '../../state/registry/growth/instances.ts';
import { Stage } from './stage.ts';

const replacing: Kind = (place) => {
  const plain = atAgent(place);
  return { ...plain, metadata: { ...plain.metadata, [checkTargetsKey]: replacingTargets } };
};

const hosts = [1, 2, 3];

let stage: Stage;
let serial: number;
let running: Map<number, Registration>;

function start(kind: Kind, host: number, meta: Record<string, string> = {}): Registration {
  const { version = '1.0.0', ...others } = meta;
  const own = { ...kind({ name: 'web', id: `id-${serial++}`, host, meta: others }), version };
  const earlier = running.get(host);
  stage.apply(register(own));
  if (kind === replacing && earlier) stage.stop(`web/${earlier.id}`, writeReason({ kind: 'replaced-by-new-id' }));
  running.set(host, own);
  return own;
}

function begin(kind: Kind): void {
  [stage, serial, running] = [new Stage(), 0, new Map()];
  for (const host of hosts) start(kind, host);
  stage.wait(86_400);
}

function repeat(times: number, seconds: number, act: () => unknown): void {
  for (let round = 0; round < times; round++) {
    stage.wait(seconds);
    act();
  }
}

function restartSafely(kind: Kind, host: number, meta?: Record<string, string>): void {
  stage.apply(change(running.get(host) as Registration, restart('begin')));
  stage.wait(10);
  const own = start(kind, host, meta);
  stage.wait(10);
  stage.apply(change(own, restart()));
}

const calm = { state: 'up', needs_attention: false, serving: 3 };

describe.each(Object.entries({ 'a member': atMember, 'an agent': atAgent, one_id_per_address: replacing }))(
  'with %s',
  (_, kind) => {
    beforeEach(() => begin(kind));

    test.each([
      [16, 1],
      [3, 6],
      [3, 400],
    ])('%i restarts that are %i s apart are flapping, until they have ended for 15 minutes', (times, seconds) => {
      repeat(times, seconds, () => start(kind, 1));
      expect(stage.verdict()).toMatchObject({ state: 'flapping', needs_attention: true, serving: 3 });
      stage.wait(901);
      expect(stage.verdict()).toMatchObject(calm);
    });

    test.each(Object.entries({ direct: start, safe: restartSafely }))('a %s rollback ends the alarm', (_, deploy) => {
      repeat(5, 10, () => start(kind, 1, { version: '2.0.0' }));
      expect(stage.verdict().state).toBe('flapping');
      deploy(kind, 1);
      expect(stage.verdict()).toMatchObject(calm);
    });

    test('two redeployments of all hosts raise no alarm, and no report calls them failures', async () => {
      for (const host of [...hosts, ...hosts]) repeat(1, 20, () => start(kind, host));
      expect(stage.verdict()).toMatchObject(calm);
      expect((await stage.why('web')).summary).not.toMatch(/fail|crash/);
    });

    test('safe restarts and new versions are no failures', () => {
      repeat(4, 20, () => restartSafely(kind, 1));
      repeat(4, 20, () => start(kind, 2, { version: `1.${serial}.0` }));
      expect(stage.state.rosters.of('web')[0]?.failureSeries).toEqual([]);
    });

    test('a member that restarts from a snapshot after each id has the same roster', () => {
      const rostersAfter = (between: () => void) => {
        begin(kind);
        repeat(30, 2, () => {
          start(kind, 1 + (serial % 2));
          between();
        });
        return JSON.stringify(captureOf(stage.state).rosters);
      };
      const reload = () => void Object.assign(stage, { state: throughSnapshot(stage.state) });
      expect(rostersAfter(reload)).toBe(rostersAfter(() => {}));
    });
  },
);

describe.each(Object.entries({ 'a member': atMember, 'an agent': atAgent }))('workers at %s', (_, kind) => {
  beforeEach(() => begin(kind));

  test('raise no alarm when the hosts start their pools one after the other', () => {
    for (const host of hosts) repeat(8, 1, () => start(kind, host));
    expect(stage.verdict()).toMatchObject({ needs_attention: false });
  });

  test.each(['stop', 'start'])('raise no alarm when they are recycled with the %s first', (first) => {
    const pool = Array.from({ length: 4 }, () => start(kind, 1));
    const steps = [() => stage.stop(`web/${pool.shift()?.id}`), () => pool.push(start(kind, 1))];
    stage.wait(100);
    for (let round = 0; round < 12; round++)
      for (const step of first === 'stop' ? steps : steps.toReversed()) {
        repeat(1, 15, step);
        expect(stage.verdict()).toMatchObject({ needs_attention: false });
      }
  });

  test.each(['manifest_server', 'tenant'])('that %s tells apart are no restarts', (key) => {
    repeat(6, 20, () => start(kind, 1, { [key]: `text-${serial}` }));
    expect(stage.verdict()).toMatchObject({ state: 'up', serving: 9 });
  });
});

test.each(['before', 'after'])('a crash that a check reports %s the new id counts once', (order) => {
  begin(atMember);
  const crash = () => {
    const id = `web/${running.get(1)?.id}`;
    if (order === 'after') start(atMember, 1);
    stage.report(id, 'critical');
    stage.wait(2);
    stage.report(id, 'passing');
    if (order === 'before') start(atMember, 1);
  };
  repeat(2, 60, crash);
  expect(stage.verdict()).toMatchObject(calm);
  repeat(1, 60, crash);
  expect(stage.verdict().state).toBe('flapping');
});

describe.each(Object.entries({ atMember, atAgent, native, worker }))(
  'ids of the kind %s with brief lives',
  (_, kind) => {
    beforeEach(() => begin(kind));

    /** Replaces the oldest id of a pool again and again. It deregisters without a reason. */
    function recycle(size: number, host: number): void {
      const pool = Array.from({ length: size }, () => start(kind, host));
      repeat(20, 10, () => {
        stage.stop(`web/${pool.shift()?.id}`);
        stage.wait(1);
        pool.push(start(kind, host));
      });
    }

    test('are no failures while the other workers of their pool serve', () => {
      recycle(4, 4);
      expect(stage.verdict()).toMatchObject({ state: 'up', needs_attention: false });
      stage.stop(`web/${running.get(4)?.id}`);
      expect(stage.verdict().recent_failures).toBeUndefined();
    });

    test('are flapping if nothing else serves at their address', () => {
      recycle(1, 4);
      expect(stage.verdict().state).toBe('flapping');
    });

    test(`are ${kind === worker ? 'not ' : ''}flapping beside an old id at their address`, () => {
      recycle(1, 1);
      expect(stage.verdict().state).toBe(kind === worker ? 'up' : 'flapping');
    });
  },
);
