import { expect, test } from 'vitest';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import { maxSessions, type SessionRequest } from '../../../../src/shared/replicated/keys/sessions.ts';
import { throughSnapshot } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';
import { SimulatedRandom } from '../../../simulation/random.ts';
import { LockDriver } from './lock-driver.ts';

type Terms = Partial<SessionRequest>;

const quotaBytes = 200_000;
const withTtl = (seconds: number): Terms => ({ ttlText: `${seconds}s`, lifeMs: 2_000 * seconds });
const withoutTtl: Terms = { ttlText: '', lifeMs: null };

/** These programs create a session for each piece of data. */
const floods: Readonly<Record<string, Terms>> = {
  'results of a day': { ...withTtl(86_400), behavior: 'delete' },
  'results of five minutes': { ...withTtl(300), behavior: 'delete' },
  'results that never expire': { ...withoutTtl, behavior: 'delete' },
};

/** The elections share their node and their token with the flood, unless they name others. */
const elections: Readonly<Record<string, Terms>> = {
  Patroni: { ...withTtl(15), behavior: 'delete' },
  'Vault or consul lock': withTtl(15),
  'a session without a TTL': withoutTtl,
  'a job with a TTL of an hour': withTtl(3_600),
  'a session without a TTL on another node': { ...withoutTtl, behavior: 'delete', node: 'db-2' },
  'a session of a day with another token': { ...withTtl(86_400), behavior: 'delete', creator: 'other' },
};

function start(featureLevel: number) {
  const machine = new LockDriver();
  machine.apply({ type: 'open-term', term: 2, coldStart: false, featureLevel }, '');
  let count = 0;
  const create = (terms: Terms, maxBytes = quotaBytes, id = String(count++).padStart(8, '0')): boolean => {
    const result = machine.createSession(id, terms, maxBytes);
    return result.type === 'session' && result.outcome === 'done';
  };
  const fill = (terms: Terms, maxBytes?: number): number => {
    let created = 0;
    while (create(terms, maxBytes)) created++;
    return created;
  };
  return { machine, create, fill };
}

test.each(Object.entries(floods))('every election gets a session after %s have filled the quota', (_, flood) => {
  const { create, fill } = start(levelFor.sessionReserves);
  expect(fill(flood)).toBe(start(levelFor.sessionReserves - 1).fill(flood));
  expect(Object.entries(elections).filter(([, terms]) => !create(terms))).toEqual([]);
  expect(create(flood)).toBe(false);
});

test('every election gets a session after results of a minute have filled the quota and the reserve for short sessions', () => {
  const { create, fill } = start(levelFor.sessionReserves);
  expect(fill({ ...withTtl(60), behavior: 'delete' })).toBeGreaterThan(3_000);
  expect(Object.entries(elections).filter(([, terms]) => !create(terms))).toEqual([]);
});

test.runIf(isLongRun)('the reserves also come on top of the greatest number of sessions', () => {
  const { create, fill } = start(levelFor.sessionReserves);
  expect(fill(withTtl(86_400), 1e9)).toBe(maxSessions);
  expect([create(withTtl(15), 1e9), create(withoutTtl, 1e9)]).toEqual([true, true]);
});

test('below its feature level, there is no reserve', () => {
  const { create, fill } = start(levelFor.sessionReserves - 1);
  fill(withTtl(86_400));
  fill(withTtl(15));
  expect(Object.values(elections).some((terms) => create(terms))).toBe(false);
});

test('long sessions of many kinds leave the reserve for short sessions alone, and both reserves are limited', () => {
  const { machine, fill } = start(levelFor.sessionReserves);
  for (let node = 0; fill({ ...withoutTtl, node: `worker-${node}` }) > 0;) node++;
  expect(fill(withTtl(15))).toBeGreaterThan(3_000);
  expect(machine.state.sessions.used.bytes).toBeLessThanOrEqual(quotaBytes + 6 * 1024 ** 2);
  expect(throughSnapshot(machine.state).sessions.usedOfQuota).toEqual(machine.state.sessions.usedOfQuota);
});

test.each([1, 2, 3])('no session that the previous level accepts is refused, with the seed %i', (seed) => {
  const random = new SimulatedRandom(`sessions ${seed}`);
  const [before, now] = [start(levelFor.sessionReserves - 1), start(levelFor.sessionReserves)];
  const kinds = [...Object.values(floods), ...Object.values(elections)];
  const outcomes = new Set<string>();
  for (let step = 0; step < 2_000; step++) {
    const terms = { ...random.pick(kinds), name: 'x'.repeat(random.integer(200)) };
    const [wasAccepted, isAccepted] = [before, now].map(({ create }) => create(terms, quotaBytes, `s${step}`));
    outcomes.add(`${wasAccepted} ${isAccepted}`);
    const id = `s${random.integer(step + 1)}`;
    for (const { machine } of [before, now]) machine.apply({ type: 'destroy-session', id });
  }
  expect([...outcomes]).toEqual(expect.arrayContaining(['true true', 'false true']));
  expect(outcomes).not.toContain('true false');
});
