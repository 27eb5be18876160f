import { describe, expect, test } from 'vitest';
import { captureOf, hashOf, throughSnapshot, ttl } from '../../../harness/machine-driver.ts';
import { Candidates } from './candidates.ts';

const production = { metadata: { environment: 'production' } } as const;
const confirming = { confirms_handover: true };

test('candidates without an environment and candidates in production elect one leader', () => {
  const machine = new Candidates({}, ['a']);
  machine.stand('p', production);
  machine.stand('s', { metadata: { environment: 'staging' } });
  expect(machine.leaders).toEqual(['a', 's']);
  machine.drain('a');
  expect(machine.leaders).toEqual(['p', 's']);
});

test.each([
  [9, false],
  [10, true],
])('at level %i, a leader that adds the environment production keeps its term: %s', (level, keeps) => {
  const machine = new Candidates(confirming, ['a'], level);
  const token = machine.tokenOf('a');
  machine.stand('a', production, machine.of('a').revision);
  expect(machine.tokenOf('a') === token).toBe(keeps);
});

test('a token for production cannot end the handover of a leader without an environment', () => {
  const machine = new Candidates(confirming, ['a']);
  machine.stand('p', production);
  const token = machine.tokenOf('a');
  machine.drain('a');
  expect(machine.resign('a', token, ['production']).result).toMatchObject({ code: 'forbidden' });
  expect(machine.leaders).toEqual([]);
});

describe.for([false, true])('when the level rises (with a snapshot after each step: %s)', (restarts) => {
  /** Below level 10, `a` leads the candidates without an environment, and `p` was elected later in production. */
  function start(order = ['a', 'p', 'b', 'q']) {
    const machine = new Candidates(confirming, [], 9);
    for (const id of order) machine.stand(id, id < 'p' ? {} : production);
    const tokens = { a: machine.tokenOf('a'), p: machine.tokenOf('p') };
    const leadersAfter = (step: () => unknown) => {
      step();
      const restored = throughSnapshot(machine.state);
      expect(hashOf(restored)).toBe(hashOf(machine.state));
      if (restarts) machine.restart(restored);
      return machine.leaders;
    };
    expect(leadersAfter(() => {})).toEqual(['a', 'p']);
    const rise = () => machine.apply({ type: 'raise-level', featureLevel: 10 }, '');
    return { machine, tokens, leadersAfter, rise };
  }

  test.for([
    ['a', 'p'],
    ['p', 'a'],
  ] as const)('%s stays, and the next election also waits for the later leader %s', ([first, later]) => {
    const { machine, tokens, leadersAfter, rise } = start([first, later, 'b']);
    expect(leadersAfter(rise)).toEqual([first]);
    expect(machine.tokenOf(first)).toBe(tokens[first]);
    expect(leadersAfter(() => machine.drain(first))).toEqual([]);
    expect(leadersAfter(() => machine.resign(first, tokens[first]))).toEqual([]);
    expect(leadersAfter(() => machine.resign(later, tokens[later]))).toEqual([later]);
    expect(captureOf(machine.state).vacancies).toEqual([]);
  });

  test('two handovers both go on, each under the environment of its former leader', () => {
    const { machine, tokens, leadersAfter, rise } = start();
    expect(leadersAfter(() => [machine.drain('a'), machine.drain('p')])).toEqual([]);
    expect(leadersAfter(rise)).toEqual([]);
    expect(leadersAfter(() => machine.resign('p', tokens.p, ['production']))).toEqual([]);
    expect(machine.resign('a', tokens.a, ['production']).result).toMatchObject({ code: 'forbidden' });
    expect(leadersAfter(() => machine.resign('a', tokens.a))).toEqual(['b']);
  });

  test('a handover that is never confirmed ends in time, and does not affect staging', () => {
    const { machine, tokens, leadersAfter } = start();
    expect(leadersAfter(() => machine.drain('a'))).toEqual(['p']);
    const openTerm = () => machine.apply({ type: 'open-term', term: 2, coldStart: false, featureLevel: 10 }, '');
    expect(leadersAfter(openTerm)).toEqual(['p']);
    expect(leadersAfter(() => machine.stand('s', { metadata: { environment: 'staging' } }))).toEqual(['p', 's']);
    expect(leadersAfter(() => machine.resign('p', tokens.p))).toEqual(['s']);
    expect(leadersAfter(() => machine.idle(ttl.unhealthy_after * 1_000))).toEqual(['b', 's']);
    expect(captureOf(machine.state).vacancies).toEqual([]);
  });
});
